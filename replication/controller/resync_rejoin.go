package controller

import (
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// A replica of a former lineage rejoins its volume with its data and its snapshots: it takes the present lineage, and
// is resynced like a stale one (invariant 15; DESIGN.md, "A replica that rejoins").

// canRejoin tells whether the replica at p is of a former lineage, and can be resynced without being recreated.
func (c *Core) canRejoin(tv *catalog.Volume, p catalog.Place) bool {
	kind, rep, _ := c.assessReplica(tv, p)
	if kind != foreign || rep.Foreign || rep.Spec.Region != tv.Region {
		return false
	}

	// No resync would compare what it has beyond the end of the volume, or what it reads from another source.
	mayHaveExcess := rep.Spec.Size > tv.Size && tv.Diverged(historyOf(p, rep))
	hasOtherSource := !rep.Spec.Source.IsZero() && rep.Spec.Source != sourceOf(tv)

	return !mayHaveExcess && !hasOtherSource
}

// rejoinReplica gives the replica at p the volume's lineage, and continues its resync. Unless the out-of-sync bitmaps
// are proved to be valid for it, the replica also gets a new birth id, so that all of it is compared.
func (c *Core) rejoinReplica(v *vol, tv *catalog.Volume, rs *resync, p catalog.Place) {
	rep, _ := c.replicaAt(p, tv.ID)
	command := peer.Command{Kind: peer.SetLineage, Volume: tv.ID, Spec: rep.Spec,
		Strict: !tv.DescendsFrom(historyOf(p, rep))}
	command.Spec.Lineage = tv.Lineage

	c.send(p, command, func(ev CommandDone) {
		now, isFound := c.replicaAt(p, v.id)
		if ev.Err == nil && isFound {
			now.Spec.Lineage = command.Spec.Lineage
			c.fencedPool(p).put(now)
		}

		c.afterResyncStep(v, rs, p, ev.Err, func(tv *catalog.Volume) { c.prepareCopy(v, tv, rs, p) })
	})
}
