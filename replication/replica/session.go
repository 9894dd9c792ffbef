package replica

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/diskqueue"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// Session is a session with the replicas of this node, under one epoch (the number of the leader's take-over). The
// leader has opened it, or a server: a node that serves volumes in the leader's place. It implements peer.Session.
type Session struct {
	node    *Store                  // the store whose replicas the session uses
	epoch   peer.Epoch              // the epoch under which the session was opened
	began   time.Time               // when the session was opened
	isEnded atomic.Bool             // the same as cause != nil; can be read without mu
	done    chan struct{}           // closed when the session has ended
	ctx     context.Context         // ends with the session, for commands that take long
	stop    context.CancelCauseFunc // ends ctx
	idle    chan struct{}           // closed when the session has ended and none of its commands is in progress

	generations *generationTable // the table of generations that was the current one when the session was opened
	server      ids.Node         // the server that has opened the session; zero if the leader has

	pools map[ids.Pool]poolState // how far each pool has recorded the epoch; guarded by Store.fence

	mu sync.Mutex // guards the fields below
	// former lists the earlier sessions of the same serving node that still had commands in progress when this session
	// began.
	former       []*Session
	cause        error                 // why the session has ended; nil if it has not
	running      map[ids.Pool]int      // how many commands are in progress in each pool
	count        int                   // how many commands are in progress in all
	admitted     map[ids.Pool]bool     // pools that no former leader can use any more: this session may use them
	report       peer.FenceReport      // what the node last told the leader about its pools
	incarnations map[ids.Volume]ids.ID // the incarnation of each replica for which the session's commands are meant
}

// poolState tracks whether a pool has durably recorded the session's epoch.
type poolState struct {
	before   []peer.EpochRange // the epochs that the pool had accepted before
	result   <-chan error      // gets the outcome of the recording under way; nil if there is none
	recorded bool              // the pool has recorded the epoch
	// reverted says that the pool had recorded the epoch and has lost it: its disk went back to an earlier state.
	reverted   bool
	loggedFull bool // the pool had no space to record an earlier epoch, and that was logged
}

// newSession makes a session. The caller holds Store.mu.
func newSession(n *Store, e peer.Epoch) *Session {
	ctx, stop := context.WithCancelCause(context.Background())
	return &Session{node: n, epoch: e, began: time.Now(), generations: n.generations, done: make(chan struct{}),
		ctx:  ctx,
		stop: stop, idle: make(chan struct{}), pools: map[ids.Pool]poolState{},
		running: map[ids.Pool]int{}, admitted: map[ids.Pool]bool{}, incarnations: map[ids.Volume]ids.ID{}}
}

// FenceReport implements peer.Session: it returns the latest report on the node's pools and replicas.
func (s *Session) FenceReport() peer.FenceReport {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.report
}

func (s *Session) setReport(f peer.FenceReport) {
	s.mu.Lock()
	s.report = f
	s.mu.Unlock()
}

// admit lets the session's commands use a pool, and records the incarnations of its replicas. If the session has
// reported a replica before, it keeps the incarnation from that first report: the leader relies on it, and may never
// see a later report. Superseded replicas are left out, because no command goes to them.
func (s *Session) admit(p *pool, replicas []peer.FencedReplica) {
	isSuperseded := func(r peer.FencedReplica) bool {
		found := p.find(r.Spec.Volume)
		return found != nil && !found.isCurrent()
	}
	replicas = slices.DeleteFunc(slices.Clone(replicas), isSuperseded)

	s.mu.Lock()
	defer s.mu.Unlock()

	s.admitted[p.id] = true
	for i := range replicas {
		if v := replicas[i].Spec.Volume; s.incarnations[v].IsZero() {
			s.incarnations[v] = replicas[i].Incarnation
		}
	}
}

// admits reports whether the session's commands may use a pool.
func (s *Session) admits(p ids.Pool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.admitted[p]
}

// matchesIncarnation reports whether a command is meant for `now`, the current incarnation of its replica. The result
// is false if the replica may have lost writes since the leader last heard of it. After a ReadIntents, commands are
// meant for the incarnation that the replica had then.
func (s *Session) matchesIncarnation(c *peer.Call, now ids.ID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c.Kind == peer.ReadIntents || s.incarnations[c.Volume].IsZero() {
		s.incarnations[c.Volume] = now
	}
	return s.incarnations[c.Volume] == now
}

// Done implements peer.Session: it returns a channel that is closed when the session has ended.
func (s *Session) Done() <-chan struct{} { return s.done }

// Err implements peer.Session: it returns why the session has ended, or nil while it is live.
func (s *Session) Err() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cause
}

