package replica

import (
	"slices"

	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// This file writes the checksum log beside the data of a batch, so that its flush need not wait for the log (DESIGN.md,
// "Writes in batches").

// maxBesideLog is the most data that shares a system call with the log, in bytes. The flushes of the replica's other
// writes wait for that call, and a longer batch hardly notices a further request.
const maxBesideLog = 2 << 20

// sumPlainWrites computes the checksums of the plain writes of a round. plainWrites has been called.
func (r *replica) sumPlainWrites(x *writeBatch) {
	x.sums = slices.Grow(x.sums[:0], x.plainBytes()/sumBlock)

	space := x.sums[:cap(x.sums)]
	for _, w := range x.round {
		if w.isPlain() {
			w.sums = r.sums.Sum(w.c.Off/sumBlock, w.c.Data, space)
			space = space[w.c.Len/sumBlock:]
		}
	}
}

func (x *writeBatch) plainBytes() (n int) {
	for _, io := range x.ios {
		n += len(io.Data)
	}

	return n
}

// writeBesideLog carries out the plain writes of a round, if possible together with their records in the checksum log.
// It returns their outcomes, in their order. Whatever it leaves undone of the log, the flush does.
func (r *replica) writeBesideLog(x *writeBatch) []vfs.IO {
	writes := len(x.ios)
	x.ios = append(x.ios, r.beginLogWrite(x)...)

	x.newUnits.Attach(x.ios)
	vfs.DoBatch(r.data, r.aioQueues(), x.ios)

	if log := x.ios[writes:]; len(log) > 0 {
		r.sums.EndLogWrite(!slices.ContainsFunc(log, func(io vfs.IO) bool { return io.Err != nil }))
	}

	return x.ios[:writes]
}

// beginLogWrite records the checksums of a round ahead of its data, and returns the writes of the log, if there are any
// for the batch.
func (r *replica) beginLogWrite(x *writeBatch) []vfs.IO {
	if !r.gainsBesideLog(x) {
		return nil
	}

	for _, w := range x.round {
		if w.isPlain() && !r.sums.RecordAhead(&w.sums) {
			return nil
		}
	}

	return r.sums.BeginLogWrite()
}

// gainsBesideLog reports whether the log should be written beside the data of a round. The records of other writes are
// made after their data, so the log would be written twice. A repair must not be recorded ahead, because a failed one
// keeps the former checksums. On a slow disk only flushes count, and a move may delay the batch.
func (r *replica) gainsBesideLog(x *writeBatch) bool {
	if len(x.ios) != len(x.round) || x.round[0].c.Repair || x.plainBytes() > maxBesideLog {
		return false
	}

	file, hasBatches := r.data.(vfs.BatchFile)
	if !hasBatches || !file.SupportsBatch() {
		return false
	}

	p := r.snapshots.maintainer.pool

	return !p.aioQueues.IsExhausted.Load() && !p.window.IsSlow() && !r.isMoving()
}
