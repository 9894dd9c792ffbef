package serving

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// namedMirror is a mirror of which only the name is used.
type namedMirror struct {
	controller.Mirror
	name string
}

// TestDrainAll: a shutdown makes the mirror finish its I/O that a volume has in the end, also if the volume is just
// moving. It does not wait for a volume that cannot be served, and not for ever for one that is on its way.
func TestDrainAll(t *testing.T) {
	type second struct { // what is so during one second; the last one lasts
		state  controller.State
		mirror string
	}
	for name, c := range map[string]struct {
		seconds []second
		settled []string
		within  time.Duration
	}{
		"served": {[]second{{controller.Serving, "a"}}, []string{"a"}, time.Second},
		"waits":  {[]second{{controller.Waits, ""}}, nil, 0},
		"moves": {[]second{{controller.Draining, "a"}, {controller.TakingOver, ""}, {controller.Serving, ""},
			{controller.Serving, "b"}}, []string{"a", "b"}, 4 * time.Second},
		"never arrives": {[]second{{controller.TakingOver, ""}}, nil, drainTimeout},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				v, began := ids.Volume{1}, time.Now()
				now := func() second { return c.seconds[min(int(time.Since(began)/time.Second), len(c.seconds)-1)] }
				var mu sync.Mutex
				var settled []string
				DrainAll(t.Context(), func() map[ids.Volume]controller.Mirror {
					if now().mirror == "" {
						return nil
					}
					return map[ids.Volume]controller.Mirror{v: namedMirror{name: now().mirror}}
				}, func() controller.Status {
					return controller.Status{Volumes: []controller.VolumeStatus{{Volume: v, State: now().state}}}
				}, func(_ context.Context, all map[ids.Volume]controller.Mirror) {
					mu.Lock()
					defer mu.Unlock()
					settled = append(settled, all[v].(namedMirror).name)
				})
				if took := time.Since(began); !slices.Equal(settled, c.settled) || took > c.within {
					t.Error(settled, took)
				}
			})
		})
	}
}
