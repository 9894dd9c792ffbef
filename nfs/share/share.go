package share

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs"
)

// ErrClosed is the cause of a share's end after Close. It wraps block.ErrEnded.
var ErrClosed = fmt.Errorf("share: it is no longer served here: %w", block.ErrEnded)

// Catalog gives one share access to the catalog. It is valid for one epoch: as long as no other leader has taken over.
type Catalog interface {
	// Tree returns the newest tree that this node has applied, or nil if the share was deleted.
	Tree() *filetree.Tree
	// Propose commits a batch and returns its results when Tree contains them. The catalog rejects the batch if the
	// epoch has ended (INVARIANTS.md, invariants 2 and 17). After an error it is unknown whether the batch was
	// applied, and the share must end. ctx limits how long Propose waits.
	Propose(ctx context.Context, b filetree.Batch) ([]filetree.Result, error)
}

// Config is what Open needs to make a Share.
type Config struct {
	ID      ids.Volume
	Device  block.Device
	Catalog Catalog
	Now     func() time.Time
	// MayExpireReplies tells whether the share is exported, so that recorded replies may expire. nil means yes.
	MayExpireReplies func() bool
	// Writable returns how many more bytes the pools of a volume can take. It must not block. nil means any number.
	Writable func(ids.Volume) int64
	// DefersZeroing tells whether freed space has to stay unless somebody waits for it. It must not block. nil means
	// no.
	DefersZeroing func() bool
	// SnapshotCount returns how many snapshots the share has. nil means none.
	SnapshotCount func() int
	// GuestRequests returns how many requests of guests this node has served, for all volumes and without discards.
	// nil means none.
	GuestRequests func() int64
	// TotalMeta returns the sum of filetree.Tree.Meta over all shares. nil means that there is no other share.
	TotalMeta func() int64
	// Quota returns how many bytes the files of a user may take, or 0 for no limit. It must not block. nil means 0.
	Quota func(uid uint32) int64
	Log   *slog.Logger
}

// Share is an open share. It implements nfs.Share. Its own goroutines run from Open to Close.
type Share struct {
	cfg   Config
	log   *slog.Logger
	block int64 // size of the device's logical block in bytes
	// The fields volatile and losses are copied from the device's geometry when the share is opened. If the device
	// changes one of these values, the share is closed and opened again.
	volatile bool   // writes may be lost until they are flushed
	losses   uint64 // how many times unflushed writes may have been lost

	ctx    context.Context // ends with the share; its cause wraps block.ErrEnded
	cancel context.CancelCauseFunc
	work   sync.WaitGroup

	proposals      chan *proposal
	commits        contextMutex   // held while a batch is being committed, and while the share is frozen for a snapshot
	filling        atomic.Int64   // number of writes into holes in progress
	zeroed         zeroedPool     // zeroed space that nobody uses
	largeArea      zeroedPool     // the same in the area for large writes
	refill         contextMutex   // held by the goroutine that reserves more space
	preallocated   preallocations // zeroed space that is kept for certain places of files
	treeSpaceBytes atomic.Int64   // bytes that a PendingSnapshot uses temporarily
	pins           extentPins     // look-ups of extents in progress
	zeroWake       chan struct{}  // capacity 1; an entry means that zeroFreedLoop has something to zero or to free
	demandAttempts atomic.Int32   // how often zeroFreedLoop still tries to zero space for a write: see demandSpace
	spaceFreed     spaceSignal    // wakes writes that wait for space
	zeroProgress   atomic.Int64   // rises whenever zeroFreedLoop has zeroed something
	zeroHints      zeroHints      // where clients have written zeros
	claims         quotaClaims    // what writes in progress hold of the users' quotas

	times    clock
	files    fileTable
	since    lockTimes    // when locks were granted
	restarts hostRestarts // which hosts are shut out by their own former locks
	search   directorySearch
}

var _ nfs.Share = (*Share)(nil)

// Open opens a share on the node that serves it from now on. It returns when the operation filetree.Open is committed
// to the catalog. Space that a former leader had reserved is freed and zeroed later. Files that the former leader was
// writing get an mtime that is later than any that clients have seen. The device must already be open.
func Open(ctx context.Context, cfg Config) (*Share, error) {
	t := cfg.Catalog.Tree()
	if t == nil {
		return nil, fmt.Errorf("opening a share: %w", nfs3.ErrStale)
	}
	g := cfg.Device.Geometry()
	if filetree.Block%g.Logical != 0 {
		return nil, fmt.Errorf("opening a share: blocks of %d bytes", g.Logical)
	}
	s := &Share{cfg: cfg, log: cfg.Log.With("share", cfg.ID.String()), block: int64(g.Logical), volatile: g.Volatile,
		losses: g.Losses, proposals: make(chan *proposal, maxQueued),
		zeroWake: make(chan struct{}, 1)}
	s.ctx, s.cancel = context.WithCancelCause(context.Background())
	s.times.now = cfg.Now
	s.times.last = t.Clock()
	s.pins.init()
	s.spaceFreed.init()
	s.files.init()
	s.claims.byUser = map[uint32]int64{}
	s.refill, s.commits = make(contextMutex, 1), make(contextMutex, 1)
	s.zeroed.target = min(max(t.Size()/64&^(filetree.Block-1), minAhead), maxAhead)
	s.largeArea.target, s.largeArea.isLargeArea = s.zeroed.target, true
	s.preallocated.init(4 * s.zeroed.target)
	for range proposers {
		s.work.Go(s.proposeLoop)
	}
	if _, err := s.commitOps(ctx, filetree.Op{Kind: filetree.Open}); err != nil {
		s.Close(nil)
		return nil, fmt.Errorf("opening a share: %w", err)
	}
	inherited := s.inheritedFrom(t)
	s.work.Go(func() { s.zeroFreedLoop(inherited) })
	s.work.Go(s.commitTimesLoop)
	s.work.Go(s.expireRepliesLoop)
	s.wakeZeroer()
	return s, nil
}

// Close ends the share with a cause. Calls in progress end with block.ErrEnded. Close returns when the device has
// answered all requests that were submitted, and the share submits no more. Only then may the share be opened again
// under the same epoch.
func (s *Share) Close(cause error) {
	if cause == nil {
		cause = ErrClosed
	}
	s.end(cause)
	s.work.Wait()
	s.pins.waitEmpty() // Look-ups that begin from now on submit nothing.
}

// end cancels the share's context, so that its calls fail with block.ErrEnded and its goroutines stop. It is called by
// Close, and after a failed proposal, when the share's in-memory state may no longer match the catalog.
func (s *Share) end(cause error) {
	if !errors.Is(cause, block.ErrEnded) {
		cause = fmt.Errorf("%w: %w", block.ErrEnded, cause)
	}
	s.cancel(cause)
}

// Done returns a channel that is closed when the share has ended, by itself or by Close.
func (s *Share) Done() <-chan struct{} { return s.ctx.Done() }

// wakeZeroer wakes zeroFreedLoop.
func (s *Share) wakeZeroer() {
	select {
	case s.zeroWake <- struct{}{}:
	default:
	}
}

// tree returns the newest tree.
func (s *Share) tree() (*filetree.Tree, error) {
	if t := s.cfg.Catalog.Tree(); t != nil {
		return t, nil
	}
	return nil, nfs3.ErrStale
}
