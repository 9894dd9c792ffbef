package controller

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

const (
	// closeWait is how long volumes that move together wait for each other's mirrors to end.
	closeWait = 2 * time.Second
	// Each attempt to switch to the new pool pauses the I/O of hosts. So after an aborted attempt the leader backs off
	// exponentially, from switchMin to switchMax.
	switchMin, switchMax = time.Second, 5 * time.Minute
)

// isSwitching tells whether it is being decided which of two copies on a node is the replica of a volume. Meanwhile the
// volume is not served, and neither copy is deleted.
func (c *Core) isSwitching(v ids.Volume) bool {
	return slices.ContainsFunc(c.current.poolMoves.active, func(m *poolMove) bool {
		return m.stage != moveCopies && slices.Contains(m.volumes, v)
	})
}

// beginSwitch begins to switch the volumes of a move to their copies in the new pool, by draining their mirrors. If a
// volume cannot switch now, nothing is drained, and m.waits says why.
func (c *Core) beginSwitch(m *poolMove) {
	if !c.canRunPoolMove(m) || !slices.Equal(m.volumes, c.volumesOfMove(m)) || c.current.handOver != nil {
		return
	}
	for _, tv := range c.movingFamily(m) {
		if why := c.switchObstacle(m, tv); why != "" {
			m.waits = "volume " + tv.Name + " " + why
			return
		}
	}
	m.stage, m.until = moveCloses, c.now+closeWait
	for _, id := range m.volumes {
		if v := c.current.vols[id]; v != nil {
			v.stage, v.state, v.reason = draining, Draining, "a replica moves to another pool"
			v.isMoving = true
			c.emit(DrainMirror{Volume: id})
		}
	}
}

// switchObstacle returns why a volume cannot switch to the copy of its replica now, or "".
func (c *Core) switchObstacle(m *poolMove, tv *catalog.Volume) string {
	v := c.current.vols[tv.ID]
	if v == nil { // it is in the trash, so no mirror has shown that the replica is what the catalog says
		if kind, _, why := c.assessReplica(tv, m.from()); kind != good && hasPlaceOn(tv.InSync, m.node) {
			return "is in the trash, and has to be restored or purged, because " + why
		}
	}
	switch {
	case slices.Contains(tv.Retired, m.to()) || c.current.hasReplica(m.to(), tv.ID):
		return "has a former replica in the new pool, which is deleted first"
	case c.isSwitching(tv.ID) || c.hasReplicaCommand(tv.ID) || c.current.nodes[m.node].secondCopies.superseding.busy:
		return "is being changed"
	case v == nil:
		return ""
	case v.stage != open || v.holds != "":
		return "is not served"
	case tv.Rollback != nil:
		return "is being rolled back to a snapshot"
	case v.resyncOf(m.node) != nil && v.resyncOf(m.node).running:
		return "is being resynced on this node"
	case c.awaitsPartialResync(v, tv, m.from()):
		return "is resynced on this node first"
	case v.resize != nil || v.change.request != nil || c.snapshots.isUsing(tv.ID) || c.isBeingDeleted(tv.ID):
		return "is being changed"
	}
	return ""
}

// awaitsPartialResync tells whether the replica at p is about to get only what it has missed. The out-of-sync bitmaps
// name its present pool, so after a switch all its data would be compared. A resync that fails or is blocked is not
// waited for, because the move may be the remedy.
func (c *Core) awaitsPartialResync(v *vol, tv *catalog.Volume, p catalog.Place) bool {
	b, _ := tv.StaleReplicaIn(p.Pool)
	rs := v.resyncOf(p.Node)
	isStuck := rs != nil && (rs.err != "" || rs.obstacle.cause != "")

	return b.Synced && !isStuck && !c.isLeaving(tv, p.Node) && c.hasReadableMember(tv)
}

