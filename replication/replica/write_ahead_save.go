package replica

import (
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/replica/stream"
	"github.com/pmsapp/pmsapp/replication/undo"
)

const (
	// longWrite is the length of a write from which on copying its old bytes costs a fast disk more than a flush.
	longWrite = 64 << 10
	// longCopy is how many old bytes a host's flush may wait for.
	longCopy = 1 << 20
)

// saveAhead does the copy-on-write for windows. Before a long copy it calls releaseFlush. It returns an error only if
// the replica is broken.
func (r *replica) saveAhead(windows []stream.Window, releaseFlush func()) error {
	l := r.snapshots.logs.Load()
	if l == nil {
		return nil
	}

	var list []undo.Range
	toCopy := int64(0)
	for _, w := range windows {
		if !l.IsSaved(w.Off, w.Len) {
			chunks, bytes := r.chunksToSaveAhead(w)
			list, toCopy = append(list, chunks...), toCopy+bytes
		}
	}

	if toCopy > longCopy {
		releaseFlush()
	}
	if r.saveInSteps(l, block.Union(list), toCopy) == nil {
		return nil
	}

	err := l.Err()
	if err != nil {
		r.setBroken(err)
	}

	return err
}

// saveInSteps saves a sorted list of chunks, which have toCopy bytes of data. If other volumes use the disk, they get
// it between the steps.
func (r *replica) saveInSteps(l *undo.Logs, list []undo.Range, toCopy int64) error {
	longest := r.snapshots.maintainer.pool.queue.LongestStep(r.spec.Volume)
	if toCopy <= longest {
		return l.SaveAhead(list...)
	}

	for len(list) > 0 {
		step := block.FirstBytes(list, longest)
		if err := l.SaveAhead(step...); err != nil {
			return err
		}

		list = block.Subtract(list, step)
	}

	return nil
}

// chunksToSaveAhead returns the chunks of a window that are worth saving, and about how many bytes of data they have.
// It leaves out those whose checksums are not verified: a corrupt block there would be saved as if it were good, and no
// other replica could correct it any more.
func (r *replica) chunksToSaveAhead(w stream.Window) (chunks []undo.Range, bytes int64) {
	chunks = []block.Extent{w.Extent}

	data, err := r.dataByChecksums(w.Extent)
	if err != nil {
		return nil, 0
	}
	if w.Write >= longWrite && !r.snapshots.maintainer.pool.window.IsSlow() {
		chunks = block.Subtract(chunks, data)
	}

	// A write to data of the source needs a first flush anyway, and this replica cannot vouch for those checksums.
	if r.allocation != nil {
		all, err := r.rangesWithData(w.Extent)
		if err != nil {
			return nil, 0
		}

		inSource := block.Subtract(all, r.allocatedExtents(w.Off, w.End(), 0, true))
		chunks = block.Subtract(chunks, inSource)
	}

	chunks = unitsWhere(chunks, undo.Chunk, r.sums.IsVerified)

	return chunks, block.TotalLen(block.Intersect(data, chunks))
}

// DataIn implements undo.Sparse. A block whose data was lost counts as data.
func (v liveBytes) DataIn(x undo.Range) ([]undo.Range, error) { return v.r.rangesWithData(x) }
