package delegation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/peer/peertest"
)

const volumeSize = 1 << 20

var (
	leaderNode = ids.Node{1}
	serverNode = ids.Node{2}
	thirdNode  = ids.Node{3}
)

// world has an Opener, a Server, and the nodes with the replicas. Their messages go through nets, as JSON.
type world struct {
	t      *testing.T
	orders *net
	news   *net
	opener *Opener
	server *Server
	hosts  *hosts

	election atomic.Int64 // what ServerConfig.Election returns

	mu      sync.Mutex // guards the fields below
	epoch   peer.Epoch
	terms   map[ids.Volume]uint32 // what the leader has told all nodes; 0: nothing
	bytes   map[ids.Node]map[ids.Volume]peertest.Bytes
	lives   map[ids.Node]*peertest.SessionBase // the server's session with each node
	away    map[ids.Node]bool                  // nodes that refuse sessions
	dialled int                                // sessions that were opened
	volumes map[ids.Volume]catalog.Volume
	configs map[ids.Volume]mirror.Config // what the server has opened its mirrors with
	applied []catalog.Body
	propose func(catalog.Body) // called before a proposal is applied
	opening func()             // called before the server opens a mirror
}

// newWorld returns a world in which epoch 1 is accepted. seed 0 makes nets without faults.
func newWorld(t *testing.T, seed uint64) *world {
	w := &world{t: t, epoch: 1, hosts: &hosts{}, terms: map[ids.Volume]uint32{},
		lives: map[ids.Node]*peertest.SessionBase{},
		away:  map[ids.Node]bool{}, bytes: map[ids.Node]map[ids.Volume]peertest.Bytes{},
		volumes: map[ids.Volume]catalog.Volume{}, configs: map[ids.Volume]mirror.Config{}}
	w.orders, w.news = newNet(seed), newNet(seed+1)
	if seed == 0 {
		w.orders.faults, w.news.faults = 0, 0
	}
	log := slog.New(slog.NewTextHandler(io.Discard, nil))
	w.opener = NewOpener(OpenerConfig{Log: log,
		Call: func(ctx context.Context, to ids.Node, o TaskBatch, out *TaskAck) error {
			return call(ctx, w.orders, o, out, func(o TaskBatch) (TaskAck, error) {
				w.mu.Lock()
				s := w.server
				w.mu.Unlock()
				return s.Handle(context.Background(), leaderNode, o)
			})
		}})
	w.startServer(log)
	return w
}

// startServer starts the server's process, for the first time or again.
func (w *world) startServer(log *slog.Logger) {
	s := NewServer(ServerConfig{Self: serverNode, Dialer: w, Observer: w.hosts, Log: log, Open: w.open,
		Election: func() time.Duration { return time.Duration(w.election.Load()) },
		Call: func(ctx context.Context, to ids.Node, n ReportBatch, out *ReportAck) error {
			return call(ctx, w.news, n, out, func(n ReportBatch) (ReportAck, error) {
				return w.opener.Handle(context.Background(), serverNode, n)
			})
		}})
	w.mu.Lock()
	w.server = s
	w.mu.Unlock()
}

// finish closes the server, and waits until no goroutine runs any more: a call may still be under way.
func (w *world) finish() {
	w.server.Close(nil)
	w.news.late.Wait()
	w.orders.late.Wait()
	time.Sleep(2 * silenceTimeout)
}

func (w *world) open(ctx context.Context, c mirror.Config) (*mirror.Mirror, error) {
	w.mu.Lock()
	w.configs[c.Params.Volume.ID] = c
	before := w.opening
	w.mu.Unlock()
	if before != nil {
		before()
	}
	return mirror.Open(ctx, c)
}

