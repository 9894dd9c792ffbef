package controller

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	placing "github.com/pmsapp/pmsapp/replication/placement"
)

// This file decides whether a new volume may begin with fewer replicas than it is to have. See "Replicas that a volume
// lacks" in DESIGN.md.

// lacksOnlyAbsentNodes tells whether a volume has too few places only because nodes or pools are offline or in
// maintenance. That is not so if a node that answers is too full.
func (c *Core) lacksOnlyAbsentNodes(places []catalog.Place, refused []placing.Refusal, wanted int) bool {
	absent, full := map[ids.Node]bool{}, map[ids.Node]bool{}

	for _, r := range refused {
		switch {
		case catalog.HasNode(places, r.Place.Node):
		case r.Why == placing.NodeInMaintenance, r.Why == placing.PoolOffline && !c.isFenced(r.Place):
			absent[r.Place.Node] = true
		case r.Why == placing.PoolTooFull, r.Why == placing.PoolOverprovisioned:
			full[r.Place.Node] = true
		}
	}

	for n := range full {
		if !absent[n] {
			return false
		}
	}

	return len(places) > 0 && len(places)+len(absent) >= wanted
}

// whyNotDegraded returns the end of a refusal if the missing replicas would not be added as requested, or else "".
func (c *Core) whyNotDegraded(ev *CreateVolume) string {
	const lead = "; it cannot begin with fewer replicas, because "

	isUnnamed := func(n catalog.NodeView) bool { return len(n.Pools) > 0 && !slices.Contains(ev.On, n.ID) }

	switch {
	case !c.view.MayCreateDegraded:
		return lead + "the upgrade is not finished"
	case c.cfg.ReplaceAfter == 0:
		return lead + "with replace_after = 0 nothing would add the others"
	case len(ev.On) > 0 && slices.ContainsFunc(c.view.Nodes, isUnnamed):
		return lead + "the others might be added on nodes that were not named"
	}

	return ""
}
