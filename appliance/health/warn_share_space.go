package health

import (
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/poolspace"
)

// sharesFilling finds the shares that are low on space or almost full, by the same thresholds as for pools.
func sharesFilling(f Facts) (out []warning.Warning) {
	for _, v := range f.Volumes {
		tree := f.State.Trees[v.ID]
		if tree == nil || f.State.Volumes[v.ID].Hidden != nil {
			continue
		}

		share, size, free := warning.Volume(v.Name), tree.Size(), tree.Size()-tree.Used()
		if !poolspace.IsLow(size, free, true) {
			continue
		}
		level := warning.ShareLevel{Percent: poolspace.PercentFull(size, free), Free: free}

		_, wasFull := f.notified(warning.ShareFull.Kind, share)
		isFull := poolspace.NeedsWarning(size, free, wasFull)
		if isFull {
			out = append(out, warning.ShareFull.About(share, level))
		}

		// The earlier warning stays when the share gets full, because its end would be mailed as good news.
		_, wasLow := f.notified(warning.ShareLow.Kind, share)
		if wasLow || (!isFull && poolspace.IsLow(size, free, false)) {
			out = append(out, warning.ShareLow.About(share, level))
		}
	}

	return out
}
