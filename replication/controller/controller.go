package controller

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/whatif/rehearsal"
	"github.com/pmsapp/pmsapp/replication/mirror"
)

// Controller is the shell around Core: it tells Core what happens, and carries out what Core decides. All methods are
// safe for concurrent use. Controller owns the sessions with the nodes, the mirrors, and every goroutine that it
// starts; Close ends them.
//
// The lock mu guards Core and the maps of sessions and mirrors. Effects begin while it is held, so they must not
// wait. An effect that takes time starts a goroutine, and the end of this goroutine is the next event. Mirrors,
// sessions and the observer are never called while the lock is held.
type Controller struct {
	cfg              Config
	d                Deps
	log              *slog.Logger
	start            time.Time // the moment from which Core's time is counted
	ctx              context.Context
	cancel           context.CancelCauseFunc
	wg               sync.WaitGroup // all goroutines
	timer            *time.Timer    // fires when the next Tick is due
	notifications    observerQueue  // events that the observer is still to be told
	openTimeoutNanos atomic.Int64   // the present value of Config.OpenTimeout, in nanoseconds

	mirrorProposer mirrorProposer // the catalog, for all mirrors

	rollbacks        rollbackSet      // volumes that are being rolled back to a snapshot
	preflights       preflightSet     // checks of rollbacks that have not begun
	snapshotScrubs   snapshotScrubs   // what scrubs have found in snapshots
	findings         findingQueue     // what was found out about corrupt data
	transferProgress transferProgress // snapshots that are being sent

	mu       sync.Mutex // guards what follows
	core     *Core
	closed   bool
	sessions map[ids.Node]*nodeSession    // sessions that are open, or are being opened
	mirrors  map[ids.Volume]*mirrorHandle // mirrors that are open, or are being opened
	waiting  map[uint64]chan Reply        // by the number of a request: the channel for its Reply
	request  uint64                       // the number of the last request
	laggedAt map[ids.Pool]time.Time       // when a mirror has last reported that hosts wait for the disk of a pool
}

// New starts a Controller that does not lead. Close ends it.
func New(cfg Config, d Deps) (*Controller, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if d.Self.IsZero() || d.Catalog == nil || d.Dialer == nil || d.Cluster == nil || d.Observer == nil || d.Log == nil {
		return nil, fmt.Errorf("%w: a dependency is missing", ErrConfig)
	}
	if d.OpenMirror == nil {
		d.OpenMirror = func(ctx context.Context, c mirror.Config) (Mirror, error) { return mirror.Open(ctx, c) }
	}
	if d.OpenAt == nil {
		d.OpenAt = func(context.Context, mirror.Config) (Mirror, error) { return nil, ErrNotServed }
	}
	r := &Controller{
		cfg: cfg, d: d, log: d.Log, start: time.Now(), timer: time.NewTimer(time.Hour),
		core: NewCore(cfg, d.Self), sessions: make(map[ids.Node]*nodeSession),
		mirrors:  make(map[ids.Volume]*mirrorHandle),
		laggedAt: make(map[ids.Pool]time.Time),
		waiting:  make(map[uint64]chan Reply), notifications: observerQueue{wake: make(chan struct{}, 1)},
	}
	r.d.Catalog = &returnProposer{Proposer: d.Catalog, returnsBeside: r.returnsBeside}
	r.mirrorProposer = newMirrorProposer(r.d.Catalog)
	r.core.measuresSnapshots = d.MeasureSnapshots != nil
	r.openTimeoutNanos.Store(int64(cfg.OpenTimeout))
	r.ctx, r.cancel = context.WithCancelCause(context.Background())
	r.wg.Go(r.tick)
	r.wg.Go(r.keepCursors)
	r.wg.Go(r.keepProgress)
	r.wg.Go(r.keepPruned)
	r.wg.Go(func() { r.notifications.run(r.ctx) })
	return r, nil
}

// tick gives Core a Tick whenever one is due.
func (r *Controller) tick() {
	for {
		select {
		case <-r.timer.C:
			r.step(Tick{})
		case <-r.ctx.Done():
			r.timer.Stop()
			return
		}
	}
}

// step gives an event to Core, and begins the effects that Core returns.
func (r *Controller) step(ev Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stepLocked(ev)
}

