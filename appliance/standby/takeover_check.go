package standby

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// findObstacles returns all that would keep this standby from taking over now. A primary that is about to be demoted
// describes its present volumes in wanted.
func (m *Manager) findObstacles(ctx context.Context, st *catalog.State, wanted api.WantedCheck) (
	all []api.SiteObstacle) {
	add := func(kind, format string, a ...any) {
		all = append(all, api.SiteObstacle{Kind: kind, Text: boundAdvice(fmt.Sprintf(format, a...))})
	}
	wanted.Volumes = wanted.Volumes[:min(len(wanted.Volumes), catalog.MaxVolumes)]

	progress := "pmsapp task list at the standby shows how far it is"
	m.observe(func(o *observations) { progress = cmp.Or(o.trouble, progress) })

	if len(st.Pairing.Points) == 0 {
		add(api.ObstacleNoPoint, "the first copy is not complete; %s", progress)
	} else if names := copiesWithoutBase(st); len(names) > 0 {
		add(api.ObstacleNotCopied, "the first copy of %.60s is not complete; %s", humanize.Names(names), progress)
	}

	if names := takenNames(st, wanted.Volumes); len(names) > 0 {
		add(api.ObstacleNameTaken, "the standby has volumes of its own named %s; rename them there with pmsapp volume "+
			"rename", humanize.Names(names))
	}

	if names := unavailableCopies(st); len(names) > 0 {
		add(api.ObstacleUnavailable, "the copies of %s are unavailable; pmsapp status at the standby says why",
			humanize.Names(names))
	}

	// A primary of an earlier release warns only of the kinds that it knows.
	for _, why := range m.oversizedShares(st) {
		add(api.ObstacleUnavailable, "%s", why)
	}

	if hosts := m.cfg.Node.WaitingHosts(ctx); len(hosts) > 0 {
		add(api.ObstacleWaitingHosts, "hosts still try to reach the standby's suspended exports: %s; stop their "+
			"guests, log them out, and wait two minutes", humanize.Names(hosts))
	}

	for _, w := range slices.Concat(groupsOf(st)...) {
		if why := m.lastingObstacle(w); why != "" {
			add(api.ObstacleNotCopied, "%s cannot be copied: %s", w.Name, why)
		}
	}

	if pool, lacks := m.spaceLackingForMove(ctx, st, wanted); lacks > 0 {
		add(api.ObstacleNoSpace, "the last run needs about %s more in %s at the standby; grow the pool, replace it by "+
			"a larger one, or delete recovery points or snapshots there", humanize.FewBytes(lacks), pool)
	}

	return all[:min(len(all), maxObstacles)]
}

// copiesWithoutBase returns the volumes whose copies are unfinished, and build on no recovery point of the primary.
// Neither site knows how much time and space these will take.
func copiesWithoutBase(st *catalog.State) (names []string) {
	p := &st.Pairing

	for id, v := range st.StandbyVolumes() {
		c := v.Standby.Copy
		if _, isListed := p.Cut.Volume(id); c.IsComplete() || p.Cut != nil && !isListed {
			continue
		}

		lacksBase := c.Base.IsZero()
		if c.Stage == "" || !c.Reset.IsZero() { // After a planned move, this site's own data is the primary's, too.
			lacksBase = v.Standby.OwnName != "" && p.Switched == nil
		}
		if lacksBase {
			names = append(names, v.Standby.Name)
		}
	}

	slices.Sort(names)
	return names
}

// takenNames returns the names of the primary's volumes that this site's own volumes have.
func takenNames(st *catalog.State, present []api.CutVolume) []string {
	newest, _ := st.Pairing.PointNamed("")
	var needed []string
	for _, w := range present {
		needed = append(needed, w.Name)
	}
	for _, w := range newest.Volumes {
		if _, isPromotable := st.Promotable(w); isPromotable && len(present) == 0 {
			needed = append(needed, w.Name)
		}
	}

	return namesOf(slices.DeleteFunc(st.VolumesByName(), func(v catalog.Volume) bool {
		return v.Standby != nil || !slices.ContainsFunc(needed, func(name string) bool {
			return catalog.SameName(name, v.Name)
		})
	}))
}

func unavailableCopies(st *catalog.State) (names []string) {
	newest, _ := st.Pairing.PointNamed("")

	for _, w := range newest.Volumes {
		v := st.Volumes[w.Volume]
		if _, isPromotable := st.Promotable(w); isPromotable && (v.LastServed != st.Epoch || v.Foreign) {
			names = append(names, w.Name)
		}
	}

	return names
}

// lastingObstacle returns why this site does not take a volume, unless the next snapshot of the primary may change
// that.
func (m *Manager) lastingObstacle(w member) string {
	switch {
	case w.Snapshot.ID.IsZero():
		return ""
	case w.local.Standby == nil && m.troubleOf(w.ID).lacksSpace:
		return "" // A planned move has a smaller reserve, so spaceLackingForMove decides.
	case w.local.Standby == nil:
		return m.troubleOf(w.ID).why
	case len(w.copy().Of.Unreadable) > 0:
		return "the primary cannot read all of it, and a planned move needs every block; overwrite those that " +
			"pmsapp volume scrub finds there, or fail over"
	}

	return w.obstacle()
}

// spaceLackingForMove estimates how many bytes this site lacks for the last run of a planned move, and says where.
func (m *Manager) spaceLackingForMove(ctx context.Context, st *catalog.State, wanted api.WantedCheck) (where string,
	lacks int64) {
	copies, demand, newBytes, allBytes := st.StandbyVolumes(), spaceDemand{}, int64(0), int64(0)
	for _, w := range slices.Concat(groupsOf(st)...) {
		demand.add(w.local, snapshotCost)
	}

	for _, w := range wanted.Volumes {
		local, exists := copies[w.ID]
		if !exists {
			newBytes += newVolumeCost + boundedBytes(w.Used)
			continue
		}

		bytes := m.bytesToUpdate(local, w)
		demand.add(local, bytes)
		allBytes += bytes
	}

	pools := m.cfg.Node.Pools(ctx)
	place, lacks := demand.shortage(pools, moveReservePercent)
	if lacks > 0 || newBytes == 0 {
		return describePool(st, place), lacks
	}

	return "the pools of a node", newBytes + allBytes - spareSpace(pools, moveReservePercent)
}

// bytesToUpdate estimates the space that the changes of a volume take in its copy. A changed block takes its own size,
// either in a hole or for the block that it replaces. The index of the saved blocks and partly used units add to that.
func (m *Manager) bytesToUpdate(local catalog.Volume, w api.CutVolume) int64 {
	bytes := boundedBytes(w.Changed)
	if bytes > 0 {
		bytes += bytes/16 + 2*allocationUnit
	}

	if used, isKnown := m.cfg.Node.Used(local); isKnown {
		bytes = max(bytes, boundedBytes(w.Used)-used)
	}

	return bytes
}

// boundedBytes keeps the sums of the other site's figures from overflowing.
func boundedBytes(n int64) int64 { return min(max(n, 0), 1<<46) }
