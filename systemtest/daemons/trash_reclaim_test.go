package daemons

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// TestTrashIsReclaimed: a host fills a pool in which deleted volumes have data. By default its write fails. If the
// trash may be reclaimed, the oldest volume that frees space is purged, and nothing else is lost (invariant 28).
func TestTrashIsReclaimed(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	small := mount(t, dir, "small", "160M")
	c := testsite.New(t, testsite.Options{Nodes: 1, Dir: filepath.Join(dir, "cluster"),
		Change: func(_ int, cfg *config.Config) { cfg.Pools = []string{small} }})
	const chunk = 1 << 20
	cl, ctx := c.Client(), t.Context()
	for _, v := range []struct {
		name   string
		chunks int64
	}{{"empty", 0}, {"locked", 4}, {"old", 48}, {"new", 4}} {
		c.CreateVolume(api.NewVolume{Name: v.name, Size: 200 << 20, Replicas: 1})
		c.Succeeds(cl.Export(ctx, api.NewLUN{Volume: v.name, Everybody: true}))
		d := login(c, v.name)
		for i := range v.chunks {
			c.Must(d.WriteAt(ctx, pattern(chunk, 1), i*chunk))
		}
		d.Close()
		if v.name == "locked" {
			c.Succeeds(cl.CreateSnapshots(ctx, api.NewSnapshot{Volumes: []string{v.name},
				LockedUntil: time.Now().Add(time.Hour)}))
		}
		c.Must(cl.EndVolume(ctx, v.name, false))
	}
	c.AwaitStatus("the trash to count with what it uses", func(s api.Status) bool {
		p := s.Nodes[0].Pools[0]
		return p.Trash >= 56*chunk && p.Trash < 100*chunk && p.Promised == p.Trash
	})
	inTrash := func(want ...string) {
		t.Helper()
		all, err := cl.Trash(ctx)
		if !slices.EqualFunc(all, want, func(x api.Trashed, name string) bool { return x.Name == name }) {
			t.Fatalf("the trash has %+v: %v", all, err)
		}
	}
	d := export(c, api.NewVolume{Size: 200 << 20, Replicas: 1})
	var off int64
	for refused := (*initiator.StatusError)(nil); refused == nil; off += chunk {
		if err := d.WriteAt(ctx, pattern(chunk, 2), off); !errors.As(err, &refused) {
			c.Must(err)
		}
	}
	inTrash("empty", "locked", "old", "new")

	c.Succeeds(cl.SetSpace(ctx, api.SetSpace{Trash: api.TrashGivesWay}))
	for i := range int64(16) {
		c.Must(d.WriteAt(ctx, pattern(chunk, 2), off+(i-1)*chunk))
	}
	check(t, d, 0, 8*chunk, 2)
	inTrash("empty", "locked", "new")
	c.Await("the event", func(ctx context.Context) (bool, error) {
		events, err := cl.Events(ctx, 0, 500)
		return slices.ContainsFunc(events, func(e api.Event) bool {
			return e.Kind == "trash-gave-way" && e.Level == "warning" && program.Args(e).Volume == "old"
		}), err
	})
}
