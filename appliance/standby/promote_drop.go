package standby

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file decides what goes and what stays if a promotion drops the newer recovery points.

// pointSpan has the indexes of the first and the last recovery point with a standby volume.
type pointSpan struct{ first, last int }

func pointSpans(st *catalog.State) map[ids.Volume]pointSpan {
	spans := map[ids.Volume]pointSpan{}

	for i, point := range st.Pairing.Points {
		for _, v := range pendingVolumes(st, point) {
			span, isKnown := spans[v.snapshot.Volume]
			if !isKnown {
				span.first = i
			}

			span.last = i
			spans[v.snapshot.Volume] = span
		}
	}

	return spans
}

// staysBelow returns the index below which the promotion of a point keeps the point with index i. That stays if it is
// pinned for a deleted volume which neither the promoted point nor an earlier one has.
func staysBelow(st *catalog.State, spans map[ids.Volume]pointSpan, i int) (below int) {
	point := st.Pairing.Points[i]
	if point.Pinned != catalog.PinnedVolumeDeleted {
		return 0
	}

	for _, w := range point.Volumes {
		if span := spans[w.Volume]; w.Deleted || span.last == i {
			below = max(below, span.first)
		}
	}

	return below
}

// remainderOf returns what is left of the point with index i if it stays, and whether it has to be trimmed for that.
func remainderOf(st *catalog.State, i int) (_ catalog.RecoveryPoint, isTrimmed bool) {
	point := st.Pairing.Points[i]
	whole, _ := st.Pairing.NewestWhole()
	if point.Trimmed || point.ID == whole.ID {
		return point, false
	}

	return st.Trimmed(i)
}

// dropPlan is what happens to the points after the promoted one if they are dropped.
type dropPlan struct {
	deleted, trimmed []catalog.RecoveryPoint
	keepsPinned      bool // it spares a point that BeginPromotion.DropNewer would delete
	newVolumes       []newVolume
}

// newVolume is a volume that only the newer points have.
type newVolume struct {
	name   string
	point  string // the last one with it, or the one that keeps it
	isKept bool
}

// planDrop plans to drop the points after one. The volumes in suspend are about to get a point of their own.
func planDrop(st *catalog.State, promoted catalog.RecoveryPoint, suspend []catalog.Volume) (plan dropPlan) {
	points, spans := st.Pairing.Points, pointSpans(st)
	at := slices.IndexFunc(points, func(x catalog.RecoveryPoint) bool { return x.ID == promoted.ID })
	keptIn, isOwn := map[ids.Volume]string{}, map[ids.Volume]bool{}

	for _, v := range suspend {
		isOwn[v.ID] = true
	}

	for i := at + 1; i < len(points); i++ {
		switch {
		case points[i].HasOwnData():
			for _, w := range points[i].Volumes {
				isOwn[w.Volume] = true
			}
		case at < staysBelow(st, spans, i):
			remainder, isTrimmed := remainderOf(st, i)
			if isTrimmed {
				plan.trimmed = append(plan.trimmed, points[i])
			}

			plan.keepsPinned = true
			for _, w := range remainder.Volumes {
				keptIn[w.Volume] = remainder.Name
			}
		default:
			plan.deleted = append(plan.deleted, points[i])
		}
	}

	for i := at + 1; i < len(points); i++ {
		for _, w := range points[i].Volumes {
			if span := spans[w.Volume]; span.first <= at || span.last != i || isOwn[w.Volume] {
				continue
			}

			v := newVolume{name: w.Name, point: points[i].Name}
			if pinned, isKept := keptIn[w.Volume]; isKept {
				v.point, v.isKept = pinned, true
			}
			plan.newVolumes = append(plan.newVolumes, v)
		}
	}

	return plan
}

func (plan dropPlan) deletesData() bool { return len(plan.deleted)+len(plan.trimmed) > 0 }

// commands returns the commands that begin a promotion and drop the points.
func (plan dropPlan) commands(begin catalog.BeginPromotion) []catalog.Body {
	begin.DropNewer = !plan.keepsPinned
	all := []catalog.Body{begin}

	if len(plan.trimmed) > 0 { // This comes first, because it compares a point with the later ones.
		all = append(all, catalog.TrimPoints{Points: pointIDs(plan.trimmed)})
	}
	if plan.keepsPinned && len(plan.deleted) > 0 {
		all = append(all, catalog.DeletePoints{Points: pointIDs(plan.deleted)})
	}

	return all
}

// describe adds the points that are deleted to a preview, and the fate of each volume that only the newer points have.
func (plan dropPlan) describe(preview *api.PromotionPlan, dropsNewer bool) {
	if dropsNewer {
		preview.Dropped = pointNames(plan.deleted)
	}

	for _, v := range plan.newVolumes {
		d := api.SiteDifference{Kind: "volume", Name: v.name, Here: "a copy in the later point " + v.point}

		switch {
		case v.isKept:
			d.Result = "suspended, and kept by that pinned point"
		case dropsNewer:
			d.Result = "deleted for good, unless it is cloned first: pmsapp clone create " +
				humanize.Arguments("", v.name, v.point, "NAME")
		default:
			d.Result = "suspended, but deleted for good if the newer points are dropped"
		}

		preview.Differences = slices.DeleteFunc(preview.Differences, func(other api.SiteDifference) bool {
			return other.Kind == d.Kind && other.Name == d.Name && other.Result == fateSuspended
		})
		preview.Differences = append(preview.Differences, d)
	}
}

// heldVolumes returns, for each recovery point, the volumes with a later snapshot that stays if the newer points are
// deleted. Going back then needs space for what differs from that snapshot.
func heldVolumes(st *catalog.State) map[ids.ID][]string {
	clones, isOwn := st.Clones(), map[ids.ID]bool{}
	for _, point := range st.Pairing.Points {
		isOwn[point.ID] = point.HasOwnData()
	}

	newestHeld := map[ids.Volume]uint64{}
	for id, all := range st.Snapshots {
		for _, x := range all {
			isLocked := x.IsLocked(st.LocksAt(time.Now()))
			if x.By != catalog.ByRecoveryPoint || isOwn[x.Group] || isLocked || len(clones[x.ID]) > 0 {
				newestHeld[id] = max(newestHeld[id], x.Index)
			}
		}
	}

	held, pinnedBelow := map[ids.ID][]string{}, heldByPinnedPoints(st)
	for i, point := range st.Pairing.Points {
		for _, v := range pendingVolumes(st, point) {
			if v.snapshot.Index < newestHeld[v.snapshot.Volume] || i < pinnedBelow[v.snapshot.Volume] {
				held[point.ID] = append(held[point.ID], v.name)
			}
		}
	}

	return held
}

// heldByPinnedPoints returns, for each volume, the index below which the promotion of a point keeps a later snapshot
// for the sake of a deleted volume.
func heldByPinnedPoints(st *catalog.State) map[ids.Volume]int {
	spans, heldBelow := pointSpans(st), map[ids.Volume]int{}

	for i := range st.Pairing.Points {
		below := staysBelow(st, spans, i)
		if below == 0 {
			continue
		}

		remainder, _ := remainderOf(st, i)
		for _, w := range remainder.Volumes {
			heldBelow[w.Volume] = max(heldBelow[w.Volume], below)
		}
	}

	return heldBelow
}
