// Package shares has the NFS shares of this node: it knows which are exported, and opens those that this node serves.
// The NFS server asks it (nfs.Exports).
package shares

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs"
	"github.com/pmsapp/pmsapp/nfs/share"
)

// ErrNotServed is returned for a share that exists, but that this node does not serve. The client has to find the node
// that does.
var ErrNotServed = errors.New("shares: this node does not serve the share")

// Config is what Shares needs.
type Config struct {
	// Catalog returns access to the catalog for one share, under one epoch.
	Catalog func(v ids.Volume, epoch uint64) share.Catalog
	// Exports returns all exports in the newest state of the catalog, and Export returns one, or nil if there is none.
	// They return the same pointers as long as an export has not changed, and nobody modifies what they point to.
	// Certain reports whether this list of exports is known to be complete: this node leads, and a quorum has confirmed
	// its leadership after Certain was called (invariant 11).
	Exports   func() []*nfs.Export
	Export    func(ids.Volume) *nfs.Export
	Certain   func(context.Context) bool
	Hold      func() time.Duration // returns hold_timeout
	Now       func() time.Time     // returns the time for files' time stamps
	TotalMeta func() int64         // returns how much of the catalog the files of all shares take (share.Config)
	// Writable and GuestRequests are passed on in share.Config.
	Writable      func(ids.Volume) int64
	GuestRequests func() int64
	// Quota returns the limit of a user in a share (catalog.State.QuotaOf). It may be nil.
	Quota func(v ids.Volume, uid uint32) int64
	// HasEligibleReplica reports whether an absent replica of a share may be readmitted. It may be nil.
	HasEligibleReplica func(ids.Volume) bool
	// Snapshots returns the snapshots of a share in the newest state of the catalog. If it is nil, shares have no
	// directory .snapshots.
	Snapshots func(ids.Volume) []catalog.Snapshot
	// UnreliableTimes tells whether a live file may differ in content from its version in a snapshot, although both
	// have the same mtime and ctime (catalog.State.WasForcedSince). A nil function counts as false.
	UnreliableTimes func(catalog.Snapshot) bool
	// OpenSnapshot returns a device that reads a snapshot, as long as this node serves its volume.
	OpenSnapshot func(catalog.Snapshot) (SnapshotBytes, error)
	Log          *slog.Logger
}

// Shares has the shares of this node. Its methods are safe for concurrent use. Only ByShare and Close may block.
type Shares struct {
	cfg           Config
	work          sync.WaitGroup
	openSnapshots snapshotCache // the snapshots that were opened

	mu sync.Mutex // guards the fields below
	// The shares that this node serves.
	serving map[ids.Volume]*servedShare
	// The newest snapshot attempt of each share, whether it is in progress or has ended.
	pendingSnapshots map[ids.Volume]pendingSnapshot
	// The export rules that temporarily override the catalog's, while a change of the rules is being committed
	// (Restrict).
	closing map[ids.Volume][]nfs.Rule
	// The shares that StopServing has begun to close, which may still use their devices.
	ending  map[ids.Volume]*servedShare
	leading bool          // this node leads, so a share that is not served may be served soon
	changed chan struct{} // closed and replaced whenever one of the fields above changes
}

// servedShare is a share that this node opens, has open, or is closing.
type servedShare struct {
	ctx    context.Context // ends when the share is to be closed
	cancel context.CancelCauseFunc
	epoch  uint64        // under which it is served
	share  *share.Share  // nil while the share is not open
	from   *nfs.Export   // the catalog's export, from which the field export was copied
	export *nfs.Export   // a copy of `from`, with the Share field set
	gone   chan struct{} // closed when the share can no longer use its device
	// whileClosed takes a function that runs between closing the share and opening it again.
	whileClosed chan func()
}

// New returns the Shares of a node that serves none yet.
func New(cfg Config) *Shares {
	return &Shares{cfg: cfg, serving: map[ids.Volume]*servedShare{}, pendingSnapshots: map[ids.Volume]pendingSnapshot{},
		closing: map[ids.Volume][]nfs.Rule{}, ending: map[ids.Volume]*servedShare{},
		changed: make(chan struct{})}
}

// notifyChange wakes everyone who waits for a change. The caller holds mu.
func (s *Shares) notifyChange() {
	close(s.changed)
	s.changed = make(chan struct{})
}

// Lead records whether this node leads. While it does, NFS calls to a share that is not served yet are held.
func (s *Shares) Lead(is bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.leading = is
	s.notifyChange()
}

