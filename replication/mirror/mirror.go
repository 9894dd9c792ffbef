package mirror

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// Sessions gives the mirrors their sessions with the nodes. All mirrors that a leader has open under one epoch share
// them: there is one session for each node.
type Sessions interface {
	// Session returns a live session with node, opened under the leader's epoch, in which the node has confirmed that
	// it refuses earlier leaders (the fence). If there is none, Session makes one attempt to open one; callers who ask
	// meanwhile wait for the same attempt. The error is a peer.ErrEpoch if the node has accepted a higher epoch, that
	// of a newer leader. The mirror never closes the session, because others use it, too.
	Session(ctx context.Context, node ids.Node) (peer.Session, error)
}

// Budget limits the combined bandwidth of all resyncs, scrubs and flattens of a node (package throttle).
type Budget interface {
	// ObserveGuestIO notes how long a client's I/O took, from Submit until just before Done is called. The mirror calls
	// it for every request, from many goroutines at once. It must not keep r.
	ObserveGuestIO(r *block.Request, took time.Duration)
	// Wait returns nil when n more bytes may be copied. If ctx ends before that, it returns the error of ctx.
	Wait(ctx context.Context, n int64) error
}

// Config is what Open needs to open a volume.
type Config struct {
	Params   Params
	Sessions Sessions
	Catalog  catalog.Proposer
	Log      *slog.Logger
	Budget   Budget // nil: copies are not limited
	// Notify is called with each Notice, one at a time. It must neither block nor call the Mirror. It may be nil.
	Notify func(Notice)
	// Resynced is called at the end of each resync, one call at a time. It must neither block nor call the Mirror. It
	// may be nil.
	Resynced func(node ids.Node, s ResyncStatus, err error)
	// PointStepDone is called at the end of each step of a snapshot point, one call at a time. It must neither block
	// nor call the Mirror. It may be nil.
	PointStepDone func(r PointReport)
	// Flattened is called at the end of each flatten, one call at a time. It must neither block nor call the Mirror. It
	// may be nil.
	Flattened func(s FlattenStatus, err error)
	// RequestSpace is called when writes wait for space in the pool of a node, one call at a time. It must neither
	// block nor call the Mirror. The mirror's user later answers with SpaceReclaimed. If RequestSpace is nil, such
	// writes fail instead of waiting.
	RequestSpace func(node ids.Node)
}

// Mirror is one open volume. It is a block.Device.
//
// The Core decides on effects, such as sending a command or answering a client. Effects are carried out without the
// lock, by one goroutine at a time: the first one that finds the field busy unset. Other goroutines only queue their
// effects. So the stack does not grow when a session or a client answers synchronously. After maxEffectsPerCaller
// effects, the goroutine leaves the rest to the mirror's own goroutine, so that a client's goroutine is not kept for
// long by the work of others.
type Mirror struct {
	cfg   Config
	log   *slog.Logger
	start time.Time
	geo   atomic.Pointer[block.Geometry] // never changed, only replaced

	answered func(*peer.Call)              // the Call.Done of every call; stored, so that it is allocated only once
	sessions atomic.Pointer[[]nodeSession] // the sessions in use; the slice is never changed, only replaced

	mu         sync.Mutex // guards the fields below; never held while anything outside this package is called
	core       *Core
	queue      []Effect      // effects that are to be carried out
	spareQueue []Effect      // an empty slice, to be used as the next queue
	busy       bool          // some goroutine is carrying out effects
	timerAt    time.Duration // when the timer fires, since start
	closing    bool          // Close was called
	idle       chan struct{} // closed when the mirror is closing and nothing is under way
	isIdle     bool          // idle was closed
	drained    chan struct{} // closed when a drain is complete
	err        error         // why the mirror has ended
	ended      chan struct{} // closed when it has ended
	hasEnded   bool          // ended was closed

	// The mirror's own goroutine (loop) waits on the fields timer, wake and quit. Closing the channel quit ends it.
	timer  *time.Timer
	wake   chan struct{} // there are effects for the mirror's own goroutine
	quit   chan struct{}
	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup
	once   sync.Once
}

// nodeSession is a node with the session that the mirror uses for it.
type nodeSession struct {
	node    ids.Node
	session peer.Session
}

