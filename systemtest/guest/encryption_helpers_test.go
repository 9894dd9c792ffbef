package guest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/systemtest/rig/qemuguest"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// This file has the helpers of encryption_test.go.

func (o *office) raw(want bool, disk string, texts ...string) {
	o.t.Helper()
	for _, text := range texts {
		if shows(o.t, disk, text) != want {
			o.t.Errorf("%s should show %q: %v", disk, text, want)
		}
	}
}

func (o *office) connect(first *nodeMachine) {
	c, err := api.NewClient([]string{virtualAddress + ":7443"}, first.do("cat /var/lib/pmsapp/admin.token"))
	testsite.Must(o.t, err)
	o.t.Cleanup(c.Close)
	c.Accept = api.HarmKinds()
	o.api = c
}

func (o *office) await(what string, holds func(context.Context) (bool, error)) {
	o.t.Helper()
	err := local.Wait(o.t.Context(), what, nodeLimit, func(ctx context.Context) (bool, error) {
		await.Sleep(ctx, 250*time.Millisecond) // each call costs the guests much
		ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
		return holds(ctx)
	})
	if err != nil {
		o.t.Fatal(err, "\n", o.a.do("journalctl -n 40 -o cat -u pmsapp"))
	}
}

func (o *office) token(witness bool) (text string) {
	o.await("a token", func(ctx context.Context) (bool, error) {
		t, err := o.api.NewToken(ctx, witness)
		text = t.Token
		return err == nil, err
	})
	return text
}

func (o *office) awaitStatus(what string, holds func(api.Status) bool) {
	o.t.Helper()
	o.await(what, func(ctx context.Context) (bool, error) {
		s, err := o.api.Status(ctx, false)
		return err == nil && s.Leader != "" && holds(s), err
	})
}

// awaitServed waits until so many nodes live, and all volumes are served. Their replicas are in sync.
func (o *office) awaitServed(nodes int) {
	o.t.Helper()
	o.awaitStatus(fmt.Sprint(nodes, " nodes to serve"), func(s api.Status) bool {
		isBehind := func(r api.Replica) bool {
			return r.State != api.ReplicaInSync && slices.ContainsFunc(s.Nodes, func(n api.Node) bool {
				return n.Name == r.Node
			})
		}
		lacks := func(v api.Volume) bool { return !v.Served || slices.ContainsFunc(v.Replicas, isBehind) }
		isAway := func(n api.Node) bool { return n.State != api.NodeAlive || !n.Voter }
		s.Nodes = slices.DeleteFunc(s.Nodes, isAway)
		return len(s.Nodes) == nodes && !slices.ContainsFunc(s.Volumes, lacks)
	})
}

// awaitDisks waits until the encryption waits for this, or for nothing.
func (o *office) awaitDisks(waits string) {
	o.t.Helper()
	reported := ""
	o.await("the encryption", func(ctx context.Context) (bool, error) {
		e, err := o.api.Encryption(ctx)
		if err != nil {
			return false, err
		}
		if e.Disks.Waits != reported {
			reported = e.Disks.Waits
			o.t.Log(time.Now().Format(time.TimeOnly), reported)
		}
		now, _, _ := strings.Cut(reported, ":")
		return now == waits, nil
	})
}

// withGuest starts a virtual machine on the volume, which checks all its data in the end.
func (o *office) withGuest(do func(*qemuguest.Guest)) {
	o.t.Helper()
	var lun *api.LUN
	o.awaitStatus("the LUN", func(s api.Status) bool { lun = s.Volumes[0].LUN; return s.Volumes[0].Served })
	g, err := qemuguest.Start(o.t.Context(), o.t, qemuguest.Config{Name: "ledger", Dir: o.t.TempDir(), Large: 1,
		From: o.content, Fail: func(err error) { o.t.Error(err) },
		URL: fmt.Sprintf("iscsi://%s/%s/%d", virtualAddress, lun.Target, lun.Number)})
	testsite.Must(o.t, err)
	do(g)
	g.CheckAll()
	o.content = g.WhileFrozen(func() {})
	g.Stop()
}
