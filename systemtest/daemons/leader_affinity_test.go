package daemons

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// TestLeaderAffinity: the leadership moves to the node that is co-located with the host that sends all commands, but
// not away from a node that an admin has named. In this program a period has a second instead of a minute, and few
// commands are enough. All nodes are on one machine, so a person has to configure which node the host is co-located
// with.
func TestLeaderAffinity(t *testing.T) {
	t.Parallel()
	c := testsite.New(t, testsite.Options{Nodes: 3, Binary: altered(t, "beside")})
	ctx, client := t.Context(), c.Client()
	c.CreateVolume(api.NewVolume{Name: "v", Size: 64 << 20, Replicas: 3})
	lun, err := client.Export(ctx, api.NewLUN{Volume: "v", Everybody: true})
	c.Must(err)
	_, err = client.AddHost(ctx, api.NewHost{Name: "esx1", IQNs: []string{"iqn.2026-11.app.pmsapp:multipath"}})
	c.Must(err)
	first := settled(c).Leader
	next := c.Nodes[(c.Index(first)+1)%len(c.Nodes)].Name
	_, err = client.PlaceHost(ctx, "esx1", next)
	c.Must(err)
	b, err := client.SetBeside(ctx, true)
	if err != nil || !b.On || b.Leader != first {
		t.Fatalf("%+v, %v", b, err)
	}
	paths := map[string]*path{}
	for _, n := range c.Nodes {
		paths[n.Name] = newPath(t, n.Config.Address.Portal, lun)
	}
	// busy reads at a node until the leader's verdict is as wanted, or another node leads.
	busy := func(node, what string, is func(api.Beside) bool) {
		t.Helper()
		reading, stop := context.WithCancel(ctx)
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			for reading.Err() == nil && paths[node].runPastUnitAttentions(4096, 0x28, 0, 0, 0, 0, 0, 0, 0, 8,
				0).Err == nil {
			}
		}()
		defer func() { stop(); <-ended }()
		var last api.Beside
		if err := local.Wait(ctx, what, local.Timeout, func(ctx context.Context) (_ bool, err error) {
			last, err = client.Beside(ctx)
			return err == nil && is(last), err
		}); err != nil {
			t.Fatalf("%v; the last verdict: %+v", err, last)
		}
	}
	busy(first, "the leadership to move beside the host", func(b api.Beside) bool { return b.Leader == next })
	c.Await("the event", func(ctx context.Context) (bool, error) {
		all, err := client.Events(ctx, 0, 1000)
		return slices.ContainsFunc(all, func(e api.Event) bool {
			return e.Kind == "leader-beside" && e.Node == next &&
				strings.Contains(e.Text, "on the machine of esx1, which sends")
		}), err
	})

	c.Must(client.Transfer(ctx, first))
	settled(c)
	for name := range paths { // sessions with a node that has stopped serving are ended
		paths[name] = newPath(t, c.Nodes[c.Index(name)].Config.Address.Portal, lun)
	}
	busy(first, "the leadership to stay because of the admin", func(b api.Beside) bool {
		return b.Leader == first && b.To == "" && strings.Contains(b.Why, "an admin has named the leader")
	})
}
