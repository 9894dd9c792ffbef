package vipclients

import (
	"context"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/hosts/vip"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// askedNodes are the nodes 2 and 3, as node 1 sees them. Those that are not in answers are silent.
type askedNodes struct {
	calls.Cluster
	answers map[ids.Node]LastHeld
}

func (askedNodes) Self() ids.Node { return ids.Node{1} }

func (askedNodes) State() *catalog.State {
	return &catalog.State{Nodes: map[ids.Node]catalog.Node{{1}: {}, {2}: {}, {3}: {}}}
}

func (a askedNodes) Call(ctx context.Context, to ids.Node, _ string, _, out any) error {
	x, answers := a.answers[to]
	if !answers {
		<-ctx.Done()
		return ctx.Err()
	}
	*out.(*LastHeld) = x
	return nil
}

// TestQueryPeers: a node that starts knows at once whether the cluster has had the virtual address lately, also if the
// node that had it is dead. What was long ago does not count, and neither does a node that knows nothing.
func TestQueryPeers(t *testing.T) {
	now, earlier := []vip.Connection{{Port: 3260}}, []vip.Connection{{Port: 2049}}
	for name, c := range map[string]struct {
		answers map[ids.Node]LastHeld
		lately  bool
		former  []vip.Connection
	}{
		"the newest": {map[ids.Node]LastHeld{{2}: {true, 0, now}, {3}: {true, time.Second, earlier}}, true,
			now},
		"the holder is dead": {map[ids.Node]LastHeld{{3}: {true, time.Second, earlier}}, true, earlier},
		"long ago":           {map[ids.Node]LastHeld{{3}: {true, time.Hour, nil}}, false, nil},
		"nobody had it":      {map[ids.Node]LastHeld{{2}: {}, {3}: {}}, false, nil},
		"nobody answers":     {},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var known Tracker
				done := make(chan struct{})
				go func() {
					defer close(done)
					known.queryPeers(t.Context(), askedNodes{answers: c.answers}, slog.New(slog.DiscardHandler))
				}()
				synctest.Wait()
				if got := known.reportedWithin(resendInterval); got != c.lately || !slices.Equal(known.Former(),
					c.former) {
					t.Error(got, known.Former())
				}
				<-done
			})
		})
	}
}
