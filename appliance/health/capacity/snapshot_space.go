package capacity

import (
	"fmt"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// SnapshotFills is called after a user has taken a snapshot of v. It returns a warning with advice if one of the
// volume's pools has little free space, and otherwise "". c.State is from before the snapshot, so that the advice does
// not propose to delete it.
func (c Cluster) SnapshotFills(v catalog.Volume) string {
	p, known := Fullest(v.InSync, c.Pools)
	keeps := c.maxSnapshotBytes(v)
	if !known || !mayFill(p, keeps) {
		return ""
	}
	return fmt.Sprintf("Space is short: %s are free in pool %s of node %s, and the snapshot keeps what hosts "+
		"overwrite in %s from now on, up to %s. %s", humanize.FewBytes(p.Free), p.Path, c.nodeOf(p), v.Name,
		humanize.FewBytes(keeps), c.Advice(p, Need{v.ID, keeps + p.HostReserve() - p.Free}))
}

// LockFills checks whether locked snapshots of the given volumes could fill a pool. Nobody could then delete them to
// free space until their lock expires. It returns the endangered pool with the least free space, and the text of a
// warning. The text is empty if no pool is endangered.
func (c Cluster) LockFills(volumes []catalog.Volume, until time.Time) (worst Pool, text string) {
	for _, p := range c.Pools {
		var there []string // the volumes with a replica in the pool
		var keeps int64
		for _, v := range volumes {
			if p.Has(v.Replicas) {
				there, keeps = append(there, v.Name), keeps+c.maxSnapshotBytes(v)
			}
		}
		if len(there) == 0 || p.Size <= 0 || !mayFill(p, keeps) || text != "" && p.Free >= worst.Free {
			continue
		}
		worst, text = p, fmt.Sprintf("Space is short: %s are free in pool %s of node %s, and a snapshot keeps what "+
			"hosts overwrite in %s from now on, up to %s. When the pool is full, hosts cannot write. Until %s nobody "+
			"can delete the snapshot to free some space.", humanize.FewBytes(p.Free), p.Path,
			c.nodeOf(p),
			humanize.Listed(there, "and"), humanize.FewBytes(keeps), until.Format("2006-01-02 15:04"))
	}
	return worst, text
}

// maxSnapshotBytes returns how many bytes a snapshot of a volume can grow to.
func (c Cluster) maxSnapshotBytes(v catalog.Volume) int64 {
	if data, _ := c.Used.Of(v); data != nil {
		return *data
	}
	return v.Size
}

// mayFill tells whether to warn that a snapshot may fill a pool. The parameter keeps is the largest size in bytes to
// which the snapshot can grow. The result is true if two conditions hold: the pool is at least poolspace.LowPercent
// full, and the snapshot alone could use all free space except the reserve for hosts.
func mayFill(p Pool, keeps int64) bool {
	return (p.Size-p.Free)*100 >= p.Size*softThresholds()[1] && keeps > p.Free-p.HostReserve()
}
