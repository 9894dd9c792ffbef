package standby

import (
	"cmp"
	"context"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// The copy of a linked clone begins as a clone of its template's copy. It is then compared by hashes, like any volume
// without a base. So a wrong template costs bytes, and never gives wrong data.

// ancestorsOf returns the parent of a clone, the parent of that, and so on.
func ancestorsOf(st *catalog.State, v catalog.Volume) (all []catalog.Volume) {
	for v.Source != nil && len(all) < catalog.MaxChain {
		parent, exists := st.Volumes[v.Source.Volume]
		if !exists {
			break
		}
		all, v = append(all, parent), parent
	}

	return all
}

// describeClones gives each family of paired volumes one template: the volume nearest to its root. Among siblings,
// that is one which the standby has, with the fewest writes of its own. It also adds the data that clones read from
// their sources to their used bytes.
func (m *Manager) describeClones(st *catalog.State, paired []catalog.Volume, out []api.CutVolume) {
	ancestors, families := make([][]catalog.Volume, len(paired)), map[ids.Volume][]int{}
	for i, v := range paired {
		ancestors[i] = ancestorsOf(st, v)
		root := slices.Concat([]catalog.Volume{v}, ancestors[i])[len(ancestors[i])]
		families[root.ID] = append(families[root.ID], i)
	}

	for _, family := range families {
		first := slices.MinFunc(family, func(a, b int) int {
			return cmp.Or(len(ancestors[a])-len(ancestors[b]), newness(st, paired[a])-newness(st, paired[b]),
				cmp.Compare(out[a].Used, out[b].Used), slices.Compare(paired[a].ID[:], paired[b].ID[:]))
		})
		template := paired[first]

		for _, i := range family {
			w, common := &out[i], int64(0)
			for _, ancestor := range ancestors[i] {
				common, _ = m.cfg.Node.Used(ancestor) // The last one is the root.
				w.Used += common
			}
			w.Used = min(w.Used, w.Size)

			if i != first && !w.Share && template.VisibleSize() <= w.Size {
				w.Template, w.Shared = template.ID, min(common, w.Used)
			}
		}
	}
}

// newness is 0 for a volume of which the standby still needs an earlier snapshot than the newest, and otherwise 1.
func newness(st *catalog.State, v catalog.Volume) int {
	isEarlier := func(x catalog.Snapshot) bool {
		return x.By == catalog.ByStandby && x.Group != st.Pairing.Invitation.Cut
	}
	if slices.ContainsFunc(st.Snapshots[v.ID], isEarlier) {
		return 0
	}

	return 1
}

// discountChangedTemplates refines the estimate of the first copy: what a template has overwritten since it was cloned
// travels for each clone.
func (m *Manager) discountChangedTemplates(ctx context.Context, st *catalog.State, volumes []api.CutVolume) {
	ctx, cancel := context.WithTimeout(ctx, shortCall)
	defer cancel()

	changed := map[ids.ID]int64{} // by the source snapshots
	for i, w := range volumes {
		clone := st.Volumes[w.ID]
		chain := slices.Concat([]catalog.Volume{clone}, ancestorsOf(st, clone))
		if len(chain) < 2 || chain[len(chain)-1].ID != w.Template {
			continue
		}

		x, _ := st.SourceOf(chain[len(chain)-2])
		if _, isKnown := changed[x.ID]; !isKnown {
			changed[x.ID], _ = m.differingBytes(ctx, x, w.Shared) // After an error, what was counted has to do.
		}
		volumes[i].Shared = max(w.Shared-changed[x.ID], 0)
	}
}

// bytesToCopy estimates how many bytes the first copy of a volume brings to this site.
func bytesToCopy(w api.CutVolume) int64 {
	return boundedBytes(boundedBytes(w.Used) - boundedBytes(w.Shared))
}

// sourceFor returns the snapshot as whose clone the copy of a volume can begin, or nil.
func sourceFor(st *catalog.State, template catalog.Volume, w catalog.CutVolume) *catalog.CloneSource {
	x := st.NewestPointSnapshot(template.ID)
	if x.ID.IsZero() || template.Share || template.Logical != w.Logical || x.VisibleSize() > w.Snapshot.Size {
		return nil
	}

	return &catalog.CloneSource{Volume: template.ID, Snapshot: x.ID, Size: x.Size}
}

// comingTemplates returns the volumes that have no recovery point yet, and whose first copy is making progress. Their
// clones wait for that. No member of their groups waits for a template itself, so nothing waits in a circle.
func comingTemplates(st *catalog.State, isPaused func(ids.Volume) bool) map[ids.Volume]bool {
	isComing := map[ids.Volume]bool{}
	mayHoldUp := func(m member) bool {
		isCreated := m.local.Standby != nil
		return m.Snapshot.ID.IsZero() || isPaused(m.ID) || m.copy().Stage == catalog.CopyFailed ||
			isCreated && m.obstacle() != "" || !isCreated && !m.Template.IsZero()
	}

	for _, g := range groupsOf(st) {
		if slices.ContainsFunc(g, mayHoldUp) {
			continue
		}

		for _, m := range g {
			isComing[m.ID] = st.NewestPointSnapshot(m.local.ID).ID.IsZero()
		}
	}

	return isComing
}