// Serve opens a share on dev, under the epoch by which this node serves it. If the share was served before, it is
// closed first.
func (s *Shares) Serve(v ids.Volume, epoch uint64, dev block.Device) {
	ctx, cancel := context.WithCancelCause(context.Background())
	x := &servedShare{ctx: ctx, cancel: cancel, epoch: epoch, gone: make(chan struct{}), whileClosed: make(chan func())}
	s.mu.Lock()
	defer s.mu.Unlock()
	before := s.serving[v]
	if before != nil {
		before.cancel(ErrNotServed)
	}
	s.serving[v] = x
	s.work.Go(func() { // Clients' reads of snapshots end at once, and not only when the share has ended.
		<-ctx.Done()
		s.openSnapshots.closeShare(x)
	})
	s.work.Go(func() {
		defer close(x.gone)
		if before != nil {
			<-before.gone
		}
		s.keepOpen(ctx, x, v, epoch, dev)
	})
}

// reopenDelay is the pause before a share is opened again that has ended, or could not be opened.
const reopenDelay = 200 * time.Millisecond

// firstZeroingDelay is how long a share that has just opened zeroes nothing. A node that has handed the leadership over
// in order to stop leaves the in-sync set in that time, and stays eligible only if no write waits for it.
const firstZeroingDelay = 3 * time.Second

// zeroingDeferral returns share.Config.DefersZeroing for a share that opens now. A new leader zeroes the space that the
// former one had reserved, and that alone must not make an idle share depend on this node (invariant 44).
func (s *Shares) zeroingDeferral(v ids.Volume) func() bool {
	if s.cfg.HasEligibleReplica == nil {
		return nil
	}

	opened := time.Now()

	return func() bool { return time.Since(opened) < firstZeroingDelay || s.cfg.HasEligibleReplica(v) }
}

func (s *Shares) snapshotCount(v ids.Volume) int {
	if s.cfg.Snapshots == nil {
		return 0
	}

	return len(s.cfg.Snapshots(v))
}

func (s *Shares) quotasIn(v ids.Volume) func(uid uint32) int64 {
	if s.cfg.Quota == nil {
		return nil
	}

	return func(uid uint32) int64 { return s.cfg.Quota(v, uid) }
}

// keepOpen opens a share, and reopens it whenever it ends, until ctx ends. A share ends by itself if it cannot learn
// whether one of its catalog commands was committed.
func (s *Shares) keepOpen(ctx context.Context, x *servedShare, v ids.Volume, epoch uint64, dev block.Device) {
	for ctx.Err() == nil {
		sh, err := share.Open(ctx, share.Config{ID: v, Device: dev, Catalog: s.cfg.Catalog(v, epoch), Now: s.cfg.Now,
			TotalMeta: s.cfg.TotalMeta, MayExpireReplies: func() bool { return s.cfg.Export(v) != nil },
			Writable: s.cfg.Writable, DefersZeroing: s.zeroingDeferral(v), GuestRequests: s.cfg.GuestRequests,
			SnapshotCount: func() int { return s.snapshotCount(v) }, Quota: s.quotasIn(v), Log: s.cfg.Log})
		if err == nil {
			s.set(x, sh)
			whileClosed := func() {}
			select {
			case <-ctx.Done():
			case <-sh.Done():
			case whileClosed = <-x.whileClosed:
			}
			s.set(x, nil)
			sh.Close(fmt.Errorf("%w: %w", block.ErrEnded, ErrNotServed))
			whileClosed()
		} else if ctx.Err() == nil {
			s.cfg.Log.Warn("a share could not be opened yet", "volume", v.String(), "epoch", epoch, "err", err)
		}
		await.Sleep(ctx, reopenDelay)
	}
}

// set sets or clears the open share of x.
func (s *Shares) set(x *servedShare, sh *share.Share) {
	s.mu.Lock()
	defer s.mu.Unlock()
	x.share, x.from, x.export = sh, nil, nil
	s.notifyChange()
}

// StopServing closes a share that this node does not serve any more, and ends its pending snapshot. Calls in flight get
// no answer.
func (s *Shares) StopServing(v ids.Volume) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if x := s.serving[v]; x != nil {
		x.cancel(ErrNotServed)
		x.share, s.ending[v] = nil, x
		delete(s.serving, v)
		s.work.Go(func() { s.forgetWhenGone(v, x) })
		s.notifyChange()
	}
	if c, ok := s.pendingSnapshots[v]; ok {
		s.work.Go(c.end)
		delete(s.pendingSnapshots, v)
	}
}

