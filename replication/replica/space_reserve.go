package replica

import (
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/poolspace"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
	"github.com/pmsapp/pmsapp/replication/undo"
)

const (
	// ampleSpaceBytes is how many bytes must be free in any pool before it counts as far from full.
	ampleSpaceBytes = 1 << 30
)

// almostFull reports whether the replica's pool has only the space left that is reserved for hosts' writes. If the free
// space cannot be read, it returns false: a disk that fails is noticed at the next write.
func (r *replica) almostFull() bool {
	size, free, err := r.disk.Usage(r.dir)
	return err == nil && poolspace.InHostReserve(size, free)
}

// mayReclaim reports whether a snapshot may be deleted for a write that has failed with ErrNoSpace. With enough nominal
// space the write has failed for another reason, such as a full layer below, or the file system's limit on file sizes.
func (r *replica) mayReclaim() bool { return isScarce(r.nominalUsage()) }

func isScarce(size, free int64, err error) bool {
	return err != nil || free < max(poolspace.HostReserve(size), vfs.LowSpaceBytes)
}

// hasAmpleSpace reports whether the pool is so far from full that the undo log files of deleted snapshots may be kept
// for reuse. It returns false while the replica is moving to another pool, because the move would copy these files for
// nothing.
func (r *replica) hasAmpleSpace() bool {
	size, free, err := r.disk.Usage(r.dir)
	return err == nil && free > max(size/4, ampleSpaceBytes) && r.tracker.Load() == nil
}

// hasSpaceFor reports whether the pool would not even be low on space if so many more bytes were used.
func (r *replica) hasSpaceFor(bytes int64) bool {
	size, free, err := r.disk.Usage(r.dir)
	return err == nil && bytes < free && !poolspace.IsLow(size, free-bytes, false)
}

// isOutOfSpace reports whether so little is free that hosts' writes may fail now. Only then may a snapshot be deleted
// just to free the space that was preallocated for its undo log. With more free space such a snapshot stays, because
// the schedule would soon make the next one, which preallocates the same amount.
func (r *replica) isOutOfSpace() bool {
	_, free, err := r.nominalUsage()
	return err != nil || free < vfs.LowSpaceBytes
}

// checkReserve refuses a resync write or a Flatten (peer.Command.KeepReserve) if it would use the space that is left to
// hosts' writes. A write that needs no new space is allowed, so a replica can be resynced even in a full pool.
func (r *replica) checkReserve(c *peer.Call) error {
	size, free, err := r.disk.Usage(r.dir)
	if err != nil {
		return nil // A disk that fails is noticed at the write.
	}

	floor := poolspace.HostReserve(size)
	if p := r.snapshots.maintainer.pool; p != nil && c.Kind != peer.Flatten {
		floor = min(floor, p.noteFreeAtResync(free)/2)
	}

	// needsSpace comes first, because it also finds the old bytes that need not be saved again.
	if poolspace.InHostReserve(size, free) && r.needsSpace(c) && free <= floor {
		return errReserve()
	}

	return nil
}

// stoppedVolumes has the volumes of Store.StopAtReserve.
type stoppedVolumes struct {
	list atomic.Pointer[[]ids.Volume]
}

func (s *stoppedVolumes) has(v ids.Volume) bool {
	if s == nil {
		return false
	}

	list := s.list.Load()
	return list != nil && slices.Contains(*list, v)
}

// StopAtReserve names the volumes for which a pool is full as soon as only its reserve is left, so that the hosts of
// other volumes can write on. The list replaces the former one, and must not be changed afterwards.
func (n *Store) StopAtReserve(volumes []ids.Volume) { n.cfg.stopped.list.Store(&volumes) }

// isStoppedAtReserve reports whether a write has to be refused because of Store.StopAtReserve.
func (r *replica) isStoppedAtReserve(c *peer.Call) bool {
	p := r.snapshots.maintainer.pool

	return p != nil && p.stopped.has(r.spec.Volume) && !c.Repair && r.almostFull() && r.needsSpace(c)
}

// noteFreeAtResync returns the most free space that a resync has found in the pool since resetFreeAtResync. So
// repeated attempts, and those of other volumes, do not each take half of what is left.
func (p *pool) noteFreeAtResync(free int64) int64 {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.freeAtResync = max(p.freeAtResync, free)

	return p.freeAtResync
}

// resetFreeAtResync is called when a leader opens a session, and when a pruning has freed space.
func (p *pool) resetFreeAtResync() {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.freeAtResync = 0
}

// needsSpace reports whether a write may allocate space, for its data or for old bytes.
func (r *replica) needsSpace(c *peer.Call) bool {
	if r.readsSource(c) { // whole chunks will be copied
		return true
	}
	l := r.snapshots.logs.Load()
	if l != nil && !l.IsSaved(c.Off, c.Len) { // an earlier process may have kept some of the old bytes
		l.RecoverSaved(undo.Range{Off: c.Off, Len: c.Len})
	}
	if l == nil || l.IsSaved(c.Off, c.Len) {
		if c.Kind == peer.Zero {
			return false
		}
		if has, err := r.data.Extents(c.Off, c.Off+c.Len); err == nil && len(has) == 1 && has[0].Off <= c.Off &&
			has[0].Off+has[0].Len >= c.Off+c.Len {
			return false
		}
	}
	return true
}

func errReserve() error {
	return fmt.Errorf("%w: its last %d %% are left to hosts", peer.ErrNoSpace, poolspace.HostReservePercent)
}
