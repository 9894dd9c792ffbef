package capacity

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file checks the space for flattening a clone, which copies the data that the clone shares with its source
// snapshot. Each replica makes the copy inside its own pool. If that filled the pool, hosts could no longer allocate
// blocks there. So the space is checked before the copy begins.

// Copy describes the space that the flatten of one clone needs.
type Copy struct {
	Needs    int64      // how many bytes the flatten needs in each pool
	Pools    []ids.Pool // the pools in which the clone has replicas, or may get them
	Replicas int        // how many replicas the clone has, or will have
}

// tooFull returns the pool that is furthest from having enough free space for the flatten. The result lacks is the
// number of bytes missing there, or 0 if all pools have enough space. If there are more candidate pools than replicas,
// it assumes that the replicas go to the pools with the most free space.
func (c Copy) tooFull(space Cluster) (worst Pool, lacks int64) {
	if c.Needs == 0 {
		return worst, 0
	}
	lack := func(p Pool) int64 { return c.Needs - space.Unclaimed(p) }
	own := slices.DeleteFunc(slices.Clone(space.Pools), func(p Pool) bool { return !slices.Contains(c.Pools, p.ID) })
	slices.SortFunc(own, func(a, b Pool) int {
		return cmp.Or(cmp.Compare(lack(a), lack(b)), slices.Compare(a.ID[:], b.ID[:]))
	})
	if n := min(c.Replicas, len(own)); n > 0 && lack(own[n-1]) > 0 {
		return own[n-1], lack(own[n-1])
	}
	return worst, 0
}

// CopyFills tells whether flattening a clone might leave a pool with less free space than its reserve for the writes of
// hosts. The clone need not exist yet. Pools whose free space is not known are ignored.
func (c Cluster) CopyFills(clone catalog.Volume, x Copy) (s Shortage, fills bool) {
	p, lacks := x.tooFull(c)
	if lacks == 0 {
		return s, false
	}
	others := describeClaim(c.Claims[p.ID])
	s.Text = fmt.Sprintf("the data of %s is not copied, because hosts might soon have no space to write: the copy "+
		"needs %s in pool %s of node %s, where %s are free%s; another %s have to stay free there for what hosts write",
		clone.Name, humanize.FewBytes(x.Needs), p.Path, c.nodeOf(p), humanize.FewBytes(p.Free), others,
		humanize.FewBytes(p.HostReserve()))
	s.Todo = c.withVolume(clone).Advice(p, Need{clone.ID, lacks}) // with the clone, the advice spares its source
	return s, true
}
