package admin

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/events"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// lockedSnapshots says which snapshots hold room in a pool that nobody can free before their locks end. It names those
// that hold most.
func lockedSnapshots(st *catalog.State, pool ids.Pool, used usedSpace, now time.Time) (text []string) {
	type locked struct {
		catalog.Snapshot
		bytes int64 // -1: not known
	}
	var all []locked
	for _, list := range st.Snapshots {
		for _, x := range list {
			if !x.LockedUntil.After(now) || !slices.Contains(x.Whole, pool) {
				continue
			}
			bytes, known := used[replicaIn{x.Volume, pool}].Cuts[x.ID]
			if !known {
				bytes = -1
			}
			if !known || bytes >= worthwhile {
				all = append(all, locked{x, bytes})
			}
		}
	}
	slices.SortFunc(all, func(a, b locked) int {
		return cmp.Or(cmp.Compare(b.bytes, a.bytes), slices.Compare(a.ID[:], b.ID[:]))
	})
	for _, x := range all[:min(len(all), mostNamed)] {
		holds := ""
		if x.bytes >= 0 {
			holds = "holds " + room(x.bytes) + ", and "
		}
		text = append(text, fmt.Sprintf("Snapshot %s of %s %sis locked until %s: nobody can delete it before.", x.Name,
			cmp.Or(events.VolumeName(st, x.Volume), x.Volume.String()), holds,
			x.LockedUntil.UTC().Format("2006-01-02 15:04 MST")))
	}
	return text
}

// mayGoForGood names the volumes with a replica in a pool that can be purged now. If there is only one volume
// in the cluster it is not named, because an admin would hardly give up everything to get room.
func mayGoForGood(st *catalog.State, pool ids.Pool, now time.Time) (some []string) {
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
