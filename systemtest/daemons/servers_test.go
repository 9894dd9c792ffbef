package daemons

import (
	"context"
	"encoding/binary"
	"log/slog"
	"sync"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// TestServers: another node than the leader serves a LUN whose hosts use the portals of all nodes. Hosts compete for a
// lock there, while the volume moves, while the node that serves it ends or is killed, and while the leader is killed.
// They always go on, no lock has two holders, and none that was won is lost (invariant 18).
func TestServers(t *testing.T) {
	t.Parallel()
	c := testsite.New(t, testsite.Options{Nodes: 3})
	ctx, client := t.Context(), c.Client()
	c.CreateVolume(api.NewVolume{Name: "v", Size: 64 << 20, Replicas: 3})
	lun, err := client.Export(ctx, api.NewLUN{Volume: "v", Paths: "nodes", Everybody: true})
	c.Must(err)
	l := &locks{holders: map[uint64]uint64{}}
	loading, cancel := context.WithCancel(ctx)
	var work sync.WaitGroup
	stop := func() { cancel(); work.Wait() }
	defer stop()
	var hosts [3]*member
	for i := range hosts {
		hosts[i] = newMember(t, c, lun, i)
		work.Go(func() { l.contend(loading, t, hosts[i].disk) })
	}
	// goOn waits until a node serves the volume for which is returns true, and then until the hosts have taken more
	// locks.
	goOn := func(what string, is func(server string) bool) {
		t.Helper()
		st := c.AwaitStatus("the right node to serve after "+what, func(s api.Status) bool {
			return s.Leader != "" && len(s.Volumes) == 1 && s.Volumes[0].Served && is(s.Volumes[0].ServedBy)
		})
		wins := func() int { l.mu.Lock(); defer l.mu.Unlock(); return l.good }
		before := wins()
		c.AwaitTrue("hosts to go on after "+what, func() bool {
			return wins() > before+20 || t.Failed()
		})
		t.Logf("after %s: %s leads, %s serves, %d wins", what, st.Leader, st.Volumes[0].ServedBy, wins())
	}
	only := func(node string) func(string) bool { return func(s string) bool { return s == node } }
	not := func(node string) func(string) bool { return func(s string) bool { return s != node && s != "" } }
	// move makes a node serve the volume. An admin can say so only if each host has a path there. These hosts use one
	// path at a time, so each gets a session at that node which it does not use.
	move := func(node string) {
		t.Helper()
		for _, h := range hosts {
			s, err := initiator.Dial(ctx, initiator.Config{Portal: c.Nodes[c.Index(node)].Config.Address.Portal,
				Initiator: "iqn.2026-11.app.pmsapp:" + h.name, Target: lun.Target, Log: slog.New(slog.DiscardHandler)})
			c.Must(err)
			t.Cleanup(func() { s.Close(); <-s.Done() })
		}
		_, err = client.SetServer(ctx, "v", node)
		c.Must(err)
		goOn("the move to "+node, only(node))
	}
	leader := settled(c).Leader
	first, second := c.Nodes[(c.Index(leader)+1)%3].Name, c.Nodes[(c.Index(leader)+2)%3].Name
	move(first)
	c.Must(c.Terminate(c.Index(first), local.Timeout))
	goOn("the end of "+first, not(first))
	c.Must(c.Start(c.Index(first)))
	settled(c)

	move(second)
	leader = settled(c).Leader
	c.Must(c.Kill(c.Index(leader)))
	goOn("the death of the leader "+leader, not(leader))
	c.Must(c.Start(c.Index(leader)))
	settled(c)

	c.Must(c.Kill(c.Index(second)))
	goOn("the death of "+second, not(second))

	stop()
	block := make([]byte, 512)
	c.Must(hosts[0].disk.ReadAt(ctx, block, 0))
	last := binary.BigEndian.Uint64(block)
	for n := range l.holders {
		if n > last {
			t.Errorf("number %d was won, and the block has %d", n, last)
		}
	}
	if l.found > 0 {
		t.Errorf("%d hosts were told that they had not won, and had", l.found)
	}
}
