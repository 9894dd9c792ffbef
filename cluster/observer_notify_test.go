package cluster

import (
	"context"
	"maps"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// TestFollowGossip: a node that comes or goes is reported at once. While nothing changes, gossip is asked only when
// this node looks for others.
func TestFollowGossip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var (
			mu           sync.Mutex // guards the variables below
			meets, looks int
			is, reported = map[ids.Node]Liveness{}, map[ids.Node]Liveness{}
		)
		locked := func(f func()) {
			mu.Lock()
			defer mu.Unlock()
			f()
		}
		opinions := func() (all map[ids.Node]Liveness) {
			locked(func() { looks, all = looks+1, maps.Clone(is) })
			return all
		}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		events, id := newLiveAddresses(), ids.NewNode()
		go followGossip(ctx, events.changed, func() { locked(func() { meets++ }) }, opinions,
			func(id ids.Node, l Liveness) { locked(func() { reported[id] = l }) })

		time.Sleep(meetFirst + 4*meetEvery)
		synctest.Wait()
		locked(func() {
			if meets != 5 || looks != 5 {
				t.Errorf("%d searches for other nodes and %d looks at gossip, want 5 of each", meets, looks)
			}
		})
		node := &memberlist.Node{Name: id.String()}
		for _, want := range []Liveness{Alive, Dead, Alive} {
			locked(func() {
				if want == Alive {
					is[id] = Alive
					events.NotifyJoin(node)
				} else {
					delete(is, id)
					events.NotifyLeave(node)
				}
			})
			synctest.Wait() // No time passes.
			locked(func() {
				if reported[id] != want {
					t.Errorf("the node is %s, and the observer was told %q", want, reported[id])
				}
			})
		}
	})
}
