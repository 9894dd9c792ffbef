package cli

import (
	"slices"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
)

func TestWaitOutlastsThePausesOfADrainButNotAStalledOne(t *testing.T) {
	ofNode := func(left int) api.Status {
		return api.Status{Nodes: []api.Node{{Name: "node1", Drained: true, Left: left}, {Name: "node2", Left: 9}}}
	}

	ofPool := func(left int) api.Status {
		drained := api.Volume{Replicas: []api.Replica{{Node: "node1", Pool: "/old"}}}
		others := api.Volume{Replicas: []api.Replica{{Node: "node1", Pool: "/new"}, {Node: "node2", Pool: "/old"}}}
		pools := []api.Pool{{Path: "/old", Drained: true}, {Path: "/new"}}

		return api.Status{Nodes: []api.Node{{Name: "node1", Pools: pools}},
			Volumes: append(slices.Repeat([]api.Volume{drained}, left), others)}
	}

	for kind, status := range map[string]func(int) api.Status{"node": ofNode, "pool": ofPool} {
		var drain pendingDrain
		now := time.Unix(1e9, 0)

		for _, step := range []struct {
			what            string
			after           time.Duration
			epoch           uint64
			left            int
			isInSync, waits bool
		}{
			{"the first move has not begun", 0, 1, 2, true, true},
			{"a long copy runs", time.Hour, 1, 2, false, true},
			{"the old replica is not removed yet", time.Second, 1, 2, true, true},
			{"the next move has not begun", moveStartTimeout, 1, 1, true, true},
			{"it does not begin", moveStartTimeout, 1, 1, true, false},
			{"another node leads", time.Second, 2, 1, true, true},
			{"the drain has ended", time.Second, 2, 0, true, false},
		} {
			s := status(step.left)
			s.Epoch, now = step.epoch, now.Add(step.after)

			if got := drain.awaited(s, step.isInSync, now); (got != "") != step.waits {
				t.Errorf("%s, %s: expected waiting to be %v, got %q", kind, step.what, step.waits, got)
			}
			if got := unfinishedDrain(s); (got != nil) != (step.left > 0) {
				t.Errorf("%s, %s: expected a note only while replicas are left, got %q", kind, step.what, got)
			}
		}
	}
}
