package history

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/base/looptest"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/iocount"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// site is a cluster of Recorders with real files, for tests in virtual time. A guest writes 4 KiB to the volume vm ten
// times a second, at the node that serves it.
type site struct {
	t     *testing.T
	id    ids.Cluster
	vm    ids.Volume
	nodes []*node

	state          atomic.Pointer[catalog.State]
	leader, server atomic.Pointer[node]
	latency        atomic.Int64
}

type node struct {
	calls.Cluster // has no methods but those below
	site          *site
	id            ids.Node
	pool          ids.Pool
	dir           string
	witness       bool

	life        atomic.Pointer[life] // nil: the node is off
	cutOff, old atomic.Bool
	ahead       atomic.Int64 // by how much its clock is ahead
	free        atomic.Uint64
}

// life is one run of a node's process.
type life struct {
	*Recorder
	writes iocount.Counter
	end    func()
}

// newSite starts two storage nodes and a witness. The first node leads and serves.
func newSite(t *testing.T) *site {
	s := &site{t: t, id: ids.NewCluster(), vm: ids.NewVolume()}
	st := &catalog.State{Nodes: map[ids.Node]catalog.Node{}}
	vm := catalog.Volume{ID: s.vm, Name: "vm", Size: 1 << 30}
	for i := range 3 {
		n := &node{site: s, id: ids.NewNode(), pool: ids.NewPool(), dir: t.TempDir(), witness: i == 2}
		n.free.Store(1 << 40)
		c := catalog.Node{ID: n.id, Name: fmt.Sprint("pm", i), Witness: n.witness}
		if !n.witness {
			c.Pools = []catalog.Pool{{ID: n.pool}}
			vm.Replicas = append(vm.Replicas, catalog.Place{Node: n.id, Pool: n.pool})
		}
		s.nodes, st.Nodes[n.id] = append(s.nodes, n), c
	}
	st.Volumes = map[ids.Volume]catalog.Volume{s.vm: vm}
	s.state.Store(st)
	s.latency.Store(int64(2 * time.Millisecond))
	s.lead(s.nodes[0])
	for _, n := range s.nodes {
		n.start()
		t.Cleanup(n.stop)
	}
	var guest sync.WaitGroup
	t.Cleanup(guest.Wait)
	guest.Go(func() {
		for wait := time.Second / 2; pause(t.Context(), wait); wait = time.Second {
			if l := s.server.Load().life.Load(); l != nil {
				for range 10 {
					l.writes.Add(4096, time.Duration(s.latency.Load()))
				}
			}
		}
	})
	return s
}

func (s *site) lead(n *node) {
	s.leader.Store(n)
	s.server.Store(n)
}

func (n *node) start() {
	l := &life{}
	l.Recorder = New(Config{State: n.dir, Witness: n.witness, Cluster: n, Log: slog.New(slog.DiscardHandler),
		Now: func() time.Time { return time.Now().Add(time.Duration(n.ahead.Load())) },
		Show: func(_ *catalog.State, e catalog.Event) api.Event {
			return api.Event{Index: e.Index, Time: e.Time, Kind: e.Kind, Level: e.Text}
		},
		Read: func() Readings {
			io := iocount.IO{Write: l.writes.Totals()}
			return Readings{VolumeIO: map[ids.Volume]iocount.IO{n.site.vm: io},
				PoolIO:    map[ids.Pool]iocount.IO{n.pool: io},
				Replicas:  []replica.SpaceUsage{{Volume: n.site.vm, Pool: n.pool, Data: 70, Undo: 30}},
				PoolSpace: map[ids.Pool]Space{n.pool: {Size: 1000, Used: 200, Snapshots: 30}}}
		}})
	l.free = func(string) (uint64, error) { return n.free.Load(), nil }
	ctx, cancel := context.WithCancel(context.Background())
	var run sync.WaitGroup
	run.Go(func() { looptest.Run(ctx, l.Loops()) })
	l.end = func() { cancel(); run.Wait() }
	n.life.Store(l)
}

func (n *node) stop() {
	if l := n.life.Swap(nil); l != nil {
		l.end()
	}
}

func (n *node) ID() ids.Cluster       { return n.site.id }
func (n *node) Self() ids.Node        { return n.id }
func (n *node) State() *catalog.State { return n.site.state.Load() }

func (n *node) ServingLeader() ids.Node {
	if n.cutOff.Load() {
		return ids.Node{}
	}
	return n.site.leader.Load().id
}

func (n *node) Call(ctx context.Context, to ids.Node, method string, in, out any) error {
	for _, other := range n.site.nodes {
		l := other.life.Load()
		if other.id != to || l == nil || n.cutOff.Load() || other.cutOff.Load() || other.old.Load() {
			continue
		}
		switch method {
		case string(AskSample):
			return byJSON(ctx, l.Sample, in, out)
		case string(AskFrames):
			return byJSON(ctx, l.Frames, in, out)
		case string(AskPoints):
			return byJSON(ctx, l.Points, in, out)
		}
	}
	return errors.New("no answer")
}

// byJSON makes a call as the cluster does.
func byJSON[Q, A any](ctx context.Context, f func(context.Context, Q) (A, error), in, out any) error {
	var q Q
	if err := recode(in, &q); err != nil {
		return err
	}
	a, err := f(ctx, q)
	return errors.Join(err, recode(a, out))
}

func recode(from, to any) error {
	b, err := json.Marshal(from)
	return errors.Join(err, json.Unmarshal(b, to))
}

// history returns what a node says of the volume with a name.
func (n *node) history(name, over string) api.History {
	n.site.t.Helper()
	h, err := n.life.Load().VolumeHistory(n.site.t.Context(), name, over)
	if err != nil {
		n.site.t.Fatal(err)
	}
	return h
}

// has checks that a node has so many points of vm, and so many writes in them.
func (n *node) has(over string, points, writes int) {
	n.site.t.Helper()
	h, sum := n.history("vm", over), 0.0
	for _, p := range h.Points {
		sum += p.Write.IOPS * float64(p.Seconds)
	}
	if len(h.Points) != points || sum < 0.999*float64(writes) || sum > 1.001*float64(writes) {
		n.site.t.Errorf("%s has in the %s %d points with %.0f writes, and should have %d with %d",
			n.State().Nodes[n.id].Name, over, len(h.Points), sum, points, writes)
	}
}
