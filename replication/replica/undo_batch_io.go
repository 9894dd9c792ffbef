package replica

import (
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
	"github.com/pmsapp/pmsapp/replication/undo"
)

// Copy-on-write for snapshots reads and writes the old bytes in batches of asynchronous I/O, like the writes of a batch
// (DESIGN.md, "Writes in batches"). With blocking I/O, the first write to a chunk after a snapshot would cost several
// threads a context switch each.

// batchUndoDisk is an undoDisk whose files use batched I/O, with the AIO queues of the replica's pool. The logs may be
// opened before the replica knows its pool.
type batchUndoDisk struct {
	undoDisk
	r *replica
}

// Open implements undo.Disk: it opens a file of the undo logs, and adds batched writes to it.
func (d batchUndoDisk) Open(name string) (undo.File, error) {
	f, err := d.undoDisk.Open(name)
	if err != nil {
		return nil, err
	}
	return batchUndoFile{f.(undoFile), d.r}, nil
}

type batchUndoFile struct {
	undoFile
	r *replica
}

// WriteMany implements undo.ManyWriter: it writes all parts as a batch of asynchronous I/O. It returns false, and
// writes nothing, if the file cannot use batches.
func (f batchUndoFile) WriteMany(list []undo.Part) bool {
	return doParts(f.f, f.r.snapshots.maintainer.pool, list, false)
}

// WriteUnits implements undo.UnitWriter: it fills new units first, and then maps them into the file.
func (f batchUndoFile) WriteUnits(b []byte, off int64) error {
	p := f.r.snapshots.maintainer.pool
	if p == nil {
		return f.WriteAt(b, off)
	}

	writes := []vfs.IO{{Off: off, Data: b}}
	units := vfs.FillNewUnits(f.f, &p.aioQueues, writes, false)
	defer units.Release()

	units.Attach(writes)
	vfs.DoBatch(f.f, &p.aioQueues, writes)

	return writes[0].Err
}

// ReadMany implements undo.ManyReader: it reads ranges of the replica's current bytes as a batch, and verifies their
// checksums. It returns false if a range is not whole blocks, is not in the replica itself, or cannot be batched.
func (v liveBytes) ReadMany(list []undo.Part) bool {
	r := v.r
	left := make([]undo.Part, 0, len(list))
	at := make([]int, 0, len(list))
	for i, x := range list {
		if !r.sums.IsWholeBlocks(x.Off, int64(len(x.Data))) || len(x.Data)%sumBlock != 0 ||
			r.allocation != nil && !r.allocation.holdsRange(x.Off, int64(len(x.Data))) {
			return false
		}
		if !r.cache.Get(r.number, x.Data, x.Off) {
			left, at = append(left, x), append(at, i)
		}
	}
	if len(left) > 0 && !doParts(r.data, r.snapshots.maintainer.pool, left, true) {
		return false
	}
	for k, x := range left {
		if x.Err == nil {
			x.Err = r.sums.Verify(x.Off/sumBlock, x.Data, v.purpose())
		}
		list[at[k]].Err = x.Err
	}
	return true
}

// doParts reads or writes several parts of a file at the same time. It returns false, and has done nothing, if that
// would be no faster for this file.
func doParts(f vfs.File, p *pool, list []undo.Part, read bool) bool {
	many, ok := f.(vfs.BatchFile)
	if !ok || !many.SupportsBatch() || p == nil || p.aioQueues.IsExhausted.Load() {
		return false
	}
	all := make([]vfs.IO, len(list))
	for i, x := range list {
		all[i] = vfs.IO{Off: x.Off, Data: x.Data, Read: read}
	}
	vfs.DoBatch(f, &p.aioQueues, all)
	for i := range all {
		list[i].Err = all[i].Err
	}
	return true
}