// config returns the Config for the volume with a number, under the next generation. The nodes are told about the
// generation.
func (w *world) config(number byte) mirror.Config {
	w.mu.Lock()
	defer w.mu.Unlock()
	v := catalog.Volume{ID: ids.Volume{number}, Name: fmt.Sprint("v", number), Size: volumeSize, Region: 1 << 16,
		Logical: 512, Version: 1}
	if old, isThere := w.volumes[v.ID]; isThere {
		v = old
	}
	if len(v.InSync) == 0 {
		for _, n := range []ids.Node{serverNode, leaderNode} {
			v.InSync = append(v.InSync, catalog.Place{Node: n, Pool: ids.Pool(n)})
		}
		v.Replicas = append(slices.Clone(v.InSync), catalog.Place{Node: thirdNode, Pool: ids.Pool(thirdNode)})
		for _, p := range v.Replicas {
			if w.bytes[p.Node] == nil {
				w.bytes[p.Node] = map[ids.Volume]peertest.Bytes{}
			}
			w.bytes[p.Node][v.ID] = make(peertest.Bytes, volumeSize)
		}
		w.volumes[v.ID] = v
	}
	w.terms[v.ID]++
	c := mirror.Config{Catalog: w, Log: slog.New(slog.NewTextHandler(io.Discard, nil)),
		Params: mirror.Params{Volume: v, Epoch: w.epoch, Generation: w.terms[v.ID], Self: serverNode}}
	for _, p := range v.InSync {
		c.Params.Members = append(c.Params.Members, mirror.Member{Node: p.Node})
	}
	return c
}

// mustOpen opens a volume at the server.
func (w *world) mustOpen(c mirror.Config) *Mirror {
	w.t.Helper()
	m, err := w.opener.Open(context.Background(), c)
	if err != nil {
		w.t.Fatal(err)
	}
	return m
}

// View implements catalog.Proposer.
func (w *world) View() *catalog.View { return &catalog.View{} }

// Propose implements catalog.Proposer.
func (w *world) Propose(_ context.Context, b catalog.Body) (catalog.Result, error) {
	w.mu.Lock()
	before := w.propose
	w.mu.Unlock()
	if before != nil {
		before(b)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.applied = append(w.applied, b)
	out := catalog.Result{Index: uint64(len(w.applied))}
	if idle, isIdle := b.(catalog.RemoveIdleMember); isIdle {
		b = idle.Removal
	}
	switch b := b.(type) {
	case catalog.RemoveMember:
		v := w.volumes[b.Volume]
		if b.Version != v.Version {
			return catalog.Result{}, &catalog.Rejection{Why: catalog.WrongVersion, Epoch: w.epoch, Current: v}
		}
		v.InSync = slices.DeleteFunc(slices.Clone(v.InSync), func(p catalog.Place) bool { return p.Node == b.Node })
		v.Version++
		w.volumes[b.Volume], out.Version, out.InSync = v, v.Version, v.InSync
	case catalog.AddMember:
		v := w.volumes[b.Volume]
		i := slices.IndexFunc(v.Replicas, func(p catalog.Place) bool { return p.Node == b.Node })
		v.InSync = append(slices.Clone(v.InSync), v.Replicas[i])
		v.Version++
		w.volumes[b.Volume], out.Version, out.InSync = v, v.Version, v.InSync
	}
	return out, nil
}

// session is a session of the server with a node.
type session struct {
	*peertest.SessionBase
	w    *world
	node ids.Node
	e    peer.Epoch
}

// OpenServer implements peer.ServerDialer.
func (w *world) OpenServer(_ context.Context, n ids.Node, e peer.Epoch) (peer.Session, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case w.away[n]:
		return nil, errors.New("connection refused")
	case e < w.epoch:
		return nil, &peer.EpochError{Accepted: w.epoch}
	case e > w.epoch:
		return nil, peer.ErrNotAnnounced
	}
	w.dialled++
	f := peer.FenceReport{Pools: []peer.FencedPool{{Pool: ids.Pool(n)}}}
	for v := range w.bytes[n] {
		f.Pools[0].Replicas = append(f.Pools[0].Replicas, peer.FencedReplica{Spec: peer.Spec{Volume: v}})
	}
	w.lives[n] = peertest.NewSessionBase(f)
	return session{w.lives[n], w, n, e}, nil
}

// Submit implements peer.Session.
func (s session) Submit(c *peer.Call) {
	s.w.mu.Lock()
	c.Response = peer.Response{}
	notified := s.w.terms[c.Volume]
	switch {
	case s.Err() != nil:
		c.Err = s.Err()
	case s.e < s.w.epoch:
		c.Err = peer.ErrEpoch
	case c.Generation == 0 || c.Generation > notified:
		c.Err = peer.ErrNotAnnounced
	case c.Generation < notified:
		c.Err = peer.ErrGeneration
	default:
		s.w.bytes[s.node][c.Volume].Do(&c.Command)
	}
	if c.Kind == peer.Extents {
		c.Extents = []peer.Extent{{Off: c.Off, Len: c.Len}}
	}
	s.w.mu.Unlock()
	c.Done(c)
}

