package datapath

import (
	"context"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/hosts/shares"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/nfs"
	"github.com/pmsapp/pmsapp/nfs/share"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica"
	"github.com/pmsapp/pmsapp/systemtest/rig/peering"
)

// site has two nodes in this process. One leads, and the other one is reached over TCP. The catalog works without
// Raft, whose commands would take some milliseconds more.
type site struct {
	ctl     *controller.Controller
	own     *replica.Store
	stores  map[ids.Pool]*replica.Store
	self    ids.Node
	remote  peer.Dialer
	space   []controller.Space
	mu      sync.Mutex // guards the fields below
	state   *catalog.State
	devices map[ids.Volume]block.Device
	files   *shares.Shares  // the shares among the volumes
	held    []time.Duration // how long writes waited, for each volume and snapshot point
}

func (s *site) View() *catalog.View {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state.View()
}

func (s *site) Propose(_ context.Context, b catalog.Body) (catalog.Result, error) {
	s.mu.Lock()
	c := catalog.Command{Body: b, Time: time.Now()}
	entry, err := s.state.Encode(c)
	var out catalog.Result
	if err == nil {
		s.state, out, err = catalog.Apply(s.state, s.state.Index+1, entry)
	}
	if err != nil {
		err = s.state.Rejected(err, b)
	}
	s.mu.Unlock()
	if s.ctl != nil {
		s.ctl.ViewChanged()
	}
	return out, err
}

func (s *site) TransferLeadership(context.Context, ids.Node) error { return controller.ErrNoTarget }
func (s *site) Report(context.Context, ids.Node) (controller.Report, error) {
	return controller.Report{}, nil
}
func (s *site) Space(context.Context) []controller.Space { return s.space }
func (s *site) NotServing(v ids.Volume, _ string)        { s.files.StopServing(v) }
func (s *site) Event(controller.LogEvent)                {}
func (s *site) Serving(v catalog.Volume, dev block.Device) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.devices[v.ID] = dev
	if v.Share {
		s.files.Serve(v.ID, uint64(v.LastServed), dev)
	}
}

func (s *site) Open(ctx context.Context, n ids.Node, e peer.Epoch) (peer.Session, error) {
	if n != s.self {
		return s.remote.Open(ctx, n, e)
	}
	x, err := s.own.Open(ctx, e)
	if err != nil {
		return nil, err
	}
	return replica.WithTimeout(x, time.Minute), nil
}

// timedMirror records how long snapshot points make the writes of a volume wait.
type timedMirror struct {
	controller.Mirror
	s     *site
	since time.Time
}

func (m *timedMirror) StepSnapshotPoint(o mirror.PointRequest) {
	switch o.Step {
	case mirror.PointHold:
		m.since = time.Now()
	case mirror.PointSettle:
		m.s.mu.Lock()
		m.s.held = append(m.s.held, time.Since(m.since))
		m.s.mu.Unlock()
	}
	m.Mirror.StepSnapshotPoint(o)
}