// stepLocked gives an event to Core, and begins the effects that Core returns. The caller holds r.mu.
func (r *Controller) stepLocked(ev Event) {
	if r.closed {
		return
	}
	for _, e := range r.core.Step(time.Since(r.start), ev) {
		e.carryOut(r)
	}
	if at, ok := r.core.Next(); ok {
		r.timer.Reset(max(at-time.Since(r.start), 0))
	}
}

// Lead says that this node has become Raft's leader and that a Raft barrier has completed: the catalog's View contains
// everything that was committed before.
func (r *Controller) Lead() { r.lead(false) }

func (r *Controller) lead(isFirst bool) {
	r.step(Leading{View: r.d.Catalog.View(), IsFirst: isFirst})
	r.ViewChanged() // a call during that step may have been ignored
}

// Follow says that this node is not Raft's leader any more. It returns at once. Observer.NotServing is called later for
// each volume that was served.
func (r *Controller) Follow() { r.step(Following{}) }

// ViewChanged says that the catalog has a newer View. A follower ignores that, because a view takes time for each
// volume, and a follower needs one only when it is asked for its status.
func (r *Controller) ViewChanged() {
	if r.isLeading() {
		r.step(ViewChanged{View: r.d.Catalog.View()})
	}
}

// updateFollowerView gives Core the newest view if this node does not lead.
func (r *Controller) updateFollowerView() {
	if !r.isLeading() {
		r.step(ViewChanged{View: r.d.Catalog.View()})
	}
}

func (r *Controller) isLeading() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.core.leading
}

// Suspect says that gossip suspects a node to be dead; Alive says that gossip sees it again.
func (r *Controller) Suspect(n ids.Node) { r.step(Suspected{Node: n}) }
func (r *Controller) Alive(n ids.Node)   { r.step(Alive{Node: n}) }

// CreateVolume makes the replicas of a volume, and then adds the volume to the catalog (invariant 15). Controller
// sets Request. After an error that is not a refusal, the call may be repeated with the same ids, here or at a new
// leader.
func (r *Controller) CreateVolume(ctx context.Context, req CreateVolume) (catalog.Volume, error) {
	reply, err := r.submitRequest(ctx, func(id uint64) Event { req.Request = id; return req })
	if err != nil {
		return catalog.Volume{}, err
	}
	return reply.Volume, nil
}

// DeleteVolume waits until a volume has finished its I/O, and then deletes it from the catalog. If Keep is not zero,
// the volume goes to the trash; otherwise its replicas are deleted, too (invariant 17). Controller sets Request and
// Now.
func (r *Controller) DeleteVolume(ctx context.Context, req DeleteVolume) error {
	_, err := r.submitRequest(ctx, func(id uint64) Event {
		req.Request, req.Now = id, time.Now()
		return req
	})
	return err
}

// HandOver waits until all volumes have finished their I/O, and then transfers the leadership to the node in the
// parameter to. If that parameter is zero, the best successor is chosen. It returns nil when this node does not lead
// any more.
func (r *Controller) HandOver(ctx context.Context, to ids.Node) error {
	_, err := r.submitRequest(ctx, func(id uint64) Event { return HandOver{Request: id, To: to} })
	return err
}

// RestartResync starts a failed resync again at once, without waiting for the pause after the failure.
func (r *Controller) RestartResync(ctx context.Context, v ids.Volume, n ids.Node) error {
	_, err := r.submitRequest(ctx, func(id uint64) Event { return RestartResync{Request: id, Volume: v, Node: n} })
	return err
}

// ForceVolume resumes a volume from one chosen replica, although other replicas may have newer writes. Controller sets
// Request.
func (r *Controller) ForceVolume(ctx context.Context, req ForceVolume) error {
	_, err := r.submitRequest(ctx, func(id uint64) Event { req.Request = id; return req })
	return err
}

// ForceCandidates describes the replicas that ForceVolume could choose for a volume. The error says why it cannot be
// forced now.
func (r *Controller) ForceCandidates(v ids.Volume) ([]ForceCandidate, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stepLocked(Tick{}) // so that Core knows the time
	return r.core.ForceCandidates(v)
}

// AddReplica adds a replica to a volume. Controller sets Request.
func (r *Controller) AddReplica(ctx context.Context, req AddReplica) error {
	_, err := r.submitRequest(ctx, func(id uint64) Event { req.Request = id; return req })
	return err
}

