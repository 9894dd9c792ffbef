package standby

import (
	"maps"
	"slices"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// check checks the invariants of DESIGN.md after each command that a site's catalog has applied.
func (w *world) check(s *simSite, before *catalog.State, b catalog.Body) {
	if w.written[s] == nil { // the site is being set up
		return
	}
	w.checkPoints(s, before, b)
	other := w.other(s)
	for id, v := range s.st.Volumes {
		was, there := before.Volumes[id], other.st.Volumes[id]
		if !v.IsSuspended() && !there.ID.IsZero() && !there.IsSuspended() && !w.wasForced {
			w.fail("invariant 4: hosts can write to %s at both sites", v.Name)
		}
		switch {
		case was.Standby != nil && v.Standby == nil:
			w.checkPromoted(s, v)
		case was.Standby == nil && v.Standby != nil && !was.ID.IsZero():
			point, _ := s.st.Pairing.PointNamed("")
			i := slices.IndexFunc(point.Volumes, func(p catalog.PointVolume) bool { return p.Volume == id })
			if i < 0 || differ(s.frozen[point.Volumes[i].Snapshot], s.disks[id].live) {
				w.fail("invariant 8: no snapshot keeps what %s has", was.Name)
			}
		}
		cuts := slices.DeleteFunc(slices.Clone(s.st.Snapshots[id]), func(x catalog.Snapshot) bool {
			return x.By != catalog.ByStandby
		})
		if len(cuts) > 3 {
			w.fail("invariant 7: %s has %d snapshots for the standby", v.Name, len(cuts))
		}
	}
}

// differ reports whether guests would see a difference.
func differ(a, b content) bool {
	return slices.ContainsFunc(a.differences(b), func(off int64) bool { return off < treeOffset })
}

func (w *world) checkPromoted(s *simSite, v catalog.Volume) {
	if len(s.frozen[v.RestoredFrom].differences(s.disks[v.ID].durable)) > 0 {
		w.fail("invariant 2: %s is not what it was at the recovery point", v.Name)
	}
	if last := w.written[w.other(s)][v.ID]; s.st.Pairing.Promotion.Switched && last != nil &&
		differ(last, s.disks[v.ID].durable) {
		w.fail("invariant 3: the planned move has lost a write to %s", v.Name)
	}
	if v.Share != (v.Name == share) || v.Share && s.st.Trees[v.ID].Check() != nil {
		w.fail("%s has not got its kind or its file tree", v.Name)
	}
	w.written[s][v.ID] = maps.Clone(s.disks[v.ID].durable)
}

func (w *world) checkPoints(s *simSite, before *catalog.State, b catalog.Body) {
	had, has := map[ids.ID]bool{}, map[ids.ID]bool{}
	for _, point := range before.Pairing.Points {
		had[point.ID] = true
	}
	for _, point := range s.st.Pairing.Points {
		if has[point.ID] = true; !had[point.ID] {
			w.checkNewPoint(s, point)
		}
		for _, p := range point.Volumes {
			if _, kept := s.st.SnapshotByID(p.Volume, p.Snapshot); !kept && s.st.Volumes[p.Volume].Standby != nil {
				w.fail("invariant 1: %s has lost its snapshot of %s", point.Name, p.Name)
			}
		}
	}
	made, _ := s.lastBody.(catalog.TakeSnapshot)
	for i, point := range before.Pairing.Points {
		isOld := i < len(before.Pairing.Points)-s.st.Pairing.Retention().Last
		if !has[point.ID] && !w.adminDeletes && (made.By != catalog.ByRecoveryPoint || !isOld || point.Pinned != "") {
			w.fail("invariant 6: %T has deleted %s", b, point.Name)
		}
	}
}

func (w *world) checkNewPoint(s *simSite, point catalog.RecoveryPoint) {
	cuts := map[string]ids.ID{}
	for _, p := range point.Volumes {
		x, _ := s.st.SnapshotByID(p.Volume, p.Snapshot)
		if x.Origin == nil {
			continue
		}
		cuts[p.Name] = x.Origin.Cut
		want := w.other(s).frozen[x.Origin.ID]
		for _, off := range want.differences(s.frozen[x.ID]) {
			if !slices.ContainsFunc(x.Origin.Unreadable, func(r block.Extent) bool {
				return r.Off < off+chunkSize && off < r.Off+r.Len && !point.Whole
			}) && w.forgeStream == nil {
				w.fail("invariants 1, 2 and 9: %s differs from its cut at %d of %s", point.Name, off, p.Name)
			}
		}
	}
	if cuts[diskA] != cuts[diskB] && !cuts[diskA].IsZero() && !cuts[diskB].IsZero() {
		w.fail("invariant 1: %s has the disks of one guest from different cuts", point.Name)
	}
	for name, cut := range cuts {
		if point.Whole && (cut != point.Cut || len(cuts) != len(point.Volumes)) {
			w.fail("invariant 1: %s is called whole, and has %s from another cut", point.Name, name)
		}
	}
}
