package controller

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fakes is everything that a Controller needs: a catalog and nodes from the model, with the bytes of replicas. One
// lock guards all of it.
type fakes struct {
	mu       sync.Mutex
	w        *world
	r        *Controller
	latency  time.Duration // of proposals and sessions
	bytes    map[catalog.Place]map[ids.Volume][]byte
	marks    map[catalog.Place]map[ids.Volume]map[uint32]peer.Seq
	sessions map[ids.Node]*fakeSession
	hang     map[ids.Node]bool // opening a session hangs
	opens    int
	props    map[string]int
	seen     []string // what the observer was told
	devices  map[ids.Volume]block.Device
	transfer func(ids.Node) error
	reports  map[ids.Node]Report
}

func newFakes() *fakes {
	return &fakes{
		w: newWorld(), latency: time.Millisecond, bytes: make(map[catalog.Place]map[ids.Volume][]byte),
		marks:    make(map[catalog.Place]map[ids.Volume]map[uint32]peer.Seq),
		sessions: make(map[ids.Node]*fakeSession), hang: make(map[ids.Node]bool), props: make(map[string]int),
		devices: make(map[ids.Volume]block.Device), reports: make(map[ids.Node]Report),
	}
}

func (f *fakes) start(t testing.TB, self string, open func(context.Context, mirror.Config) (Mirror,
	error)) *Controller {
	t.Helper()
	r, err := New(Default(), Deps{
		Self: nodeID(self), Catalog: f, Dialer: f, Cluster: f, Observer: f, Log: slog.New(slog.DiscardHandler),
		OpenMirror: open, SuspectServer: func(n ids.Node) { f.note("doubt " + name(n)) },
	})
	if err != nil {
		t.Fatal(err)
	}
	f.r = r
	return r
}

// View and Propose make fakes a catalog.Proposer.
func (f *fakes) View() *catalog.View {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.w.view
}

func (f *fakes) Propose(ctx context.Context, p catalog.Body) (catalog.Result, error) {
	time.Sleep(f.latency)
	f.mu.Lock()
	switch p.(type) {
	case catalog.RecordServed:
		f.props["served"]++
	case catalog.RemoveUnfenced, catalog.RemoveIdleUnfenced:
		f.props["remove"]++
	case catalog.TakeOver:
		f.props["takeover"]++
	}
	out, err := f.w.apply(p)
	f.mu.Unlock()
	f.r.ViewChanged()
	return out, err
}

func (f *fakes) TransferLeadership(ctx context.Context, to ids.Node) error {
	if f.transfer == nil {
		return errors.New("no transfer")
	}
	return f.transfer(to)
}

func (f *fakes) Space(context.Context) []Space { return nil }

func (f *fakes) Report(ctx context.Context, n ids.Node) (Report, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	r, ok := f.reports[n]
	if !ok {
		return Report{}, errDown
	}
	return r, nil
}

func (f *fakes) note(s string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.seen = append(f.seen, s)
}

func (f *fakes) Serving(v catalog.Volume, dev block.Device) {
	f.note("serving " + name(v.ID))
	f.mu.Lock()
	f.devices[v.ID] = dev
	f.mu.Unlock()
}

func (f *fakes) NotServing(v ids.Volume, cause string) { f.note("standby " + name(v)) }
func (f *fakes) Event(e LogEvent)                      {}

func (f *fakes) saw(s string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Contains(f.seen, s)
}

