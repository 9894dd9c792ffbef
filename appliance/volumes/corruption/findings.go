package corruption

import (
	"context"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/mirror"
)

// This file turns the controller's findings and the status of mirrors into records.

// maxSnapshotRanges bounds the ranges of all snapshots of a volume together, because each may list the same ones.
const maxSnapshotRanges = 20 * catalog.MaxCorruptRanges

// watch is what the leader remembers of a volume that may have corruption. Tracker.mu guards it.
type watch struct {
	mirror   controller.Mirror // the mirror whose status was read last
	openedAt time.Time         // when that mirror was first seen

	members          []ids.Node // the members of that mirror that are in reach
	membersChangedAt time.Time  // when they or the mirror were last seen to change

	suspects []block.Extent // ranges that have failed somewhere, or have left the volume's list, since the last check
	// scrubLost has, for each snapshot, the ranges that the present scrub has found. When it ends they move to
	// confirmed, and the next check reads all other listed ranges again.
	scrubLost, confirmed map[ids.ID][]block.Extent

	checks checks // only the loop of the checks uses it, without the mutex
}

func (w *watch) addSuspects(ranges []block.Extent) {
	w.suspects = block.FirstBytes(block.Union(slices.Concat(w.suspects, ranges)), maxSuspectBytes)
}

func (t *Tracker) collectAndRecord(ctx context.Context) error {
	t.absorb(t.cfg.Replication.TakeFindings())

	watched := t.updateWatched(t.cfg.Cluster.State())
	if len(watched) > 0 {
		mirrors := t.cfg.Replication.Mirrors()
		for _, id := range watched {
			if m := mirrors[id]; m != nil {
				t.copyFromMirror(id, m, m.Status())
			}
		}
	}

	return t.Record(ctx)
}

func (t *Tracker) absorb(findings []controller.Finding) {
	t.mu.Lock()
	defer t.mu.Unlock()

	st, lost := t.cfg.Cluster.State(), map[owner][]block.Extent{}
	lostInVolumes := map[ids.Volume][]block.Extent{}
	for _, f := range findings {
		switch f.Kind {
		case controller.RangeRepaired:
			t.countRepairLocked(st, f)
		case controller.VolumeReadFailed:
			t.watchLocked(f.Volume)
		case controller.VolumeRangeLost:
			lostInVolumes[f.Volume] = append(lostInVolumes[f.Volume], f.Range)
		case controller.SnapshotReadFailed:
			t.watchLocked(f.Volume).addSuspects([]block.Extent{wholeBlocks(f.Range)})
		case controller.SnapshotRangeLost:
			o := owner{f.Volume, f.Snapshot}
			lost[o] = append(lost[o], f.Range)
		case controller.SnapshotsScrubbed:
			t.listLostLocked(st, lost)
			t.endScrubLocked(st, f)
		}
	}

	t.listLostLocked(st, lost)

	// A guest may overwrite a range so soon that no copy of the mirror's list ever has it.
	for id, ranges := range lostInVolumes {
		listed := t.ofVolumeLocked(st.Volumes[id]).OrNone().Unreadable
		t.watchLocked(id).addSuspects(block.FirstBytes(block.Subtract(block.Union(ranges), listed), maxSharedBytes))
	}
}

// wholeBlocks widens a range to the blocks that have checksums. A host may read less than one.
func wholeBlocks(x block.Extent) block.Extent {
	const size = 4096
	from, to := x.Off/size*size, (x.End()+size-1)/size*size

	return block.Extent{Off: from, Len: to - from}
}

// listLostLocked adds to the records of snapshots what scrubs have found, and empties the map.
func (t *Tracker) listLostLocked(st *catalog.State, lost map[owner][]block.Extent) {
	for o, ranges := range lost {
		x := findSnapshot(st, o)
		if x == nil {
			continue
		}

		w, listed := t.watchLocked(o.volume), t.ofSnapshotLocked(st, x).Unreadable
		ranges = block.Union(ranges)
		w.addSuspects(block.FirstBytes(block.Subtract(ranges, listed), maxSharedBytes))

		all := block.Union(slices.Concat(w.scrubLost[x.ID], ranges))
		w.scrubLost[x.ID] = block.Coarsen(all, catalog.MaxCorruptRanges)

		t.changeRangesLocked(st, x, ranges, nil)
	}

	clear(lost)
}

// endScrubLocked records which snapshots differ, and has the ranges read again that the scrub has not found.
func (t *Tracker) endScrubLocked(st *catalog.State, f controller.Finding) {
	for i := range st.Snapshots[f.Volume] {
		x := &st.Snapshots[f.Volume][i]
		if c := t.ofSnapshotLocked(st, x); c.Differing != f.Differing[x.ID] && len(x.CompleteIn) > 0 {
			c.Differing = f.Differing[x.ID]
			t.unrecorded[owner{x.Volume, x.ID}] = &c
		}
	}

	if w := t.watched[f.Volume]; w != nil {
		w.confirmed, w.scrubLost = w.scrubLost, map[ids.ID][]block.Extent{}
	}
}

