package corruption

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// This file finds out where else an unreadable range is unreadable (DESIGN.md, "One bad block has many owners").

const (
	// maxSharedBytes is how much of one list is looked for elsewhere, and maxSuspectBytes how much in all.
	maxSharedBytes  = 4 << 20
	maxSuspectBytes = 16 << 20
	// A new mirror verifies the first reverifiedBytes of its list after reverifyDelay, when hosts have recovered. The
	// same holds for the lists of snapshots when the members have changed.
	reverifiedBytes = 256 << 10
	reverifyDelay   = 10 * time.Second
	// suspectLifetime is how long checks look for a suspect. A new snapshot reaches the catalog within that time.
	suspectLifetime = 5 * time.Minute
	// After a check has failed, the next one waits for firstRetry, and then twice as long each time, up to lastRetry.
	firstRetry, lastRetry = 5 * time.Second, time.Hour
)

// checks says which ranges of a volume and its snapshots need not be read again.
type checks struct {
	// wanted is what is looked for everywhere: suspects and listed ranges. They stay until all snapshots were checked,
	// and at least until wantedUntil.
	wanted      []block.Extent
	wantedUntil time.Time
	// known has, for each snapshot, the ranges about which its list is right. The zero id stands for the volume.
	known map[ids.ID][]block.Extent

	retries map[ids.ID]retry // the snapshots whose last check has failed

	// reread has listed ranges of snapshots that are read again, reverifyDelay after membersChangedAt.
	reread           []block.Extent
	membersChangedAt time.Time

	reverified controller.Mirror // the last mirror that has verified the beginning of its list
	lookUpAt   time.Time         // no files are looked up before this time
}

// retry says when the check of a snapshot is tried again.
type retry struct {
	at    time.Time
	after time.Duration
	// unrepaired has the ranges that have left the list, but that some replica still cannot read.
	unrepaired []block.Extent
}

// round is one check of a volume and its snapshots.
type round struct {
	*checks
	st     *catalog.State
	volume catalog.Volume
	listed map[ids.ID][]block.Extent // the unreadable ranges, with the same keys as known

	mirror controller.Mirror
	age    time.Duration // of the mirror
}

func (t *Tracker) checkAll(ctx context.Context) error {
	t.mu.Lock()
	watched := maps.Clone(t.watched)
	t.mu.Unlock()

	var failures []error
	for id, w := range watched {
		r := t.beginRound(id, w)
		if r == nil {
			continue
		}

		r.verifyVolume()
		failures = append(failures, t.checkSnapshots(ctx, r))
		t.lookUpFiles(r)
	}

	return errors.Join(failures...)
}

// beginRound takes over the news of a watch. It returns nil if the volume is gone, or its mirror was not seen yet.
func (t *Tracker) beginRound(id ids.Volume, w *watch) *round {
	t.mu.Lock()
	defer t.mu.Unlock()

	st := t.cfg.Cluster.State()
	v, exists := st.Volumes[id]
	if !exists || w.mirror == nil {
		return nil
	}

	r := &round{checks: &w.checks, st: st, volume: v, mirror: w.mirror, age: time.Since(w.openedAt),
		listed: t.listsLocked(st, v)}

	r.forgetOutdated(w.suspects, w.confirmed)
	r.followMembers(w.membersChangedAt)
	if v.Source != nil && len(w.suspects) > 0 {
		t.watchLocked(v.Source.Volume).addSuspects(w.suspects)
	}

	r.want(w.suspects, t.sharedRangesLocked(st, v, r.listed))
	w.suspects, w.confirmed = nil, nil

	return r
}

// listsLocked returns the unreadable ranges of a volume and of the snapshots that have a copy, as in round.listed.
func (t *Tracker) listsLocked(st *catalog.State, v catalog.Volume) map[ids.ID][]block.Extent {
	lists := map[ids.ID][]block.Extent{{}: t.ofVolumeLocked(v).OrNone().Unreadable}
	for i := range st.Snapshots[v.ID] {
		if x := &st.Snapshots[v.ID][i]; len(x.CompleteIn) > 0 {
			lists[x.ID] = t.ofSnapshotLocked(st, x).Unreadable
		}
	}

	return lists
}