// Open makes fakes a peer.Dialer.
func (f *fakes) Open(ctx context.Context, n ids.Node, e peer.Epoch) (peer.Session, error) {
	select {
	case <-time.After(f.latency):
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	f.mu.Lock()
	f.opens++
	hang := f.hang[n]
	f.mu.Unlock()
	if hang {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	answer, err := f.w.nodes[n].fence(e)
	if err != nil {
		return nil, err
	}
	if old := f.sessions[n]; old != nil {
		old.end(peer.ErrLost)
	}
	s := &fakeSession{f: f, node: n, epoch: e, fenced: answer, done: make(chan struct{})}
	f.sessions[n] = s
	return s, nil
}

// kill stops a node. Its session ends, and it refuses new ones until it is started again.
func (f *fakes) kill(n string, down bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.w.nodes[nodeID(n)].down = down
	if s := f.sessions[nodeID(n)]; s != nil && down {
		s.end(peer.ErrLost)
	}
}

type fakeSession struct {
	f      *fakes
	node   ids.Node
	epoch  peer.Epoch
	fenced peer.FenceReport
	once   sync.Once
	done   chan struct{}
	err    error
}

func (s *fakeSession) end(err error) {
	s.once.Do(func() { s.err = err; close(s.done) })
}

func (s *fakeSession) FenceReport() peer.FenceReport { return s.fenced }
func (s *fakeSession) Done() <-chan struct{}         { return s.done }
func (s *fakeSession) Err() error                    { <-s.done; return s.err }
func (s *fakeSession) Close()                        { s.end(peer.ErrLost) }
func (s *fakeSession) Poll(ctx context.Context) (peer.FenceReport, error) {
	s.f.mu.Lock()
	defer s.f.mu.Unlock()
	return s.f.w.nodes[s.node].answer(), nil
}

func (s *fakeSession) Submit(c *peer.Call) {
	select {
	case <-s.done:
		c.Err = peer.ErrLost
	default:
		s.f.mu.Lock()
		s.f.execute(s.node, c)
		s.f.mu.Unlock()
	}
	c.Done(c)
}

// execute does in memory what a replica does on a disk.
func (f *fakes) execute(n ids.Node, c *peer.Call) {
	c.Response = peer.Response{}
	if c.Kind == peer.ConfirmEpoch {
		return
	}
	var at catalog.Place
	if c.Kind == peer.Create || c.Kind == peer.Reset {
		at = catalog.Place{Node: n, Pool: c.Spec.Pool}
		f.w.pool(at).put(c.Spec)
		delete(f.bytes[at], c.Volume)
		delete(f.marks[at], c.Volume)
		return
	}
	for _, p := range f.w.nodes[n].pools {
		if p.replica(c.Volume) != nil {
			at = catalog.Place{Node: n, Pool: p.id}
		}
	}
	if c.Kind == peer.Delete {
		if !at.Pool.IsZero() {
			f.w.pool(at).remove(c.Volume)
		}
		return
	}
	if at.Pool.IsZero() {
		c.Err = peer.ErrNoReplica
		return
	}
	if f.bytes[at] == nil {
		f.bytes[at], f.marks[at] = make(map[ids.Volume][]byte), make(map[ids.Volume]map[uint32]peer.Seq)
	}
	if f.marks[at][c.Volume] == nil {
		f.marks[at][c.Volume] = make(map[uint32]peer.Seq)
	}
	if f.bytes[at][c.Volume] == nil && (c.Kind == peer.Read || c.Kind == peer.Write || c.Kind == peer.Zero) {
		f.bytes[at][c.Volume] = make([]byte, mib)
	}
	f.access(at, c)
}

func (f *fakes) access(at catalog.Place, c *peer.Call) {
	data, marks, rep := f.bytes[at][c.Volume], f.marks[at][c.Volume], f.w.pool(at).replica(c.Volume)
	switch c.Kind {
	case peer.Read:
		copy(c.Data, data[c.Off:c.Off+c.Len])
	case peer.Write, peer.Zero:
		if _, ok := marks[0]; !ok { // the model has only one region
			marks[0] = c.Seq
			rep.Seq, rep.Durable = max(rep.Seq, c.Seq), max(rep.Durable, c.Durable)
		}
		if c.Kind == peer.Write {
			copy(data[c.Off:], c.Data)
		} else {
			clear(data[c.Off : c.Off+c.Len])
		}
	case peer.ReadIntents:
		for r, s := range marks {
			c.Active = append(c.Active, peer.RegionSeq{Region: r, Seq: s})
		}
	case peer.ClearIntents:
		for _, r := range c.Regions {
			if marks[r.Region] == r.Seq {
				delete(marks, r.Region)
				rep.Durable = max(rep.Durable, c.Durable)
			}
		}
	case peer.Extents:
		c.Extents = []peer.Extent{{Off: c.Off, Len: c.Len}}
	}
}

// fakeMirror only remembers what it was told.
type fakeMirror struct {
	mu      sync.Mutex
	cfg     mirror.Config
	resyncs []ids.Node
	drained bool
	stuck   bool // Drain does not end
	once    sync.Once
	done    chan struct{}
	err     error
}

func newFakeMirror(cfg mirror.Config) *fakeMirror {
	return &fakeMirror{cfg: cfg, done: make(chan struct{})}
}

func (m *fakeMirror) Geometry() block.Geometry { return block.Geometry{} }
func (m *fakeMirror) Submit(r *block.Request)  { r.Err = block.ErrEnded; r.Done(r) }
func (m *fakeMirror) StartResync(ctx context.Context, j mirror.Joiner) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.resyncs = append(m.resyncs, j.Node)
	return nil
}
func (m *fakeMirror) StopResync(n ids.Node)                 {}
func (m *fakeMirror) Retire(n ids.Node, set []ids.Node)     {}
func (m *fakeMirror) Resize(_, _ int64)                     {}
func (m *fakeMirror) StepSnapshotPoint(mirror.PointRequest) {}
func (m *fakeMirror) SpaceReclaimed(ids.Node, bool)         {}
func (m *fakeMirror) StartScrub(mirror.ScrubRequest) error  { return nil }
func (m *fakeMirror) StopScrub()                            {}
func (m *fakeMirror) Verify([]block.Extent)                 {}
func (m *fakeMirror) ScrubWhole([]ids.Node)                 {}
func (m *fakeMirror) StartFlatten() error                   { return nil }
func (m *fakeMirror) StopFlatten()                          {}
func (m *fakeMirror) SetDurability(bool, bool)              {}

func (m *fakeMirror) ReplaceUnreadable(context.Context, int64, []byte) error {
	return mirror.ErrReadable
}

func (m *fakeMirror) Drain(ctx context.Context) error {
	m.mu.Lock()
	m.drained = true
	stuck := m.stuck
	m.mu.Unlock()
	if stuck {
		<-ctx.Done()
		return ctx.Err()
	}
	return nil
}
func (m *fakeMirror) Done() <-chan struct{} { return m.done }
func (m *fakeMirror) Err() error            { return m.err }
func (m *fakeMirror) Close(err error)       { m.once.Do(func() { m.err = err; close(m.done) }) }
func (m *fakeMirror) Status() mirror.Status { return mirror.Status{} }