// changeRangesLocked lists some ranges of a snapshot as unreadable, and takes others off its list.
func (t *Tracker) changeRangesLocked(st *catalog.State, x *catalog.Snapshot, lost, readable []block.Extent) {
	if len(x.CompleteIn) == 0 {
		return
	}

	was := t.ofSnapshotLocked(st, x)
	ranges := block.Union(slices.Concat(block.Subtract(was.Unreadable, readable), lost))
	limit := min(max(maxSnapshotRanges/len(st.Snapshots[x.Volume]), 1), catalog.MaxCorruptRanges)

	if next := was.WithUnreadable(ranges, limit); !next.HasSameFindings(&was) {
		t.unrecorded[owner{x.Volume, x.ID}] = next
	}
}

// copyFromMirror takes over the list of a volume's mirror.
func (t *Tracker) copyFromMirror(id ids.Volume, m controller.Mirror, status mirror.Status) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if !status.Opened { // Its server may not have answered yet.
		return
	}

	w, list := t.watchLocked(id), status.Corruption
	was := t.ofVolumeLocked(t.cfg.Cluster.State().Volumes[id])
	now, before := list.OrNone().Unreadable, was.OrNone().Unreadable

	// What has left the list may remain in a snapshot that was not checked yet. A new mirror may also lack a range
	// because it began with an earlier list of the catalog.
	w.addSuspects(block.FirstBytes(block.Subtract(before, now), maxSharedBytes))

	members := membersInReach(status)
	if w.mirror != m || !slices.Equal(w.members, members) {
		w.members, w.membersChangedAt = members, time.Now()
	}

	if w.mirror != m {
		w.mirror, w.openedAt = m, time.Now()
	}

	if list == nil && t.cfg.Cluster.State().Volumes[id].Corruption == nil {
		delete(t.unrecorded, owner{volume: id}) // The count of the last scrub applies again.
	} else if was == nil || !list.HasSameFindings(was) {
		w.addSuspects(block.FirstBytes(block.Subtract(now, before), maxSharedBytes))
		t.unrecorded[owner{volume: id}] = new(list.OrNone())
	}
}

func membersInReach(status mirror.Status) (nodes []ids.Node) {
	for _, m := range status.Members {
		if m.Reached && !m.Failed {
			nodes = append(nodes, m.Node)
		}
	}

	return nodes
}

// updateWatched begins to watch the volumes that the catalog gives a reason for, forgets those that are gone, and
// returns all that are watched.
func (t *Tracker) updateWatched(st *catalog.State) (all []ids.Volume) {
	t.mu.Lock()
	defer t.mu.Unlock()

	for id, v := range st.Volumes {
		if v.Corruption != nil || hasCorruptSnapshot(st, id) || t.hasCorruptSourceLocked(st, v) {
			t.watchLocked(id)
		}
	}

	for id := range t.watched {
		if _, exists := st.Volumes[id]; exists {
			all = append(all, id)
		} else {
			delete(t.watched, id)
		}
	}

	return all
}

// watchLocked returns the watch of a volume. A new one suspects all that is listed, because a former leader may not
// have checked it everywhere, and the list may be gone before the first check.
func (t *Tracker) watchLocked(id ids.Volume) *watch {
	if w := t.watched[id]; w != nil {
		return w
	}

	st := t.cfg.Cluster.State()
	v := st.Volumes[id]

	w := &watch{scrubLost: map[ids.ID][]block.Extent{}}
	w.addSuspects(t.sharedRangesLocked(st, v, t.listsLocked(st, v)))
	t.watched[id] = w

	return w
}

func (t *Tracker) hasCorruptSourceLocked(st *catalog.State, v catalog.Volume) bool {
	return v.Source != nil && t.watched[v.Source.Volume] != nil && len(t.ofSourceLocked(st, v)) > 0
}

// ofSourceLocked returns the unreadable ranges of the snapshot that a clone began as.
func (t *Tracker) ofSourceLocked(st *catalog.State, v catalog.Volume) []block.Extent {
	if v.Source == nil {
		return nil
	}

	x := findSnapshot(st, owner{v.Source.Volume, v.Source.Snapshot})
	if x == nil || len(x.CompleteIn) == 0 {
		return nil
	}

	return t.ofSnapshotLocked(st, x).Unreadable
}

func hasCorruptSnapshot(st *catalog.State, v ids.Volume) bool {
	list := st.Snapshots[v]
	for i := range list {
		if list[i].Corruption != nil {
			return true
		}
	}

	return false
}

// findSnapshot returns the catalog's record of a snapshot, or nil. The record must not be changed.
func findSnapshot(st *catalog.State, o owner) *catalog.Snapshot {
	list := st.Snapshots[o.volume]
	for i := range list {
		if list[i].ID == o.snapshot {
			return &list[i]
		}
	}

	return nil
}
