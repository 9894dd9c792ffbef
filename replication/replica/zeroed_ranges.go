package replica

import (
	"errors"
	"os"
	"slices"
	"sync"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// zeroedTracker keeps the ZeroedRanges of a replica up to date (appliance/storage/offline/poolmeta/DESIGN.md).
type zeroedTracker struct {
	loaded sync.Once

	writeMu sync.Mutex    // guards stored; held during I/O
	stored  *ZeroedRanges // the record that is known to be durable, or nil

	mu         sync.Mutex // guards the fields below
	record     ZeroedRanges
	mayBeValid bool          // the disk may have a valid record, which therefore has to be updated
	isWatched  bool          // WatchZeroed was called
	recent     []peer.Extent // what was zeroed since its last call
}

func (r *replica) birth() ids.ID {
	r.mu.Lock()
	defer r.mu.Unlock()

	return r.others.Birth
}

// zeroedTracker returns the tracker, with the record that an earlier process has left.
func (r *replica) zeroedTracker(d *MetadataDir) *zeroedTracker {
	t := &r.zeroed
	t.loaded.Do(func() {
		// If the record cannot be read, it is replaced by one without a birth, which no reader accepts.
		record, err := readZeroedRanges(d.pool.disk, d.path(ZeroedRangesFile(r.volume())))

		t.mu.Lock()
		defer t.mu.Unlock()

		t.record = record
		t.mayBeValid = !errors.Is(err, os.ErrNotExist)
	})

	return t
}

// noteZeroed durably records that a range is about to be zeroed, if the replica has a record. It never fails the
// command.
func (r *replica) noteZeroed(x peer.Extent) {
	p := r.snapshots.maintainer.pool
	t := r.zeroedTracker(&p.metadata)

	t.mu.Lock()
	if t.isWatched {
		t.recent = withRange(t.recent, x)
	}
	hasRecord := t.mayBeValid
	if hasRecord {
		t.record.ranges = withRange(t.record.ranges, x)
	}
	t.mu.Unlock()

	if !hasRecord {
		return
	}

	t.writeMu.Lock()
	defer t.writeMu.Unlock()

	if t.stored != nil && t.stored.covers(x) { // Other commands may have added ranges, and store these themselves.
		return
	}

	if err := t.store(&p.metadata, r.volume()); err != nil {
		p.log.Warn("the pool cannot record which space of a share is reused", "replica", r.dir, "err", err)
	}
}

// store makes the record durable, unless another caller has just done so. If that fails, it removes the record, so
// that a reader trusts no extent. The caller holds writeMu.
func (t *zeroedTracker) store(d *MetadataDir, v ids.Volume) error {
	t.mu.Lock()
	if !t.mayBeValid || t.stored != nil && t.record.equal(t.stored) {
		t.mu.Unlock()
		return nil
	}

	record := t.record
	record.ranges = slices.Clone(record.ranges)
	t.mu.Unlock()

	err := d.write(ZeroedRangesFile(v), record.encode(), 0)
	if err == nil {
		t.stored = &record
		return nil
	}

	t.stored = nil
	notRemoved := d.remove(ZeroedRangesFile(v))

	t.mu.Lock()
	t.mayBeValid = notRemoved != nil
	t.mu.Unlock()

	return errors.Join(err, notRemoved)
}

// ZeroedRanges returns the record of a share's replica. The result ok is false if there is no valid one.
func (d *MetadataDir) ZeroedRanges(v ids.Volume) (z ZeroedRanges, ok bool) {
	r := d.pool.find(v)
	if r == nil {
		return z, false
	}

	err := d.whileOpen(func() error {
		t := r.zeroedTracker(d)
		birth := r.birth()

		t.mu.Lock()
		defer t.mu.Unlock()

		z, ok = t.record, t.mayBeValid && t.record.birth == birth
		z.ranges = slices.Clone(z.ranges)

		return nil
	})

	return z, ok && err == nil
}

// ZeroedWatch stands for the moment at which WatchZeroed was called.
type ZeroedWatch struct {
	// IsEmpty says that the replica had a valid record without any range.
	IsEmpty bool

	dir *MetadataDir
	of  *replica
}

// WatchZeroed begins to collect what is zeroed in the replica of a share from now on. It ends the replica's former
// watch.
func (d *MetadataDir) WatchZeroed(v ids.Volume) (ZeroedWatch, error) {
	w := ZeroedWatch{dir: d, of: d.pool.find(v)}
	if w.of == nil {
		return w, peer.ErrNoReplica
	}

	err := d.whileOpen(func() error {
		t := w.of.zeroedTracker(d)
		birth := w.of.birth()

		t.mu.Lock()
		defer t.mu.Unlock()

		t.isWatched, t.recent = true, nil
		w.IsEmpty = t.mayBeValid && t.record.birth == birth && len(t.record.ranges) == 0

		return nil
	})

	return w, err
}

// DropEarlier drops the ranges that were zeroed before the watch began. The caller has saved the file tree of the given
// catalog state, which has all changes that were committed by then.
func (w ZeroedWatch) DropEarlier(lineage ids.Lineage, index uint64) error {
	return w.dir.whileOpen(func() error {
		t := &w.of.zeroed
		birth := w.of.birth()

		t.writeMu.Lock()
		defer t.writeMu.Unlock()

		t.mu.Lock()
		isUnchanged := w.IsEmpty && t.mayBeValid && t.record.Lineage == lineage && t.record.Index <= index
		if !isUnchanged {
			t.record = ZeroedRanges{Lineage: lineage, Index: index, birth: birth, ranges: slices.Clone(t.recent)}
			t.mayBeValid = true
		}
		t.mu.Unlock()

		return t.store(w.dir, w.of.volume())
	})
}
