package catalogcheck

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/change/memcluster"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/appliance/monitor/notify"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// node is a node in memory whose catalog a test can make differ.
type node struct {
	*memcluster.Node
	checker     *Checker
	distortion  atomic.Pointer[func(*catalog.State)]
	missesState atomic.Bool
	isRecording atomic.Bool
}

func (n *node) RecordStates() uint64 {
	n.isRecording.Store(true)
	return n.State().Index
}

func (n *node) StopRecording() { n.isRecording.Store(false) }

func (n *node) RecordedState(context.Context, uint64) (*catalog.State, error) {
	if n.missesState.Load() {
		return nil, cluster.ErrStateMissed
	}

	st := *n.State()
	if distort := n.distortion.Load(); distort != nil {
		(*distort)(&st)
	}

	return &st, nil
}

// distort changes the node's catalog from now on. The function must not change maps in place.
func (n *node) distort(change func(*catalog.State)) { n.distortion.Store(&change) }

func (n *node) rename(name string) { n.distort(func(st *catalog.State) { st.ClusterName = name }) }

func (n *node) setTree(share ids.Volume, t *filetree.Tree) {
	n.distort(func(st *catalog.State) { st.Trees = map[ids.Volume]*filetree.Tree{share: t} })
}

type site struct {
	*memcluster.Cluster
	t     testing.TB
	nodes []*node
}

func newSite(t testing.TB, shape memcluster.Shape) *site {
	s := &site{Cluster: memcluster.New(t, shape), t: t}

	for _, m := range s.Nodes {
		n := &node{Node: m}
		n.checker = New(Config{Cluster: n, Log: slog.New(slog.DiscardHandler),
			Words: func(context.Context) notify.Words { return health.Facts{State: s.State()} }})
		m.HandleRPC(n.checker.registerRPC)
		s.nodes = append(s.nodes, n)
	}

	return s
}

func (s *site) compare(leader int) api.CatalogComparison {
	s.t.Helper()

	result, err := s.nodes[leader].checker.Compare(s.t.Context())
	if err != nil {
		s.t.Fatal(err)
	}

	return result
}

func (s *site) expectOdd(want ...string) {
	s.t.Helper()

	odd := map[string]bool{}
	for _, n := range s.nodes {
		if warning.HasOddCatalog(s.State(), n.Self()) {
			odd[n.Name] = true
		}
	}

	if got := slices.Sorted(maps.Keys(odd)); !slices.Equal(got, want) {
		s.t.Fatalf("expected the odd nodes %q, got %q", want, got)
	}
}