// newSite makes a site with some volumes. The first ones are shares.
func newSite(t testing.TB, volumes, areShares int) *site {
	t.Helper()
	cluster := ids.NewCluster()
	s := &site{state: catalog.Empty(), devices: map[ids.Volume]block.Device{}, self: ids.NewNode(),
		stores: map[ids.Pool]*replica.Store{}}
	s.files = shares.New(shares.Config{Now: time.Now, Log: quiet(), Hold: func() time.Duration { return time.Minute },
		Export:  func(ids.Volume) *nfs.Export { return nil },
		Catalog: func(v ids.Volume, epoch uint64) share.Catalog { return treeOf{s, v, epoch} }})
	t.Cleanup(s.files.Close)
	do := func(b catalog.Body) {
		t.Helper()
		if _, err := s.Propose(t.Context(), b); err != nil {
			t.Fatal(err)
		}
	}
	do(catalog.Bootstrap{Cluster: cluster, Lineage: ids.NewLineage(), Admin: make([]byte, sha256.Size)})
	for i := range 2 {
		n, err := replica.OpenStore(replica.Config{Dir: t.TempDir(), Cluster: cluster, Log: quiet()})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(n.Close)
		pool, err := n.AddPool(t.TempDir(), true)
		if err != nil {
			t.Fatal(err)
		}
		s.stores[pool] = n
		id := s.self
		if i == 0 {
			s.own = n
		} else {
			id = ids.NewNode()
			s.remote = peering.Serve(t, cluster, id, n)
		}
		do(catalog.PutNode{Node: catalog.Node{ID: id, Name: fmt.Sprint("n", i), Version: catalog.Version,
			Pools: []catalog.Pool{{ID: pool, Path: "/p"}}}})
		s.space = append(s.space, controller.Space{Node: id, Pool: pool, Free: 1 << 40})
	}
	do(catalog.FinishUpgrade{To: catalog.Version})
	ctl, err := controller.New(controller.Default(), controller.Deps{Self: s.self, Catalog: s, Dialer: s, Cluster: s,
		Observer: s, Files: s.files, Log: quiet(),
		OpenMirror: func(ctx context.Context, c mirror.Config) (controller.Mirror, error) {
			m, err := mirror.Open(ctx, c)
			return &timedMirror{Mirror: m, s: s}, err
		}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ctl.Close(nil) })
	s.mu.Lock()
	s.ctl = ctl
	s.mu.Unlock()
	ctl.Lead()
	for i := range volumes {
		v := catalog.Volume{ID: ids.NewVolume(), Lineage: ids.NewLineage(), Name: fmt.Sprint("v", i), Size: small,
			Region: 1 << 20, Logical: 512, Share: i < areShares}
		for try := 0; ; try++ {
			if _, err = ctl.CreateVolume(t.Context(), controller.CreateVolume{Volume: v, Replicas: 2,
				Space: s.space}); err == nil || try == 100 {
				break
			}
			time.Sleep(20 * time.Millisecond) // the controller is still taking over
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	for range 500 {
		s.mu.Lock()
		n := len(s.devices)
		s.mu.Unlock()
		if n == volumes {
			return s
		}
		time.Sleep(10 * time.Millisecond)
	}
	t.Fatal("the volumes are not served")
	return nil
}

// load writes 4 KiB at random places of each volume until the test ends. Each volume has two writes under way.
func (s *site) load(t testing.TB) (volumes []ids.Volume) {
	ctx, cancel := context.WithCancel(context.Background())
	var all sync.WaitGroup
	for id, dev := range s.devices {
		volumes = append(volumes, id)
		for range 2 {
			all.Go(func() {
				b, done := make([]byte, 4096), make(chan struct{}, 1)
				for ctx.Err() == nil {
					dev.Submit(&block.Request{Op: block.Write, Off: rand.Int64N(small/4096) * 4096, Len: 4096, Data: b,
						Done: func(*block.Request) { done <- struct{}{} }})
					<-done
				}
			})
		}
	}
	t.Cleanup(func() {
		cancel()
		all.Wait()
	})
	return volumes
}

// BenchmarkSnapshot makes snapshots of volumes that are being written. It measures how long writes wait and how long
// the snapshot takes.
func BenchmarkSnapshot(b *testing.B) {
	for _, n := range []int{1, 20} {
		b.Run(fmt.Sprint("volumes=", n), func(b *testing.B) {
			s := newSite(b, n, 0)
			volumes := s.load(b)
			time.Sleep(200 * time.Millisecond) // let the load start
			var took []time.Duration
			for i := 0; b.Loop(); i++ {
				start := time.Now()
				_, err := s.ctl.Snapshot(b.Context(), controller.Snapshot{Volumes: volumes,
					Template: catalog.TakeSnapshot{
						Group: ids.New(), Name: fmt.Sprint("s", i), By: catalog.ByPerson}})
				if err != nil {
					b.Fatal(err)
				}
				took = append(took, time.Since(start))
				time.Sleep(500 * time.Millisecond) // snapshots are not made one right after the other in practice
			}
			s.mu.Lock()
			held := slices.Clone(s.held)
			s.mu.Unlock()
			ms := func(list []time.Duration, of float64) float64 {
				slices.Sort(list)
				return float64(list[int(of*float64(len(list)-1))].Microseconds()) / 1000
			}
			b.ReportMetric(ms(held, 0.5), "held-median-ms")
			b.ReportMetric(ms(held, 1), "held-max-ms")
			b.ReportMetric(ms(took, 0.5), "answered-median-ms")
		})
	}
}