// Open opens a volume. Requests may be submitted as soon as it returns. ctx limits only the time in which sessions are
// opened. A member without a session is treated like one whose session was lost.
func Open(ctx context.Context, cfg Config) (*Mirror, error) {
	cfg.Params.Tunables.Budgeted, cfg.Params.Tunables.WaitsForSpace = cfg.Budget != nil, cfg.RequestSpace != nil
	core, err := New(cfg.Params)
	if err != nil {
		return nil, err
	}
	m := &Mirror{
		cfg: cfg, core: core, start: time.Now(),
		log:  cfg.Log.With("volume", cfg.Params.Volume.ID.String(), "epoch", uint64(cfg.Params.Epoch)),
		idle: make(chan struct{}), drained: make(chan struct{}), ended: make(chan struct{}),
		wake: make(chan struct{}, 1), quit: make(chan struct{}),
		timer: time.NewTimer(time.Hour), timerAt: time.Hour,
	}
	m.answered = m.callDone
	geo := core.Geometry()
	m.geo.Store(&geo)
	m.sessions.Store(&[]nodeSession{})
	m.ctx, m.cancel = context.WithCancel(context.Background())
	m.wg.Go(m.loop)
	m.takeSession(ctx, cfg.Params.Self)
	for _, p := range cfg.Params.Members {
		if p.Node != cfg.Params.Self {
			m.takeSession(ctx, p.Node)
		}
	}
	m.mu.Lock()
	m.runEffects(false)
	return m, nil
}

// takeSession gets the session with a node. If there is none, the Core hears of it when its first call to the node
// ends with ErrLost.
func (m *Mirror) takeSession(ctx context.Context, node ids.Node) {
	s, err := m.cfg.Sessions.Session(ctx, node)
	if err != nil {
		m.log.Warn("no session with a member when the volume was opened", "node", node.String(), "error", err)
		return
	}
	m.mu.Lock()
	m.useSession(node, s)
	m.mu.Unlock()
}

// Geometry describes the device to its clients.
func (m *Mirror) Geometry() block.Geometry { return *m.geo.Load() }

// Resize says that the volume has grown; see Core.Resize. The parameter padding is only stored, for Geometry to report.
func (m *Mirror) Resize(size, padding int64) {
	m.withCore(func(c *Core) {
		c.Resize(size)
		if geo := m.Geometry(); size > geo.Size {
			geo.Size, geo.Padding = size, padding
			m.geo.Store(&geo)
		}
	})
}

// SetDurability changes when writes are acknowledged from now on, and what Geometry tells hosts. If the parameter
// memory is set, a write is acknowledged when every member has it in memory; otherwise it must be on every disk. If the
// parameter volatile is set, Geometry reports a volatile write cache. Hosts must learn of the cache before a write is
// acknowledged from memory. They may be told that the cache is gone only when the catalog no longer lists any member
// that may hold acknowledged, unflushed writes.
func (m *Mirror) SetDurability(memory, volatile bool) {
	m.withCore(func(c *Core) {
		c.SetMemory(memory)
		geo := m.Geometry()
		geo.Volatile = volatile
		m.geo.Store(&geo)
	})
}

// Submit begins a client's I/O request. r.Done is called when it has ended, possibly before Submit returns.
func (m *Mirror) Submit(r *block.Request) {
	m.mu.Lock()
	m.core.Tick(time.Since(m.start))
	m.core.Submit(r)
	m.runEffects(false)
}

// callDone passes a node's answer to the Core, and executes the resulting effects. Any goroutine may call it.
func (m *Mirror) callDone(c *peer.Call) {
	m.mu.Lock()
	m.core.Tick(time.Since(m.start))
	m.core.Answered(c)
	m.runEffects(false)
}

// withCore runs the function event on the Core with the mutex held, and executes the resulting effects. The I/O path
// (Submit and callDone) does the same inline.
func (m *Mirror) withCore(event func(*Core)) {
	m.mu.Lock()
	m.core.Tick(time.Since(m.start))
	event(m.core)
	m.runEffects(false)
}