// driveSwitch advances the last phase of a move between pools, during which I/O is paused. Once the mirrors are closed,
// the node completes the copies, and then the catalog command SwitchPool makes them the replicas.
func (c *Core) driveSwitch(m *poolMove) {
	switch {
	case m.stage == moveCloses:
		c.sealWhenClosed(m)
	case m.stage != moveCommits:
	case m.applied:
		c.endSwitchIfApplied(m)
	case m.next.due(c.now, c.current.poolMoves.dueBy):
		b := catalog.SwitchPool{Epoch: c.current.epoch, Node: m.node, From: m.From, To: m.To, Volumes: m.volumes}
		c.proposeAttempt(&m.next, b, func(d Decided) {
			c.current.poolMoves.dueNow()
			if m.applied = d.Err == nil; resultOf(d.Err) == rejected {
				c.endSwitch(m, false)
			}
		})
	}
}

// sealWhenClosed tells the node to complete the copies (SealMove). It first waits until nothing can change the replicas
// any more: their mirrors are closed, no snapshot is being made or transferred, and no peer command that creates, grows
// or deletes one of them is in flight.
func (c *Core) sealWhenClosed(m *poolMove) {
	isUsed := func(id ids.Volume) bool {
		v := c.current.vols[id]
		return v != nil && (v.stage != closing || !v.isClosed) || c.snapshots.isUsing(id) || c.hasReplicaCommand(id)
	}
	switch {
	case c.now >= m.until || !c.canRunPoolMove(m):
		c.endSwitch(m, false)
		return
	case slices.ContainsFunc(m.volumes, isUsed):
		c.current.poolMoves.dueBy(c.now + reopenBatchWait)
		return
	}
	m.stage = moveSeals
	for _, id := range m.volumes {
		// The server is fenced, because its mirror may still be running.
		if v := c.current.vols[id]; v != nil && v.server != c.self {
			c.raiseGeneration(id, true, v.lost)
		}
	}
	n := c.current.nodes[m.node]
	session := n.attempt
	c.send(m.from(), m.command(peer.SealMove), func(ev CommandDone) {
		c.current.poolMoves.dueNow()
		c.notePoolMoveFailure(m, ev)
		if ev.Err != nil || n.attempt != session || !c.canRunPoolMove(m) {
			c.endSwitch(m, false)
			return
		}
		for _, id := range m.volumes {
			rep, _ := c.current.replicaAt(m.from(), id)
			rep.Spec.Volume, rep.Spec.Pool = id, m.To
			c.fencedPool(m.to()).put(rep)
		}
		m.stage, m.next = moveCommits, retryTask{}
	})
}

// endSwitchIfApplied ends a switch once the catalog's view shows the SwitchPool. Until then the view lists the replicas
// in the old pool, so ending the switch earlier would let the cleanup delete the new replicas as surplus copies.
func (c *Core) endSwitchIfApplied(m *poolMove) {
	for _, id := range m.volumes {
		if tv := c.anyVolume(id); tv != nil && tv.HasReplicaIn(m.From) {
			return
		}
	}
	a := c.moveArgs(m, event.Ended)
	a.Others, a.Bytes = int64(len(m.volumes)-1), m.state.Done
	named := m.Volume
	if named.IsZero() {
		named = m.volumes[0]
	}
	c.logEvent(event.PoolMove, named, m.node, a)
	c.endSwitch(m, true)
}

// endSwitch ends an attempt to switch to the new pool, successful or not. The volumes of the move may then be reopened,
// with their replicas in the pool that the catalog lists.
func (c *Core) endSwitch(m *poolMove, isSwitched bool) {
	if n := c.current.nodes[m.node]; n != nil && m.stage != moveCloses {
		n.sealed = c.nextID()
		n.pollNext, n.poll = true, backoff{}
	}
	for _, id := range m.volumes {
		if v := c.current.vols[id]; v != nil && v.stage == closing {
			v.until = c.now + reopenWait
		}
	}
	m.stage, m.applied, m.state.Ready = moveCopies, false, false
	if isSwitched {
		m.volumes, m.state, m.backoff = nil, peer.MoveState{}, backoff{}
	} else {
		m.backoff.increase(c.now, switchMin, switchMax)
	}
	c.recheckAll()
	c.wakeAt(c.now)
}

// anyVolume returns a volume, even if it is in the trash, or nil.
func (c *Core) anyVolume(id ids.Volume) *catalog.Volume {
	if tv := c.byID[id]; tv != nil {
		return tv
	}
	if i := slices.Index(c.view.Trash, id); i >= 0 {
		return &c.view.Trashed[i]
	}
	return nil
}
