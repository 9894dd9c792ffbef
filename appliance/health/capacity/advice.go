package capacity

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/poolspace"
)

// maxAdviceCommands is the maximum number of CLI commands in each list of deletions that Advice proposes.
const maxAdviceCommands = 3

// Advice says in full sentences how an admin can free space in a pool now. It first proposes to purge deleted volumes,
// which still use space although nobody uses them, and then to delete snapshots. Each group is sorted by the space
// freed, the largest first. Snapshots of unknown size get a sentence of their own, because they may hold most of the
// space. Unless these deletions surely meet the need, it also says how the pool gets more space (ReliefFor).
func (c Cluster) Advice(p Pool, need Need) string {
	st, used, now := c.State, c.Used, c.Now
	trash := inTrash(st, p.ID, used, now)
	free, mayFree := oldSnapshots(st, p.ID, used, now)
	all := append(trash, free...)
	text := lockedSnapshots(st, p.ID, used, now)
	if len(all)+len(mayFree)+len(clonesHoldingSpace(st, p.ID)) == 0 {
		text = append(text, c.ReliefFor(p, need).sentence())
		if some := purgeableVolumes(st, p.ID, now); len(some) > 0 {
			text = append(text, fmt.Sprintf("Or purge what nobody needs of %s: pmsapp volume delete NAME "+
				"--purge.", humanize.Names(some)))
		}
		return strings.Join(text, " ")
	}
	shown, maybe := all[:min(len(all), maxAdviceCommands)], mayFree[:min(len(mayFree), maxAdviceCommands)]
	if len(shown) > 0 {
		text = append(text, fmt.Sprintf("To get %s now, delete what you do not need of this: %s.", totalFreed(shown),
			deleteCommands(shown)))
	}
	if len(trash) > 0 {
		text = append(text, "A deleted volume keeps its space until it is purged.")
	}
	if len(maybe) > 0 {
		text = append(text, fmt.Sprintf("It is not known how much space these snapshots free: %s.",
			deleteCommands(maybe)))
	}
	if slices.ContainsFunc(maybe, func(d deletable) bool { return d.isUpperBound }) {
		text = append(text, "Some may free nothing, because an older snapshot that has to stay needs what they hold.")
	}
	if clones := clonesHoldingSpace(st, p.ID); len(clones) > 0 {
		text = append(text, fmt.Sprintf("Deleted snapshots keep their space there as long as clones share their "+
			"data: it becomes free when %s %s purged. pmsapp clone flatten frees it, too, but first copies the "+
			"rest, and stops when less than %d %% of the pool are free.", humanize.Names(clones),
			humanize.Plural(clones, "is", "are"), poolspace.HostReservePercent))
	}
	if more := len(all) - len(shown) + len(mayFree) - len(maybe); more > 0 {
		text = append(text, fmt.Sprintf("pmsapp volume list --trash and pmsapp snapshot list show %d more.", more))
	}
	if p.IsLimited || surelyFreed(shown) < need.Lacks {
		text = append(text, "That may not be enough.", c.ReliefFor(p, need).sentence())
	}
	return strings.Join(text, " ")
}

// purgeableVolumes names the volumes that have a replica in the pool and can be purged now. If the cluster has only one
// volume, it is not named, because an admin would hardly delete all data to free space.
func purgeableVolumes(st *catalog.State, pool ids.Pool, now time.Time) (some []string) {
	all := st.VolumesByName()
	if len(all) < 2 {
		return nil
	}
	for _, v := range all {
		there := slices.ContainsFunc(v.Replicas, func(p catalog.Place) bool { return p.Pool == pool })
		if there && !v.Share && st.MayDelete(v, true, now) == nil {
			some = append(some, v.Name)
		}
	}
	return some
}

// clonesHoldingSpace names the clones that still read from deleted snapshots in the pool. The space of these snapshots
// cannot be freed while the clones need them.
func clonesHoldingSpace(st *catalog.State, pool ids.Pool) (out []string) {
	clones := st.Clones()
	for _, list := range st.Snapshots {
		for _, x := range list {
			if !x.Hidden || !slices.Contains(x.CompleteIn, pool) {
				continue
			}
			for _, clone := range clones[x.ID] {
				out = append(out, clone.Name)
			}
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}