// Close implements peer.Session: it ends the session with peer.ErrLost, and does not wait for commands in progress.
func (s *Session) Close() { s.end(peer.ErrLost) }

// end ends the session: no further command begins. Commands in progress are carried out to their end, and then answered
// with the error in the parameter cause.
func (s *Session) end(cause error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cause != nil {
		return
	}
	s.cause, s.former = cause, nil
	s.isEnded.Store(true)
	close(s.done)
	s.stop(cause)
	if s.count == 0 {
		close(s.idle)
	}
}

// inProgress returns the pools in which commands are in progress.
func (s *Session) inProgress() []ids.Pool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.running))
}

// isDrained reports whether the session has ended and none of its commands is in progress.
func (s *Session) isDrained() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cause != nil && s.count == 0
}

// Poll implements peer.Session. It tries again to make pools usable that were busy or absent.
func (s *Session) Poll(ctx context.Context) (peer.FenceReport, error) {
	if s.isServer() {
		return s.pollServer(ctx)
	}
	n := s.node
	select {
	case n.fence <- struct{}{}:
		defer func() { <-n.fence }()
	case <-ctx.Done():
		return peer.FenceReport{}, context.Cause(ctx)
	}
	if err := s.Err(); err != nil {
		return peer.FenceReport{}, err
	}
	if err := n.fencePools(ctx, s); err != nil {
		return peer.FenceReport{}, err
	}
	if err := s.Err(); err != nil {
		return peer.FenceReport{}, err
	}
	return s.FenceReport(), nil
}

// Submit implements peer.Session. It checks that the session may run the command, finds its pool and replica, and
// passes it to the fast path or to a worker. c.Done is called with the response, possibly before Submit returns.
func (s *Session) Submit(c *peer.Call) {
	c.Response = peer.Response{}
	if (c.Generation != 0 || c.Kind == peer.SetGeneration || s.isServer()) && !s.admitByGeneration(c) {
		return
	}
	if c.Kind == peer.ConfirmEpoch {
		// No disk has to be asked. A session ends before its node records a higher epoch. So if this one is still
		// live, now that the request has arrived, the node has accepted no higher epoch (invariants 8 and 11).
		if s.isEnded.Load() {
			c.Err = s.Err()
		}
		c.Done(c)
		return
	}
	if c.Kind.IsPoolMove() {
		s.submitMove(c)
		return
	}
	p, r, other := s.node.lookup(c)
	if p == nil {
		if err := s.Err(); err != nil {
			c.Err = err
		} else if c.Kind != peer.Delete { // a replica that does not exist need not be deleted
			c.Err = fmt.Errorf("volume %s: %w", c.Volume, peer.ErrNoReplica)
		}
		c.Done(c)
		return
	}
	s.mu.Lock()
	switch {
	case s.cause != nil:
		c.Err = s.cause
	case !s.admitted[p.id] && !s.allowServer(p.id):
		c.Err = fmt.Errorf("pool %s is not fenced: %w", p.path, peer.ErrNoReplica)
	case other: // a node has at most one replica of a volume
		c.Err = fmt.Errorf("another pool has a replica of volume %s: %w", c.Volume, peer.ErrInvalid)
		if !c.Kind.CreatesReplica() {
			c.Err = fmt.Errorf("two pools have a replica of volume %s: %w", c.Volume, peer.ErrNoReplica)
		}
	}
	if c.Err != nil {
		s.mu.Unlock()
		c.Done(c)
		return
	}
	s.running[p.id]++
	s.count++
	s.mu.Unlock()
	j := job{s: s, c: c, p: p, r: r, began: p.queue.CommandArrived(&c.Command)}
	j.takeTurn()
}

// dispatch passes a command that has its turn to whatever carries it out. It does not block.
func (j job) dispatch() {
	switch class := j.c.Class(); {
	case class == peer.ClassProvision:
		j.p.provisioner.run(j)
	case class != peer.ClassPrompt:
		j.startPaced(class)
	case j.tryFastPath():
	default:
		j.toWorker(j.loop())
	}
}

// toWorker passes a command to the pool's workers. A write that can be batched joins the replica's next batch.
// The parameter loop is the replica's I/O loop, and may be nil.
func (j job) toWorker(loop vfs.Loop) {
	if loop != nil {
		loop.YieldThread()
	}
	if j.r != nil && j.r.batchable(j.c, j.p) {
		j.r.batches.add(j)
	} else {
		j.p.work.run(j)
	}
}

