package admin

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// TestOverSubscription: a request that would provision more of a pool than the allowed ratio is refused, unless it
// explicitly allows that. Empty volumes in the trash hardly count. If a drained node has replicas of them, status names
// them.
func TestOverSubscription(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts daemons")
	}
	c := testsite.New(t, testsite.Options{Nodes: 3, Change: func(_ int, f *config.Config) {
		f.Volumes.OverSubscription = 0.1
	}})
	cl, ctx := c.Client(), t.Context()
	pool := func(s api.Status, node string) api.Pool {
		for _, n := range s.Nodes {
			if n.Name == node && len(n.Pools) == 1 {
				return n.Pools[0]
			}
		}
		return api.Pool{}
	}
	st := c.AwaitStatus("the pools to be known", func(s api.Status) bool {
		return s.Leader != "" && pool(s, "node1").Size > 0 && pool(s, "node2").Size > 0 && pool(s, "node3").Size > 0
	})
	first := pool(st, "node1") // The limit ignores its automatic size.
	size := cmp.Or(first.Bounds.ProvisioningSize, first.Size) / 100 * 6 &^ 4095
	on := []string{"node1", "node2"}
	refused := func(err error) {
		t.Helper()
		if !errors.Is(err, api.ErrConflict) ||
			!strings.Contains(err.Error(), "more than 0.1 times its size (volumes.over_subscription)") ||
			!strings.Contains(err.Error(), "--over-subscribe") {
			t.Errorf("%v", err)
		}
	}
	if _, err := cl.CreateVolume(ctx, api.NewVolume{Name: "a", Size: size, Replicas: 2, Nodes: on}); err != nil {
		t.Fatal(err)
	}
	_, err := cl.CreateVolume(ctx, api.NewVolume{Name: "b", Size: size, Replicas: 2, Nodes: on})
	refused(err)
	if _, err := cl.CreateVolume(ctx, api.NewVolume{Name: "b", Size: size, Replicas: 2, Nodes: on,
		OverSubscribe: true}); err != nil {
		t.Fatal(err)
	}
	// Two volumes are requested at the same time. Either of them would be within the ratio, but not both, so one is
	// refused.
	names, errs := []string{"c", "d"}, [2]error{}
	var both sync.WaitGroup
	for i, name := range names {
		both.Go(func() {
			_, errs[i] = cl.CreateVolume(ctx, api.NewVolume{Name: name, Size: size, Replicas: 1,
				Nodes: []string{"node3"}})
		})
	}
	both.Wait()
	made := slices.Index(errs[:], nil)
	if made < 0 {
		t.Fatal(errs)
	}
	refused(errs[1-made])
	_, err = cl.ResizeVolume(ctx, names[made], api.NewSize{Size: 2 * size})
	refused(err)
	_, err = cl.AddReplica(ctx, "a", api.NewReplica{Node: "node3"})
	refused(err)
	_, err = cl.AddReplica(ctx, "a", api.NewReplica{Node: "node3", Instead: "node1"})
	refused(err)
	if err := cl.DeleteVolume(ctx, "b", false); err != nil {
		t.Fatal(err)
	}
	c.AwaitStatus("the list of pools to count the trash", func(s api.Status) bool {
		p, q := pool(s, "node1"), pool(s, "node3")
		return p.Promised == size+p.Trash && p.Trash < 1<<20 && q.Promised == size && q.Trash == 0
	})
	_, err = cl.RestoreVolume(ctx, "b", api.Restore{})
	refused(err)
	if err := cl.Drain(ctx, "node2", api.Drain{}); err != nil {
		t.Fatal(err)
	}
	c.AwaitStatus("the volume in the trash to move, too", func(api.Status) bool {
		all, err := cl.Trash(ctx)
		return err == nil && len(all) == 1 && len(all[0].Replicas) == 2 &&
			!slices.ContainsFunc(all[0].Replicas, func(r api.Replica) bool { return r.Node == "node2" })
	})
	if err := cl.Drain(ctx, "node2", api.Drain{Cancel: true}); err != nil {
		t.Fatal(err)
	}
	if v, err := cl.RestoreVolume(ctx, "b", api.Restore{OverSubscribe: true}); err != nil || v.Name != "b" {
		t.Fatal(v, err)
	}
}
