package capacity

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// lockedSnapshots describes the locked snapshots in a pool, whose space nobody can free before their locks expire. It
// names the largest ones.
func lockedSnapshots(st *catalog.State, pool ids.Pool, used Used, now time.Time) (text []string) {
	type locked struct {
		catalog.Snapshot
		bytes int64 // -1: not known
	}
	var all []locked
	for _, list := range st.Snapshots {
		for _, x := range list {
			if !x.IsLocked(now) || !slices.Contains(x.CompleteIn, pool) {
				continue
			}
			bytes, known := used[replicaIn{x.Volume, pool}].Points[x.ID]
			if !known {
				bytes = -1
			}
			if !known || bytes >= minFreedBytes {
				all = append(all, locked{x, bytes})
			}
		}
	}
	slices.SortFunc(all, func(a, b locked) int {
		return cmp.Or(cmp.Compare(b.bytes, a.bytes), slices.Compare(a.ID[:], b.ID[:]))
	})
	for _, x := range all[:min(len(all), humanize.MostNamed)] {
		holds := ""
		if x.bytes >= 0 {
			holds = "holds " + humanize.Bytes(x.bytes) + ", and "
		}
		until := x.LockEnd().UTC().Format("2006-01-02 15:04 MST")
		if !x.TimedLock.IsRunning() && !x.LockedUntil.After(now) {
			until = "the warning about that volume is acknowledged"
		}
		text = append(text, fmt.Sprintf("Snapshot %s of %s %sis locked until %s: nobody can delete it before.", x.Name,
			volumeName(st, x.Volume), holds, until))
	}
	return text
}

// volumeName returns the name of a volume, which may be in the trash.
func volumeName(st *catalog.State, id ids.Volume) string {
	return cmp.Or(st.Volumes[id].Name, st.Trash[id].Volume.Name, id.String())
}