// lose ends the server's session with a node, which then refuses others.
func (w *world) lose(n ids.Node) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.away[n] = true
	w.lives[n].End(peer.ErrLost)
}

// find lets the server open sessions with a node again.
func (w *world) find(n ids.Node) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.away, n)
}

// takeOver makes the nodes accept the next epoch.
func (w *world) takeOver() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.epoch++
	for _, l := range w.lives {
		l.End(peer.ErrEpoch)
	}
}

// hosts notes what the Observer is told.
type hosts struct {
	mu       sync.Mutex
	notified []string
	dev      block.Device // the last one that was served
}

func (h *hosts) Serving(v catalog.Volume, dev block.Device) {
	h.mu.Lock()
	defer h.mu.Unlock()
	g := dev.Geometry()
	h.notified, h.dev = append(h.notified, fmt.Sprintf("serving %s %d %v", v.Name, g.Size, g.Volatile)), dev
}

func (h *hosts) NotServing(v ids.Volume, _ string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.notified = append(h.notified, fmt.Sprintf("standby v%d", v[0]))
}

func (h *hosts) Isolated(v ids.Volume) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.notified = append(h.notified, fmt.Sprintf("isolated v%d", v[0]))
}

func (h *hosts) Rejoined(v ids.Volume, committed uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.notified = append(h.notified, fmt.Sprintf("rejoined v%d at %d", v[0], committed))
}

// take returns what the Observer was told since the last call.
func (h *hosts) take() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	notified := h.notified
	h.notified = nil
	return notified
}

// do submits a request to the device that was served last, and waits for its end.
func (h *hosts) do(op block.Op, off int64, data []byte) error {
	h.mu.Lock()
	dev := h.dev
	h.mu.Unlock()
	done := make(chan struct{})
	r := &block.Request{Op: op, Off: off, Len: int64(len(data)), Data: data,
		Done: func(*block.Request) { close(done) }}
	dev.Submit(r)
	<-done
	return r.Err
}

// net is the way of the calls in one direction. It can lose a call or its answer, carry a call out again later, and
// delay it.
type net struct {
	mu     sync.Mutex // guards the fields below
	rng    *rand.Rand
	faults int // how many of 100 calls have each kind of fault
	cut    bool
	fail   error          // what each call returns at once, if it is not nil
	mute   bool           // calls are carried out, and their answers are lost
	late   sync.WaitGroup // calls that are carried out again
}

func newNet(seed uint64) *net { return &net{rng: rand.New(rand.NewPCG(seed, 1)), faults: 8} }

func (n *net) chance() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.rng.IntN(100) < n.faults
}

func (n *net) pause(most time.Duration) time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	return time.Duration(n.rng.Int64N(int64(most)))
}

// setCut fails the link, or restores it.
func (n *net) setCut(cut bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cut = cut
}

func (n *net) isCut() bool { n.mu.Lock(); defer n.mu.Unlock(); return n.cut }

// setFail makes all calls fail at once with an error, or none if it is nil.
func (n *net) setFail(err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.fail = err
}

func (n *net) failure() error { n.mu.Lock(); defer n.mu.Unlock(); return n.fail }

// setMute has all answers lost from now on, or none.
func (n *net) setMute(mute bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.mute = mute
}

func (n *net) isMute() bool { n.mu.Lock(); defer n.mu.Unlock(); return n.mute }

// call carries out one call like package cluster.
func call[In, Out any](ctx context.Context, n *net, in In, out *Out, handle func(In) (Out, error)) error {
	sent, err := json.Marshal(in)
	if err != nil {
		return err
	}
	carryOut := func() ([]byte, error) {
		var got In
		if err := json.Unmarshal(sent, &got); err != nil {
			return nil, err
		}
		a, err := handle(got)
		if err != nil {
			return nil, err
		}
		return json.Marshal(a)
	}
	if err := n.failure(); err != nil {
		return fmt.Errorf("calling: %w", err)
	}
	if n.isCut() || n.chance() {
		<-ctx.Done()
		return context.Cause(ctx)
	}
	if n.chance() {
		time.Sleep(n.pause(heartbeatInterval / 2))
	}
	if n.chance() {
		n.late.Go(func() {
			time.Sleep(n.pause(5 * time.Second))
			_, _ = carryOut() // nobody waits for the answer
		})
	}
	answer, err := carryOut()
	if err != nil {
		return err
	}
	if n.isMute() || n.chance() {
		<-ctx.Done()
		return context.Cause(ctx)
	}
	return json.Unmarshal(answer, out)
}
