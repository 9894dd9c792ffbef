package controller

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// unfencedRemoval is the RemoveUnfenced command that is under way, or whose outcome is unknown. It removes from all
// in-sync sets the members that could not be fenced. Only one is under way at a time.
type unfencedRemoval struct {
	commit retryTask
	// The map pools contains the pools that an undecided RemoveUnfenced lists for removal: the command in flight, or an
	// earlier one whose outcome is unknown. Their replicas may leave the in-sync sets at any moment.
	pools map[ids.Pool]bool
}

// hasUndecidedRemoval tells whether a RemoveUnfenced that is not decided yet may remove a member of a volume. Until it
// is decided, the volume is not served.
func (c *Core) hasUndecidedRemoval(v *catalog.Volume) bool {
	return slices.ContainsFunc(v.InSync, func(m catalog.Place) bool { return c.current.removal.pools[m.Pool] })
}

// removeUnfenced removes the members that were not fenced in time from the sets of all volumes, by a single command
// (invariant 7). The command names pools, and affects every volume with a member in them. So it does not name a pool
// that an open mirror uses, because only the mirror may change the in-sync set of its volume. The members of other
// volumes in such a pool are removed one by one.
func (c *Core) removeUnfenced(p *volumePlan) {
	m := &c.current.removal
	hasUndecided := len(m.pools) > 0 || len(c.maybeRemoved) > 0
	if len(p.overdue) == 0 && !hasUndecided || !m.commit.due(c.now, c.current.judge.dueBy) {
		return
	}
	remove, order := make(map[ids.Pool]bool), []ids.Pool(nil)
	var idle []catalog.IdleVolume
	for _, e := range p.overdue {
		if e.isEligible {
			idle = append(idle, catalog.IdleVolume{Volume: e.v.id, MinSeq: e.minSeq})
		}

		switch {
		case p.inUse[e.member.Pool] || allSpared(e.helpers, p.waiting):
			c.planMemberRemoval(e.v, e.memberRemoval, p)
		case !remove[e.member.Pool] && !allSpared(e.helpers, p.spared):
			remove[e.member.Pool] = true
			order = append(order, e.member.Pool)
		}
	}
	if len(order) == 0 && !hasUndecided {
		return
	}
	// If the outcome of an earlier RemoveUnfenced or RemoveNode is unknown, the command is proposed even if it removes
	// nothing. Raft decides proposals in order, so once the new one is decided, the earlier one is decided, too.
	cmd := catalog.RemoveUnfenced{Epoch: c.current.epoch, Remove: order, Reason: "not fenced"}
	for _, n := range c.current.order {
		for _, id := range n.listed {
			if n.up && !n.pools[id].Busy && !p.spared[id] && !remove[id] {
				cmd.Fenced = append(cmd.Fenced, id)
			}
		}
	}
	for _, id := range order {
		m.pools[id] = true
	}

	var body catalog.Body = cmd
	if len(idle) > 0 {
		body = catalog.RemoveIdleUnfenced{Removal: cmd, Volumes: idle}
	}
	c.proposeAttempt(&m.commit, body, func(d Decided) { c.removalDecided(len(order), d) })
}

// allSpared tells whether all good members of a volume (the parameter helpers) are in pools of the set spared. A
// RemoveUnfenced must not list those pools as fenced, so it could not remove this volume's unfenced members.
func allSpared(helpers []catalog.Place, spared map[ids.Pool]bool) bool {
	return !slices.ContainsFunc(helpers, func(h catalog.Place) bool { return !spared[h.Pool] })
}

// removalDecided is called with the outcome of a RemoveUnfenced. The parameter named is the number of pools that the
// command listed as not fenced.
func (c *Core) removalDecided(named int, ev Decided) {
	what := resultOf(ev.Err)
	if what != unknown {
		clear(c.current.removal.pools)
		c.settleNodeRemovals(ev.ID)
	}
	if what == applied && named > 0 {
		c.logEvent(event.MembersRemoved, ids.Volume{}, ids.Node{}, event.Args{Case: event.Pools, Count: int64(named),
			Others: int64(len(ev.Outcome.Left))})
	}
}

// removeMembers proposes to remove single members from their in-sync sets. The state machine rejects such a command if
// the set has changed since it was judged, or if the member is the last one.
func (c *Core) removeMembers(p *volumePlan) {
	cur := c.current
	for _, e := range p.expel {
		if cur.expels >= c.cfg.Removals {
			return // when one of them is decided, the volumes are judged again
		}
		if e.v.expel.busy {
			continue // two members of the volume have to leave, but only one at a time
		}
		cur.expels++
		c.proposeAttempt(&e.v.expel, e.command(cur.epoch), func(d Decided) {
			cur.expels--
			c.memberRemovalDecided(e.v, e.memberRemoval, resultOf(d.Err))
		})
	}
}

// command returns the catalog command that removes the member alone.
func (e plannedRemoval) command(epoch uint64) catalog.Body {
	cmd := catalog.RemoveMember{Epoch: epoch, Volume: e.v.id, Version: e.version, Node: e.member.Node, Reason: e.why}
	if e.isEligible {
		return catalog.RemoveIdleMember{Removal: cmd, MinSeq: e.minSeq}
	}

	return cmd
}

// memberRemovalDecided is called with the outcome of a RemoveMember.
func (c *Core) memberRemovalDecided(v *vol, e memberRemoval, what proposalResult) {
	v.undecided = nil
	if what == unknown {
		v.undecided = &e
	}
	if what == applied {
		c.logEvent(e.kind, v.id, e.member.Node, event.Args{Why: e.why})
	}
}
