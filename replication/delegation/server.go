package delegation

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// Observer is told which volumes this node serves in the leader's place. Its methods are called one at a time, in
// order, and must not block.
type Observer interface {
	// Serving says that dev answers the I/O of v from now on. It is called again when the size or the durability of v
	// has changed.
	Serving(v catalog.Volume, dev block.Device)
	// Isolated says that hosts must be sent elsewhere, because this node is cut off: it reaches no leader, and cannot
	// reach the nodes of all members of v either. Another node may serve v by now. The mirror stays open.
	Isolated(v ids.Volume)
	// Rejoined says that hosts may use v again, as soon as this node's copy of the catalog has reached the Raft index
	// in the parameter committed.
	Rejoined(v ids.Volume, committed uint64)
	// NotServing says that this node has stopped serving v, and why; see controller.Observer.
	NotServing(v ids.Volume, cause string)
}

// ServerConfig is what a Server needs.
type ServerConfig struct {
	Self   ids.Node
	Dialer peer.ServerDialer
	// Call sends reports to the Opener of a leader, and decodes the reply into out.
	Call     func(ctx context.Context, leader ids.Node, n ReportBatch, out *ReportAck) error
	Observer Observer
	// Open opens a mirror; nil means mirror.Open.
	Open func(ctx context.Context, c mirror.Config) (*mirror.Mirror, error)
	// Election returns how long it may take from the death of a leader until the next one is elected. It may be nil.
	Election func() time.Duration
	Budget   mirror.Budget
	Log      *slog.Logger
}

// Server runs mirrors of volumes on a node that does not lead. It is the shell of a ServerCore. Its methods are safe
// for concurrent use.
type Server struct {
	cfg ServerConfig

	observing sync.Mutex     // held while the Observer is called
	work      sync.WaitGroup // all goroutines of the Server
	finished  chan struct{}  // closed by finish, when the core has finished
	finish    func()

	// mu guards the fields below, and some fields of each service (see there). It is never held during a call out of
	// this package: such calls are made by separate goroutines.
	mu       sync.Mutex
	core     *ServerCore
	clock    clock
	services map[*Served]*service // from BeginService until they are closed
	sessions map[peer.Epoch]*sessionPool
}

// NewServer returns a Server without mirrors. Close ends it.
func NewServer(cfg ServerConfig) *Server {
	if cfg.Open == nil {
		cfg.Open = mirror.Open
	}
	if cfg.Election == nil {
		cfg.Election = func() time.Duration { return 0 }
	}
	s := &Server{cfg: cfg, finished: make(chan struct{}), core: NewServerCore(cfg.Self, ids.New()),
		services: map[*Served]*service{}, sessions: map[peer.Epoch]*sessionPool{}}
	s.finish = sync.OnceFunc(func() { close(s.finished) })
	s.clock = newClock(func() { s.step(func(*ServerCore) {}) })
	return s
}

// step runs the function event on the state machine (the core) with mu held. It then executes the actions that the core
// has decided on, and sets the timer to the core's next deadline.
func (s *Server) step(event func(*ServerCore)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.core.Tick(s.clock.now())
	event(s.core)
	for _, e := range s.core.Effects() {
		e.carryOutAt(s)
	}
	s.clock.set(s.core.Next())
	if s.core.IsFinished() {
		s.finish()
	}
}

func (e SendReports) carryOutAt(s *Server) {
	s.work.Go(func() {
		ctx, cancel := context.WithTimeout(context.Background(), CallLimit)
		defer cancel()
		var reply ReportAck
		err := s.cfg.Call(ctx, e.To, e.Batch, &reply)
		election := s.cfg.Election()
		s.step(func(c *ServerCore) {
			c.SetElection(election)
			c.Replied(e, reply, err)
		})
	})
}

// Handle receives a batch of tasks from the leader, and adds the status of the mirrors to its answer if the batch asks
// for that. It returns as soon as the tasks are queued. Their outcomes are reported later.
func (s *Server) Handle(_ context.Context, from ids.Node, o TaskBatch) (a TaskAck, _ error) {
	s.step(func(c *ServerCore) { a = c.HandleTasks(from, o) })
	if o.Status && !a.Unknown {
		for v, m := range s.openMirrors() {
			if v.r.channel == o.Channel {
				a.Status = append(a.Status, Status{v.Service, m.Status()})
			}
		}
	}
	return a, nil
}

// openMirrors returns the mirrors that are open. Each volume has at most one.
func (s *Server) openMirrors() map[*Served]*mirror.Mirror {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := map[*Served]*mirror.Mirror{}
	for v, x := range s.services {
		if x.m != nil {
			out[v] = x.m
		}
	}
	return out
}

// Mirrors returns the mirrors that are open.
func (s *Server) Mirrors() map[ids.Volume]*mirror.Mirror {
	out := map[ids.Volume]*mirror.Mirror{}
	for v, m := range s.openMirrors() {
		out[v.Service.Volume] = m
	}
	return out
}

// Propose asks the leader to commit a catalog command about a volume that this node serves, and waits for the outcome.
// The errors are those of catalog.Proposer.Propose, and the result has the command's Raft index. This node's copy of
// the catalog may not have applied the command yet.
func (s *Server) Propose(ctx context.Context, v ids.Volume, b catalog.Body) (catalog.Result, error) {
	s.mu.Lock()
	x := s.services[s.core.services[v]]
	s.mu.Unlock()
	if x == nil {
		return catalog.Result{}, fmt.Errorf("%w: %w", catalog.ErrRejected, catalog.ErrNotServed)
	}
	return x.Propose(ctx, b)
}

// EndEpochsBefore is called when the catalog shows that a leader has taken over under the epoch e. All mirrors of lower
// epochs end.
func (s *Server) EndEpochsBefore(e peer.Epoch) { s.step(func(c *ServerCore) { c.EndEpochsBefore(e) }) }

// Close ends all mirrors and sessions, and returns when no goroutine of the Server runs any more.
func (s *Server) Close(cause error) {
	s.step(func(c *ServerCore) { c.Close(cause) })
	<-s.finished
	s.work.Wait()
}

// sessionsOf returns the pool of sessions with the storage nodes that all mirrors of an epoch share, and takes a
// reference to it. Each call must be matched by a call of releaseSessions.
func (s *Server) sessionsOf(e peer.Epoch) *sessionPool {
	s.mu.Lock()
	defer s.mu.Unlock()
	x := s.sessions[e]
	if x == nil {
		x = newSessions(s.cfg.Dialer, e)
		s.sessions[e] = x
	}
	x.users++
	return x
}

// releaseSessions closes the sessions when no service uses them any more.
func (s *Server) releaseSessions(x *sessionPool) {
	s.mu.Lock()
	x.users--
	isLast := x.users == 0
	if isLast {
		delete(s.sessions, x.epoch)
	}
	s.mu.Unlock()
	if isLast {
		x.close()
	}
}