func (s *Shares) forgetWhenGone(v ids.Volume, x *servedShare) {
	<-x.gone
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ending[v] == x {
		delete(s.ending, v)
	}
}

// Uses reports whether a share is open or is being opened or closed on this node, and so may write to its volume.
func (s *Shares) Uses(v ids.Volume) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.serving[v] != nil || s.ending[v] != nil
}

// Close closes all shares, and waits until they are closed. It must be called while their block devices still complete
// I/O.
func (s *Shares) Close() {
	s.mu.Lock()
	for v, x := range s.serving {
		x.cancel(ErrNotServed)
		delete(s.serving, v)
	}
	s.leading = false
	s.notifyChange()
	s.mu.Unlock()
	s.work.Wait()
}

// Open reports whether a share is open on this node.
func (s *Shares) Open(v ids.Volume) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	x := s.serving[v]
	return x != nil && x.share != nil
}

// Served returns a share that is open on this node, or nil. The share may end at any time; its methods report that.
func (s *Shares) Served(v ids.Volume) *share.Share {
	s.mu.Lock()
	defer s.mu.Unlock()
	if x := s.serving[v]; x != nil {
		return x.share
	}
	return nil
}

// Restrict temporarily replaces the export rules of a share, until undo is called. It is called before new rules are
// committed to the catalog, so that all access that they forbid has ended by then. If rules is empty, clients get no
// access error, because the commit may still fail. Instead their NFS calls, held ones included, end as on a node that
// does not serve the share.
func (s *Shares) Restrict(v ids.Volume, rules []nfs.Rule) (undo func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closing[v] = rules
	s.notifyChange()
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.closing, v)
	}
}

// All returns all exports, sorted by path, with the rules that apply now. It implements nfs.Exports.
func (s *Shares) All() []*nfs.Export {
	all := slices.Clone(s.cfg.Exports())
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, e := range all {
		all[i] = s.withShare(e)
	}
	slices.SortFunc(all, func(a, b *nfs.Export) int { return cmp.Compare(a.Path, b.Path) })
	return all
}

// withShare returns an export of the catalog with its share, if that is open, and with the rules that apply now. The
// caller holds mu. The result is cached, because withShare runs for each NFS call.
func (s *Shares) withShare(e *nfs.Export) *nfs.Export {
	x := s.serving[e.ID]
	rules, restricted := s.closing[e.ID]
	open := x != nil && x.share != nil
	switch {
	case !open && !restricted:
		return e
	case open && !restricted && x.from == e:
		return x.export
	}
	with := *e
	if restricted {
		with.Rules = rules
	}
	if open {
		with.Share = x.share
		if s.cfg.Snapshots != nil {
			with.Snapshots = shareSnapshots{s, e.ID, x.share}
		}
	}
	if open && !restricted {
		x.from, x.export = e, &with
	}
	return &with
}

// lookUpExport returns an export, with its share if that is open. It returns nil if there is no such export. The result
// `closes` is true if the export is about to be removed. The channel `changed` is closed when the results may be out of
// date.
func (s *Shares) lookUpExport(v ids.Volume) (e *nfs.Export, leading, closes bool, changed <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e = s.cfg.Export(v); e != nil {
		e = s.withShare(e)
	}
	rules, restricted := s.closing[v]
	return e, s.leading, restricted && len(rules) == 0, s.changed
}

// ByShare returns the export of a share that is open on this node. On the leader it waits up to hold_timeout for the
// share to open, and then returns block.ErrHeld. It returns nfs3.ErrStale only if it is certain that the export does
// not exist. It implements nfs.Exports.
func (s *Shares) ByShare(ctx context.Context, v ids.Volume) (*nfs.Export, error) {
	var held <-chan time.Time
	for {
		e, leading, closes, changed := s.lookUpExport(v)
		switch {
		case e == nil && s.cfg.Certain(ctx):
			if s.cfg.Export(v) == nil {
				return nil, nfs3.ErrStale
			}
			continue
		case e == nil, closes, e.Share == nil && !leading:
			return nil, ErrNotServed
		case e.Share != nil:
			return e, nil
		}
		if held == nil {
			held = time.After(s.cfg.Hold())
		}
		select {
		case <-changed:
		case <-held:
			return nil, block.ErrHeld
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}
