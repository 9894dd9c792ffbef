package controller

import (
	"errors"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// driveTakeOver proposes a take-over, unless one is under way or done (invariant 6). With a take-over, this node
// begins to lead under a new epoch.
func (c *Core) driveTakeOver() {
	if cur := c.current; cur != nil && (cur.applied || cur.takeOver != 0) {
		return
	}
	if c.now < c.takeOverBackoff.next {
		c.wakeAt(c.takeOverBackoff.next)
		return
	}
	// The first take-over may fail because a node knows a higher epoch that this leader could not know. So the second
	// one follows without a pause.
	if c.takeOverTries++; c.takeOverTries > 2 {
		c.takeOverBackoff.increase(c.now, c.cfg.RetryMin, c.cfg.RetryMax)
	}
	c.highestEpoch++
	c.current = &epochState{
		common: c.common, epoch: c.highestEpoch, nodes: make(map[ids.Node]*node), suspected: c.suspected,
		distrusted: c.distrusted, generations: make(map[ids.Volume]generation),
		takeOver: c.nextID(), judge: scanSchedule{at: never}, resync: scanSchedule{at: never},
		places:   scanSchedule{at: never},
		vols:     make(map[ids.Volume]*vol, len(c.view.Volumes)),
		removal:  unfencedRemoval{pools: make(map[ids.Pool]bool)},
		commands: make(map[uint64]pendingCommand), retired: make(map[ids.Volume]retirement),
		proposals: make(map[uint64]func(Decided)), cleaning: make(map[replicaKey]*retryTask),
		gettingReplica: make(map[ids.Volume]bool),
	}
	c.emit(Propose{ID: c.current.takeOver, P: catalog.TakeOver{Node: c.self, Epoch: c.current.epoch}})
}

// checkApplied begins the epoch when the view shows its take-over. Then the take-over is
// committed, and everything before it is applied here. The nodes are fenced next.
func (c *Core) checkApplied() {
	cur := c.current
	switch {
	case c.view.Epoch == cur.epoch && c.view.Leader == c.self:
		c.settleNodeRemovals(cur.takeOver)
		cur.applied, cur.began, cur.takeOver = true, c.now, 0
		c.logEvent(event.TookOver, ids.Volume{}, c.self, event.Args{Count: int64(len(c.view.Volumes)),
			Epoch: uint64(cur.epoch)})
		c.adoptView()
	case c.view.Epoch >= cur.epoch:
		c.current = nil // another take-over has this epoch or a higher one
	}
}

// takeOverDecided is called when the proposal of TakeOver has ended and the view does not show that it was applied.
// If the outcome is unknown, it may still be applied, and then the epoch begins. If it is not applied soon, a second
// take-over, with a higher epoch, is proposed after a pause. Even if both are applied, Raft applies the one with the
// higher epoch last.
func (c *Core) takeOverDecided(err error) {
	c.current.takeOver = 0
	if err == nil || errors.Is(err, catalog.ErrUnknown) {
		c.takeOverBackoff.increase(c.now, c.cfg.RetryMin, c.cfg.RetryMax)
		return
	}
	c.noteRejection(err)
	c.current = nil
}

// noteRejection remembers the catalog's epoch if a proposal was rejected. It returns whether the proposal was
// rejected because it named another epoch.
func (c *Core) noteRejection(err error) bool {
	if rej, ok := errors.AsType[*catalog.Rejection](err); ok {
		c.highestEpoch = max(c.highestEpoch, rej.Epoch)
		return rej.Why == catalog.WrongEpoch
	}
	return false
}

// endEpoch closes all mirrors and then all sessions, and answers the admins who wait. Nothing more is done under this
// epoch. If this node still leads, driveTakeOver begins the next epoch.
func (c *Core) endEpoch(why string) {
	cur := c.current
	if cur == nil {
		return
	}
	c.current = nil
	if cur.applied && c.now >= cur.began+4*c.cfg.RetryMax {
		c.takeOverBackoff, c.takeOverTries = backoff{}, 0
	}
	for _, v := range cur.list {
		if v.hasMirror() {
			c.emit(CloseMirror{Volume: v.id, Cause: why})
		}
	}
	for _, n := range cur.order {
		if n.attempt != 0 {
			c.emit(CloseSession{Attempt: n.attempt, Node: n.id})
		}
	}
	c.failAdminRequests(cur, why)
}

// refusedBy ends the epoch because a node, or one of its pools, has accepted a higher epoch. It records that epoch, so
// that the next take-over uses a still higher one, which the node will accept (invariant 6).
func (c *Core) refusedBy(n ids.Node, accepted peer.Epoch) {
	c.highestEpoch = max(c.highestEpoch, accepted)
	c.logEvent(event.EpochRefused, ids.Volume{}, n, event.Args{Epoch: uint64(accepted)})
	c.endEpoch("a higher epoch is known")
}

// decided handles the outcome of a Raft proposal: it calls the callback that was passed to Core.propose. If the
// proposal was made in a former epoch, nothing is called.
func (c *Core) decided(ev Decided) {
	cur := c.current
	if cur == nil {
		c.noteRejection(ev.Err)
		return
	}
	end := cur.proposals[ev.ID]
	delete(cur.proposals, ev.ID)
	switch {
	case ev.ID == cur.takeOver && !cur.applied:
		c.takeOverDecided(ev.Err)
	case end == nil:
	case c.noteRejection(ev.Err):
		c.endEpoch("the catalog has another epoch")
	default:
		end(ev)
	}
}

// sortNodes sorts nodes by their ids.
func sortNodes(ns []*node) {
	slices.SortFunc(ns, func(a, b *node) int { return slices.Compare(a.id[:], b.id[:]) })
}