// sharedRangesLocked returns the beginning of each list, and of the list of the snapshot that a clone began as.
func (t *Tracker) sharedRangesLocked(st *catalog.State, v catalog.Volume,
	lists map[ids.ID][]block.Extent) []block.Extent {
	shared := block.FirstBytes(t.ofSourceLocked(st, v), maxSharedBytes)
	for _, ranges := range lists {
		shared = append(shared, block.FirstBytes(ranges, maxSharedBytes)...)
	}

	return block.Union(shared)
}

// want adds to what is looked for. If that is too much, new suspects go first, and what earlier rounds have left last.
func (c *checks) want(suspects, listed []block.Extent) {
	if len(suspects) > 0 {
		c.wantedUntil = time.Now().Add(suspectLifetime)
	}

	var wanted []block.Extent
	for _, ranges := range [][]block.Extent{suspects, listed, c.wanted} {
		more := block.FirstBytes(block.Subtract(ranges, wanted), maxSuspectBytes-block.TotalLen(wanted))
		wanted = block.Union(slices.Concat(wanted, more))
	}

	c.wanted = wanted
}

// forgetOutdated updates what is known. Suspects have to be read wherever they are not listed yet. If a scrub of the
// snapshots has ended, confirmed is not nil, and their listed ranges have to be read unless the scrub has found them.
func (r *round) forgetOutdated(suspects []block.Extent, confirmed map[ids.ID][]block.Extent) {
	known := make(map[ids.ID][]block.Extent, len(r.listed))
	for id, listed := range r.listed {
		ranges, wasSeen := r.known[id]
		if !wasSeen {
			ranges = listed
		}
		if len(suspects) > 0 {
			ranges = block.Union(slices.Concat(block.Subtract(ranges, suspects), block.Intersect(suspects, listed)))
		}
		if confirmed != nil && !id.IsZero() {
			ranges = block.Union(slices.Concat(block.Subtract(ranges, listed), confirmed[id]))
		}

		known[id] = ranges
	}

	r.known = known
}

// followMembers lets the snapshots be checked again after a member has come or gone, because it may be the only one
// that can read some ranges.
func (r *round) followMembers(changedAt time.Time) {
	if !changedAt.Equal(r.membersChangedAt) {
		r.membersChangedAt = changedAt
		r.planReread()

		for id, next := range r.retries {
			r.retries[id] = retry{unrepaired: next.unrepaired}
		}
	}

	if len(r.reread) == 0 || time.Since(changedAt) < reverifyDelay {
		return
	}

	for id, known := range r.known {
		if !id.IsZero() {
			r.known[id] = block.Subtract(known, r.reread)
		}
	}

	r.reread = nil
}

// planReread chooses the beginning of each snapshot's list to be read again.
func (r *round) planReread() {
	var ranges []block.Extent
	for id, listed := range r.listed {
		if !id.IsZero() {
			ranges = append(ranges, block.FirstBytes(listed, reverifiedBytes)...)
		}
	}

	r.reread = block.FirstBytes(block.Union(ranges), maxSharedBytes)
}

// verifyVolume lets the mirror read what may be unreadable in the volume, too. The mirror lists it by itself.
func (r *round) verifyVolume() {
	listed, known := r.listed[ids.ID{}], r.known[ids.ID{}]
	ranges := block.Subtract(block.Subtract(r.wanted, known), listed)
	r.known[ids.ID{}] = r.wanted

	if r.reverified != r.mirror && r.age >= reverifyDelay {
		r.reverified = r.mirror
		ranges = append(ranges, block.FirstBytes(listed, reverifiedBytes)...)
	}

	if len(ranges) > 0 {
		r.mirror.Verify(ranges)
	}
}