// ReadFromCache answers a read that has Cacheable set, if all of its bytes are cached, and returns true when it has
// called Done. Otherwise it returns false, and has done nothing.
func (s *Session) ReadFromCache(c *peer.Call) bool {
	if c.Generation != 0 || s.isServer() {
		if s.generations.enter(c.Volume, c.Generation) != nil {
			return false // Submit will answer with the reason
		}
		defer s.generations.leave(c.Volume, c.Generation)
	}
	p, r, other := s.node.lookup(c)
	if p == nil || r == nil || other {
		return false
	}
	s.mu.Lock()
	if s.cause != nil || !s.admitted[p.id] && !s.allowServer(p.id) {
		s.mu.Unlock()
		return false
	}
	s.running[p.id]++
	s.count++
	s.mu.Unlock()
	hit := r.readFromCache(c, s)
	if err := s.commandEnded(p); hit {
		c.Response = peer.Response{Err: err}
		c.Done(c)
	}
	return hit
}

// commandEnded notes that a command has ended. It returns the reason why the session has ended, or nil if it has not.
func (s *Session) commandEnded(p *pool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running[p.id]--
	if s.running[p.id] == 0 {
		delete(s.running, p.id)
	}
	return s.commandEndedLocked()
}

// commandEndedLocked decrements the session's total of commands in progress, but not the count of any pool. It returns
// why the session has ended, or nil if it has not. The caller holds mu.
func (s *Session) commandEndedLocked() error {
	s.count--
	if s.count == 0 && s.cause != nil {
		close(s.idle)
	}
	return s.cause
}

// hold keeps the session from counting as drained until the method release is called: the caller counts as a running
// command that uses no pool. It returns false if the session has ended.
func (s *Session) hold() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cause != nil {
		return false
	}
	s.count++
	return true
}

// release undoes the method hold: the caller no longer counts as a running command. It returns the reason why the
// session has ended, or nil if it has not.
func (s *Session) release() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.commandEndedLocked()
}

// job is work for a worker: a single command (the field c), or the queued writes of a batchLane.
type job struct {
	s    *Session
	c    *peer.Call
	p    *pool
	r    *replica
	lane *batchLane // the job carries out the batches of this lane

	began time.Duration // when the command came, or got its turn, on the clock of the pool's queue
	// endTurn is set for a paced command that waits for a batch. It gives the turn back to the pool's queue.
	endTurn func()
	turn    diskqueue.Turn // among the volumes of its disk
	// overtaken is how many batches of its lane have begun while it waited there.
	overtaken int
}

// run carries out a job. If the session has ended meanwhile, the command is not executed, and is answered with an
// error.
func (j job) run() {
	if j.lane != nil {
		j.r.runBatches(j.p, j.lane)
		return
	}
	err := j.s.beginCommand(j.c)
	if err == nil {
		err = j.execute()
		j.s.finishCommand(j.c)
	}
	if err == nil {
		if j.r == nil || j.r.isCurrent() { // otherwise the commands are meant for its copy in another pool
			j.s.forgetIncarnation(j.c)
		}
		if j.c.Kind == peer.EndSnapshotCopy || j.c.Kind == peer.DetachSource {
			j.p.refreshSourceHolds()
		}
	}
	j.end(err)
}

// end answers the command of a job.
func (j job) end(err error) {
	s, c := j.s, j.c
	if j.endTurn != nil {
		j.endTurn()
	}
	j.p.queue.CommandEnded(&c.Command)
	c.Disk = j.endDiskTurn()
	if err == nil {
		j.countIO()
	}
	c.BehindReads = c.Kind.ChangesData() && j.p.queue.IsBusyReading()
	if cause := s.commandEnded(j.p); cause != nil {
		err = cause
	}
	c.Err = err
	logFailure(s.node.cfg.Log, j.p.path, c)
	c.Done(c)
}

// forgetIncarnation is called when this session has made or deleted a replica. It drops the incarnation that the
// session expects for the volume. Any replica that the volume has afterwards is a new one, so its new incarnation is no
// sign of lost writes.
func (s *Session) forgetIncarnation(c *peer.Call) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch c.Kind {
	case peer.Create, peer.Reset:
		delete(s.incarnations, c.Spec.Volume)
	case peer.Delete:
		delete(s.incarnations, c.Volume)
	}
}

func (j job) execute() error {
	switch j.c.Kind {
	case peer.Create:
		if err := checkSpec(j.c.Spec); err != nil {
			return err
		}
		return j.p.create(j.c.Spec)
	case peer.Delete:
		return j.p.remove(j.c.Volume)
	case peer.Reset:
		return j.p.reset(j.c.Spec)
	case peer.Grow:
		return j.p.grow(j.c.Spec)
	case peer.SetLineage:
		return j.p.setLineage(j.c.Volume, j.c.Spec.Lineage, j.c.Strict)
	case peer.DetachSource:
		return j.p.detachSource(j.c.Volume)
	}
	return j.r.execute(j.c, j.s)
}