// Tune changes Config.ReplaceAfter at once, and Config.SnapshotHold for snapshots that begin from now on.
func (r *Controller) Tune(replaceAfter, snapshotHold time.Duration) {
	r.step(Tuned{ReplaceAfter: replaceAfter, SnapshotHold: snapshotHold})
}

// SetOpenTimeout changes Config.OpenTimeout for attempts that begin from now on.
func (r *Controller) SetOpenTimeout(d time.Duration) { r.openTimeoutNanos.Store(int64(d)) }

func (r *Controller) openTimeout() time.Duration { return time.Duration(r.openTimeoutNanos.Load()) }

// ResizeVolume makes a volume larger. Controller sets Request.
func (r *Controller) ResizeVolume(ctx context.Context, req ResizeVolume) error {
	_, err := r.submitRequest(ctx, func(id uint64) Event { req.Request = id; return req })
	return err
}

// RemoveReplica removes a replica from a volume. Controller sets Request.
func (r *Controller) RemoveReplica(ctx context.Context, req RemoveReplica) error {
	_, err := r.submitRequest(ctx, func(id uint64) Event { req.Request = id; return req })
	return err
}

// Snapshot makes snapshots of volumes that are served here, all at the same instant, and returns them. Controller
// sets Request and Now. After an error that is not a refusal, the call may be repeated with the same Template.Group,
// here or at a new leader.
func (r *Controller) Snapshot(ctx context.Context, req Snapshot) ([]catalog.Snapshot, error) {
	reply, err := r.submitRequest(ctx, func(id uint64) Event {
		req.Request, req.Now = id, cmp.Or(req.Now, time.Now()).UTC()
		return req
	})
	return reply.Snapshots, err
}

// PoolAlmostFull says that a pool is almost full. Space is freed in it, if there are snapshots that may be deleted for
// that.
func (r *Controller) PoolAlmostFull(p catalog.Place) {
	r.step(SpaceNeeded{Node: p.Node, Pool: p.Pool, Now: time.Now()})
}

// DropSnapshot deletes a snapshot. Controller sets Request. If the call is repeated, it succeeds.
func (r *Controller) DropSnapshot(ctx context.Context, req DropSnapshot) error {
	_, err := r.submitRequest(ctx, func(id uint64) Event { req.Request = id; return req })
	return err
}

// Snapshots returns the snapshots of a volume, the oldest first, and which replicas have each.
func (r *Controller) Snapshots(v ids.Volume) []SnapshotStatus {
	r.updateFollowerView()
	r.mu.Lock()
	defer r.mu.Unlock()
	list := r.core.Snapshots(v)
	for i := range list {
		for k := range list[i].Pending {
			if x := &list[i].Pending[k]; x.now {
				x.Left = r.transferProgress.bytesLeft(v)
			}
		}
	}
	return list
}

// submitRequest gives Core the request of an admin, and waits for the Reply. If ctx is canceled first, the call
// returns, but Core still carries out the request. Core validates the request by the newest View, even if ViewChanged
// has not been called yet.
func (r *Controller) submitRequest(ctx context.Context, event func(id uint64) Event) (Reply, error) {
	done := make(chan Reply, 1)
	r.ViewChanged()
	if rehearsal.IsOn(ctx) {
		return Reply{}, r.rehearse(ctx, event(0))
	}

	r.mu.Lock()
	if r.closed {
		r.mu.Unlock()
		return Reply{}, ErrClosed
	}
	r.request++
	id := r.request
	r.waiting[id] = done
	r.stepLocked(event(id))
	r.mu.Unlock()
	select {
	case reply := <-done:
		return reply, reply.Err
	case <-ctx.Done():
		r.mu.Lock()
		delete(r.waiting, id)
		r.mu.Unlock()
		return Reply{}, context.Cause(ctx)
	}
}

// Close ends all mirrors, sessions and goroutines, and returns when none of them runs any more. I/O that a mirror
// holds then ends with block.ErrEnded.
func (r *Controller) Close(cause error) {
	r.mu.Lock()
	if !r.closed {
		r.stepLocked(Following{})
		r.closed = true
		r.log.Info("the controller ends", "cause", cause)
	}
	r.mu.Unlock()
	if cause == nil {
		cause = ErrClosed
	}
	r.cancel(cause)
	r.wg.Wait()
}
