package controller

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	placing "github.com/pmsapp/pmsapp/replication/placement"
)

// Unplaceable returns the volumes that lack a replica, or have one that is to be drained, and for which the leader has
// no place. The values say why. A volume is left out as long as the leader may still find a place by itself.
func (r *Controller) Unplaceable() map[ids.Volume]string {
	r.mu.Lock()
	defer r.mu.Unlock()

	return r.core.unplaceable()
}

func (c *Core) unplaceable() map[ids.Volume]string {
	isAwaited := func(n NodeStatus) bool { return !n.Reachable || len(n.Busy) > 0 }
	nodes := c.nodeStatuses()
	if len(nodes) == 0 || slices.ContainsFunc(nodes, isAwaited) {
		return nil
	}

	all := map[ids.Volume]string{}
	for i := range c.view.Volumes {
		tv := &c.view.Volumes[i]
		if why := c.whyNoPlace(tv); why != "" {
			all[tv.ID] = why
		}
	}

	return all
}

// whyNoPlace plans again, because a node or a pool may have been added since the leader has last looked.
func (c *Core) whyNoPlace(tv *catalog.Volume) string {
	goal := placing.NewReplicas{Volume: tv}
	drained := slices.IndexFunc(tv.Replicas, c.isPoolDraining)

	switch {
	case len(tv.Leaving) > 0 || slices.ContainsFunc(tv.Retired, c.isFenced):
		return ""
	case drained >= 0 && catalog.MovesOutOf(c.view.PoolMoves, tv.ID, tv.Replicas[drained].Pool):
		return ""
	case drained >= 0 && c.autoMoves.loggedNoPlace[tv.ID]: // The leader has also tried the pools of the same node.
		goal.Instead = tv.Replicas[drained].Node
	case tv.MissingReplicas() == 0:
		return ""
	case c.cfg.ReplaceAfter == 0:
		return "automatic rebuilds are switched off; pmsapp volume replica add makes the replica"
	}

	var space []Space
	answer := &c.autoMoves.space
	if _, isMeasured := answer.sizes[tv.ID]; isMeasured && answer.fresh && c.now < answer.at+2*maxSpaceAge {
		goal.Size, space = c.copySize(tv), c.spaceLeft()
	}

	places, refused := c.place(goal, space)
	if len(places) > 0 {
		return ""
	}

	return "there is no place for a new replica of " + tv.Name + ": " + c.describeRefusals(refused.Refused)
}