// StartResync begins to bring a replica into the in-sync set; see Core.StartResync. It first gets a session with the
// replica's node. Config.Resynced is called at the end.
func (m *Mirror) StartResync(ctx context.Context, j Joiner) error {
	node := j.Node
	s, err := m.cfg.Sessions.Session(ctx, node)
	if err != nil {
		return err
	}
	m.mu.Lock()
	if m.closing {
		m.mu.Unlock()
		return ErrBusy
	}
	m.useSession(node, s)
	m.core.Tick(time.Since(m.start))
	err = m.core.StartResync(j)
	m.runEffects(false)
	return err
}

// StopResync stops the resync of a node; see Core.StopResync.
func (m *Mirror) StopResync(node ids.Node) { m.withCore(func(c *Core) { c.StopResync(node) }) }

// Retire asks for the removal of a member that works, because its replica is no longer wanted; see Core.Retire.
func (m *Mirror) Retire(node ids.Node, set []ids.Node) {
	m.withCore(func(c *Core) { c.Retire(node, set) })
}

// SpaceReclaimed is the answer to Config.RequestSpace: the parameter made says whether space was freed in the node's
// pool. See Core.SpaceReclaimed.
func (m *Mirror) SpaceReclaimed(node ids.Node, made bool) {
	m.withCore(func(c *Core) { c.SpaceReclaimed(node, made) })
}

// StepSnapshotPoint asks for the next step of a snapshot point; see Core.StepSnapshotPoint.
// Config.PointStepDone is called with its outcome.
func (m *Mirror) StepSnapshotPoint(o PointRequest) {
	m.withCore(func(c *Core) { c.StepSnapshotPoint(o) })
}

// StartScrub begins to read and compare everything that is allocated; see Core.StartScrub. A Notice with the code
// Scrubbed reports the end, and Status the progress.
func (m *Mirror) StartScrub(o ScrubRequest) (err error) {
	m.withCore(func(c *Core) { err = c.StartScrub(o) })
	return err
}

// StopScrub stops the scrub, if there is one.
func (m *Mirror) StopScrub() { m.withCore((*Core).StopScrub) }

// StartFlatten begins to make the members of a clone independent of its source; see Core.StartFlatten. Config.Flattened
// is called at the end.
func (m *Mirror) StartFlatten() (err error) {
	m.withCore(func(c *Core) { err = c.StartFlatten() })
	return err
}

// StopFlatten stops the flatten, if there is one.
func (m *Mirror) StopFlatten() { m.withCore((*Core).StopFlatten) }

// Drain prepares a hand-over to another leader. It returns nil when no request is under way and the write-intent bits
// of written regions are cleared; see Core.Drain. Otherwise it returns the error of ctx, or the reason why the mirror
// has ended. New requests wait, and end with block.ErrEnded at Close.
func (m *Mirror) Drain(ctx context.Context) error {
	m.withCore((*Core).Drain)
	select {
	case <-m.drained:
		return nil
	case <-m.ended:
		return m.Err()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Done returns a channel that is closed when the mirror has ended, either by Close or by itself, for example because a
// newer leader has taken over. From then on Err returns the cause.
func (m *Mirror) Done() <-chan struct{} { return m.ended }

// Err returns why the mirror has ended, or nil if it has not.
func (m *Mirror) Err() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.err
}

// Close ends the mirror with a cause. It returns when every request was answered and no goroutine of the mirror runs
// any more. So it waits for calls under way; if some of them hang, the owner of the sessions has to close the
// sessions. Close must not be called from the Done of a request, nor from Notify or Resynced.
func (m *Mirror) Close(cause error) {
	m.once.Do(func() {
		if cause == nil {
			cause = ErrClosed
		}
		m.cancel()
		m.mu.Lock()
		m.closing = true
		m.core.Tick(time.Since(m.start))
		m.core.Close(cause)
		m.end(cause)
		m.runEffects(false)
		<-m.idle
		close(m.quit)
		m.timer.Stop()
	})
	m.wg.Wait()
}

// end notes why the mirror has ended. The caller holds the lock.
func (m *Mirror) end(cause error) {
	if !m.hasEnded {
		m.hasEnded, m.err = true, cause
		close(m.ended)
	}
}

// Status describes the present state of the mirror.
func (m *Mirror) Status() Status {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.core.Status()
}

var _ block.Device = (*Mirror)(nil)
