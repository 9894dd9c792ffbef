package release

import (
	"context"
	"fmt"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// TestNewestReleaseUpgradesUnderLoad upgrades a cluster node by node. In each mixture, each storage node leads while
// the other one serves a volume, and makes snapshots and clones. A node can go back until the upgrade is finished. A
// guest under QEMU runs through all of it.
func TestNewestReleaseUpgradesUnderLoad(t *testing.T) {
	if testing.Short() {
		t.Skip("starts daemons")
	}

	old, now := program.Release(t, Newest), program.Build(t)
	c := testsite.New(t, testsite.Options{Binary: old, Nodes: 3, Witness: true, NFS: true})
	files := store(t, c)
	l := startLoad(t, c, "load", iscsi.Credentials{Name: "host", Secret: []byte(secret)})
	b, g := newDelegatedVolume(t, c), startGuest(c)
	granted := func(what string, call func(context.Context) error) {
		t.Helper()
		if err := program.RetryOnConflict(t.Context(), call); err != nil {
			t.Fatalf("%s: %v", what, err)
		}
	}
	made := 0
	work := func() {
		t.Helper()
		made++
		name := fmt.Sprint("made", made)
		b.moves(t, now)
		granted("a snapshot", func(ctx context.Context) error {
			_, err := c.Client().CreateSnapshots(ctx, api.NewSnapshot{Volumes: []string{"load", "beside"}, Name: name})
			return err
		})
		granted("a clone", func(ctx context.Context) error {
			_, err := c.Client().CreateClone(ctx, api.NewClone{Source: "beside", Snapshot: name, Name: name})
			return err
		})
		l.waitForProgress(t)
	}
	work()
	restart(c, 1, now)
	work()
	to := b.follower(t).Name
	granted("a hand-over", func(ctx context.Context) error { return c.Client().Transfer(ctx, to) })
	work()
	restart(c, 1, old) // what the new program has stored meanwhile is still of the old version
	restart(c, 0, now)
	restart(c, 1, now)
	restart(c, 2, now)
	work()
	allUpgraded(c)
	if _, err := c.Client().FinishUpgrade(t.Context()); err != nil {
		t.Fatal(err)
	}
	work()
	g.isRelayed(b.follower(t).Name)
	files.kept(t, c)
	for _, v := range []string{"load", "beside"} {
		if all, err := c.Client().Snapshots(t.Context(), v, api.Page{}); err != nil || len(all) != made {
			t.Errorf("%s has %d of %d snapshots: %v", v, len(all), made, err)
		}
	}
}
