package controller

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	reader "github.com/pmsapp/pmsapp/replication/snapshot"
)

// snapshotScrubProgress keeps the marks of one attempt to scrub a volume's snapshots: how far each replica was read
// without a gap.
type snapshotScrubProgress struct {
	before catalog.ScrubReport // what earlier attempts have found
	marks  []catalog.ScrubMark
	// advancing has the pools whose marks still follow the attempt, with their nodes.
	advancing map[ids.Pool]ids.Node
}

// resumeSnapshotScrub makes the scrub p start at the lowest mark of the volume's members. It adds the findings of
// earlier attempts to f.
func resumeSnapshotScrub(from catalog.ScrubCursor, v catalog.Volume, all []catalog.Snapshot, p *reader.ScrubOptions,
	f *scrubFindings) *snapshotScrubProgress {
	p.From = reader.Position{Snapshot: len(all)}
	for _, member := range v.InSync {
		if at := markPosition(from.Marks, member.Pool, all); at.Before(p.From) {
			p.From = at
		}
	}
	if p.From == (reader.Position{}) { // these bytes are all found again
		from.Report.Unreadable, from.Report.Differing, from.Damaged = 0, 0, nil
	}
	for _, d := range from.Damaged {
		f.restore(d)
	}
	g := &snapshotScrubProgress{before: from.Report, marks: slices.Clone(from.Marks),
		advancing: map[ids.Pool]ids.Node{}}
	for _, at := range v.Replicas {
		if !markPosition(from.Marks, at.Pool, all).Before(p.From) {
			g.advancing[at.Pool] = at.Node
		}
	}
	return g
}

// markPosition returns how far the replica in a pool was read. If the snapshot of its mark was deleted, that is the
// beginning, because the unread bytes were merged into an older snapshot.
func markPosition(marks []catalog.ScrubMark, pool ids.Pool, all []catalog.Snapshot) reader.Position {
	for _, m := range marks {
		i := slices.IndexFunc(all, func(x catalog.Snapshot) bool { return x.ID == m.Snapshot })
		if m.Pool == pool && i >= 0 {
			return reader.Position{Snapshot: i, Off: m.Offset}
		}
	}
	return reader.Position{}
}

// advance notes that the nodes of x have read that snapshot up to an offset, and returns the new cursor. The mark of
// any other replica stays behind for good. All marks do once a range is deferred, so that the next attempt finds it.
func (g *snapshotScrubProgress) advance(x reader.ScrubTarget, offset int64, sum reader.ScrubResult,
	f *scrubFindings) *catalog.ScrubCursor {
	for i, m := range g.marks {
		if n, is := g.advancing[m.Pool]; is && slices.Contains(x.Nodes, n) && sum.Undecided == 0 {
			g.marks[i].Snapshot, g.marks[i].Offset = x.Point, offset
		} else {
			delete(g.advancing, m.Pool)
		}
	}
	return &catalog.ScrubCursor{Report: g.report(sum), Marks: slices.Clone(g.marks), Damaged: f.damaged()}
}

// report adds the result of this attempt to those of the earlier ones.
func (g *snapshotScrubProgress) report(sum reader.ScrubResult) catalog.ScrubReport {
	r := g.before
	r.Bytes, r.Repaired = r.Bytes+sum.Read, r.Repaired+sum.Repaired
	r.Unreadable, r.Differing = r.Unreadable+sum.Lost, r.Differing+sum.Mismatch
	return r
}

// damaged returns the findings that a cursor keeps.
func (f *scrubFindings) damaged() (out []catalog.SnapshotDamage) {
	for id, first := range f.first {
		if f.lost[id]+f.differ[id] > 0 && len(out) < catalog.MaxDamagedSnapshots {
			out = append(out, catalog.SnapshotDamage{Snapshot: id, First: first, Unreadable: f.lost[id],
				Differing: f.differ[id]})
		}
	}
	return out
}

// restore adds what an earlier attempt has found in a snapshot, unless the snapshot was deleted.
func (f *scrubFindings) restore(d catalog.SnapshotDamage) {
	if _, exists := f.names[d.Snapshot]; !exists {
		return
	}
	f.first[d.Snapshot] = d.First
	if d.Unreadable > 0 {
		f.lost[d.Snapshot] = d.Unreadable
	}
	if d.Differing > 0 {
		f.differ[d.Snapshot] = d.Differing
	}
}

// recordSnapshotScrub records in the catalog that a scrub of a volume's snapshots begins or resumes. It gives each
// replica a mark, because the catalog advances only the marks that it has.
func (r *Controller) recordSnapshotScrub(v ids.Volume, h *mirrorHandle, from catalog.ScrubCursor) {
	now, _ := volumeIn(r.d.Catalog.View(), v)
	var marks []catalog.ScrubMark
	for _, at := range now.Replicas {
		mark := catalog.ScrubMark{Pool: at.Pool}
		if i := slices.IndexFunc(from.Marks, func(m catalog.ScrubMark) bool { return m.Pool == at.Pool }); i >= 0 {
			mark = from.Marks[i]
		}
		marks = append(marks, mark)
	}
	if !slices.Equal(marks, from.Marks) {
		from.Marks = marks
		r.proposeCursor(catalog.BeginScrub{Epoch: h.epoch, Volume: v, Snapshots: true, Cursor: from}, r.cfg.CallTimeout)
	}
}
