package controller

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// resync is the state of one replica that is being brought back into the in-sync set of an open volume (invariant
// 15). Its steps are in resync_steps.go.
type resync struct {
	node         ids.Node     // the node of the replica
	running      bool         // an attempt is under way
	isReturn     bool         // that attempt runs beside others (resync_returns.go)
	recreating   bool         // the replica is being recreated, so its snapshots do not count any more
	loses        event.Args   // for the event log: the snapshots that are lost by recreating it
	isCompared   bool         // an attempt has compared all of it, and has left out only unreadable blocks
	fullFailures int          // how many attempts have failed because the pool was full
	deficit      spaceDeficit // how much space the last attempt lacked; zero: unknown
	retry        backoff      // the pause between attempts
	err          string       // why the last attempt failed, or why the next one cannot begin; empty: nothing is wrong
	source       sourceWait   // for the replica of a clone: the source, which its pool is to get first

	began    time.Duration // when the latest attempt began
	failed   failureStreak
	obstacle obstacle

	keep   keeping
	unread unreadBlocks
}

// maxFull is how many resync attempts may fail because the pool is full. After that the replica is resynced without
// keeping its last state (the snapshot point of its content from before the resync). Two complete copies of the present
// data are safer than one copy of it and one of an old state.
const maxFull = 3

// resyncMin and resyncMax bound the pause after a failed resync.
const (
	resyncMin = time.Second
	resyncMax = time.Minute
)

// driveResyncs starts the resyncs that are due. At most one runs per volume, and takeResyncSlot has the other
// limits. Volumes with the fewest in-sync replicas go first (bySafety).
func (c *Core) driveResyncs() {
	cur := c.current
	if c.isHandingOver() {
		return
	}
	volumes, _ := cur.resync.beginAny(c.common)
	if volumes == nil {
		return
	}
	var queue []*catalog.Volume
	for tv := range volumes {
		v := cur.vols[tv.ID]
		if v.resize != nil {
			continue // no replica may join with the old size
		}
		if len(v.resyncs) == 0 && (len(tv.InSync) == len(tv.Replicas) || v.stage != open) {
			continue
		}
		c.forgetResyncs(v, tv)
		if v.stage == open && !v.isResyncing() {
			queue = append(queue, tv)
		}
	}
	slices.SortStableFunc(queue, bySafety)
	for _, tv := range queue {
		v := cur.vols[tv.ID]
		for _, p := range tv.Replicas {
			if !hasPlaceOn(tv.InSync, p.Node) && !c.isLeaving(tv, p.Node) && c.startResync(v, tv, p) {
				break
			}
		}
	}
	c.wakeAt(cur.resync.at)
}

// bySafety orders volumes for resyncs. Volumes with the fewest replicas in sync come first, since the next failure
// could take their last in-sync replica. Among equals the smallest comes first, so that as many volumes as possible are
// safe again soon.
func bySafety(a, b *catalog.Volume) int {
	return cmp.Or(cmp.Compare(len(a.InSync), len(b.InSync)), cmp.Compare(a.Size, b.Size))
}

// startResync begins to bring a replica back into the in-sync set, if that is possible now. If it is not, resyncs are
// looked at again when the obstacle is gone.
func (c *Core) startResync(v *vol, tv *catalog.Volume, p catalog.Place) bool {
	cur := c.current
	n := cur.nodes[p.Node]
	if n == nil || c.fencedPool(p) == nil || c.isRemoving(p.Node) {
		return false
	}
	if !cur.knowsGeneration(p.Node, tv.ID) {
		return false // a former server could still write to the replica
	}
	if c.isDeleting(p, tv.ID) { // It was given up just before it was reinstated.
		cur.resync.dueBy(c.now + resyncMin)
		return false
	}
	if cur.removal.pools[p.Pool] {
		// A RemoveUnfenced that is not decided could remove the replica again, and the mirror would not know.
		return false
	}
	if !slices.ContainsFunc(tv.InSync, c.isFenced) {
		c.reopenForReadmission(v, tv)
		return false // with no member to copy from, the replica stays as it was when it left the set
	}
	rs := v.resyncOf(p.Node)
	if rs == nil {
		rs = &resync{node: p.Node}
		v.resyncs = append(v.resyncs, rs)
	}
	defer c.timeObstacle(rs, rs.obstacle)
	rs.obstacle.cause = ""
	k, rep, _ := c.assessReplica(tv, p)
	rejoins := c.canRejoin(tv, p)
	isUnusable := k == foreign && !rejoins
	if c.awaitsPlacement(tv, rs, p) || c.awaitsRescue(tv, rs, p) || v.clone.isEnding(tv) ||
		(isUnusable && c.awaitsSource(tv, rs, p)) || c.awaitsKeep(tv, rs) {
		return false
	}
	rs.source.isLost = k != foreign && c.hasLostSource(tv, rs, p)
	isRecreated := (isUnusable && !rep.Spec.Volume.IsZero() && !rep.Foreign) || rs.source.isLost
	if isRecreated && !c.mayReset(tv, rs, p) {
		if rs.source.isLost {
			cur.resync.dueBy(c.now + resyncMax)
		}
		return false
	}
	if until := n.probation(p.Pool, c.now); until > 0 {
		rs.block(CauseSlow, "its disk was far slower than the others': it is on probation")
		cur.resync.dueBy(until)
		return false
	}
	if c.now < rs.retry.next {
		cur.resync.dueBy(max(rs.retry.next, c.now+c.scanDelay())) // the retries of many volumes share one scan
		return false
	}
	if rs.deficit.bytes > 0 {
		rs.block(CauseFull, "")
	}
	if !c.takeResyncSlot(tv, rs, p) {
		return false
	}
	rs.running, rs.err = true, ""
	rs.began, rs.obstacle = c.now, obstacle{}
	c.snapshots.forgetNextSeq(tv, p)
	switch b, _ := tv.StaleReplicaIn(p.Pool); {
	case rejoins: // no earlier attempt has changed its data
		if !c.keepLastState(v, tv, rs, p) {
			c.proposeCopy(v, rs, p)
		}
	case b.Copying && b.NextIntentSeq == 0: // an earlier attempt has recorded this in the catalog
		c.prepareCopy(v, tv, rs, p)
	case b.Copying || !c.keepLastState(v, tv, rs, p):
		c.proposeCopy(v, rs, p)
	}
	return true
}

// takeResyncSlot counts a resync as running, if the limits and the pool's space allow it. Apart from returns, one runs
// per destination node, and Config.Resyncs in total.
func (c *Core) takeResyncSlot(tv *catalog.Volume, rs *resync, p catalog.Place) bool {
	cur, n := c.current, c.current.nodes[p.Node]
	isReturn := c.now >= cur.returnsFrom && c.hasMissedNothing(tv, p)

	switch {
	case !isReturn && (!n.resync.IsZero() || cur.resyncs >= c.cfg.Resyncs):
		cur.resync.wait(p.Node, tv.ID)
		return false
	case cur.resyncs+cur.returns >= maxRunningResyncs:
		cur.resync.wait(ids.Node{}, tv.ID)
		return false
	case !c.resyncMayFit(rs, p):
		return false
	case isReturn:
		cur.returns++
	default:
		cur.resyncs++
		n.resync = tv.ID
	}

	rs.isReturn = isReturn

	return true
}

// releaseResyncSlot undoes takeResyncSlot, after an attempt that has ended with err.
func (c *Core) releaseResyncSlot(rs *resync, err error) {
	cur := c.current
	if !rs.isReturn {
		cur.resyncs--
		return
	}

	cur.returns--
	rs.isReturn = false

	if err != nil { // The next returns might fail in the same way, and each would cost an eligibility.
		cur.returnsFrom = c.now + resyncMax
	}
}

// resyncEnded is called when a mirror has brought a replica back into the in-sync set, or has failed to.
func (c *Core) resyncEnded(ev ResyncEnded) {
	c.setClock(ev.Now)
	if c.current == nil || c.current.epoch != ev.Epoch || c.current.vols[ev.Volume] == nil {
		return
	}
	v := c.current.vols[ev.Volume]
	if rs := v.resyncOf(ev.Node); rs != nil && rs.running {
		if ev.Err == nil {
			c.logEvent(event.ResyncDone, v.id, rs.node, event.Args{Bytes: ev.Status.Copied, Total: ev.Status.Total,
				Seconds: ev.Status.Seconds, Expected: ev.Status.Expected})
		}
		if errors.Is(ev.Err, mirror.ErrUnreadable) && ev.Status.Total > 0 && ev.Status.Done >= ev.Status.Total {
			rs.isCompared = true
		}
		if tv := c.byID[v.id]; tv != nil {
			c.beginKeep(tv, rs, ev.Status.Unkept)
		}
		rs.unread.note(ev.Status.Unread)
		c.endResync(v, rs, ev.Err)
	}

	if tv := c.byID[v.id]; tv != nil && v.stage != ended && v.hasMemberOnNewNode(tv) {
		c.endEpoch(newIdentity)
	}
}

// endResync ends an attempt to bring a replica back. After an error, the next attempt follows after a pause.
func (c *Core) endResync(v *vol, rs *resync, err error) {
	cur := c.current
	if !rs.running {
		return
	}
	rs.running, rs.recreating = false, false
	c.releaseResyncSlot(rs, err)
	cur.resync.dueFor(c.common, v.id)
	cur.places.dueFor(c.common, v.id)
	cur.clones.dueSoon(c.common)
	c.snapshots.missing.dueFor(c.common, v.id)
	isFull := errors.Is(err, peer.ErrNoSpace) && !errors.Is(err, peer.ErrFileTooLarge) // free space would help
	if isFull {
		rs.fullFailures++
	}
	n := cur.nodes[rs.node]
	if n != nil && n.resync == v.id {
		n.resync = ids.Volume{}
	}
	c.snapshots.refreshVolume(v.id)
	if err == nil || errors.Is(err, mirror.ErrMember) {
		if tv := c.byID[v.id]; tv != nil {
			delete(c.snapshots.absences, replicaKey{v.id, placeOf(tv, rs.node)})
		}
		rs.failed, rs.keep, rs.unread = failureStreak{}, keeping{}, unreadBlocks{}
		v.clone.detachSent = false
		v.clone.next.pause = backoff{}              // the new member may be able to read what a flatten could not
		rs.retry = backoff{next: c.now + resyncMin} // by then the view shows that the replica is in sync
		return
	}
	if v.stage == closing || v.stage == ended {
		return
	}
	if errors.Is(err, mirror.ErrUnreadable) && rs.keep.err != "" {
		err = fault.Because(err, "%s, or when a snapshot can keep its version of them: %s", fault.ShortMessage(err),
			rs.keep.err)
	}
	rs.err = fault.ShortMessage(err)
	if !rs.keep.point.IsZero() && rs.keep.err == "" { // This is a step of the resync, and no failure.
		rs.err = "a snapshot is made of its version of blocks that no replica can read"
		return
	}
	c.noteSyncFailure(&rs.failed, c.byID[v.id], rs.node, rs.began, err)
	rs.source.noteFailure(c.now, err)
	rs.retry.increase(c.now, resyncMin, resyncMax)
	if tv := c.byID[v.id]; tv != nil && isFull {
		c.giveUpOtherLastStates(v.id, placeOf(tv, rs.node))
		c.reclaimForResync(v, tv, rs)
	}
	if n != nil {
		n.pollNext = true // the node may not have the replica any more
	}
	if !errors.Is(err, mirror.ErrStopped) { // an interruption is no failure, and its cause has an event of its own
		c.logEvent(event.ResyncFailed, v.id, rs.node, event.Args{}.With(err))
	}
}

// restartResync handles an admin's request to retry a failed resync at once: it clears the backoff. It also ends the
// probation of the node's slow disks.
func (c *Core) restartResync(ev RestartResync) {
	reply := Reply{Request: ev.Request}
	tv := c.byID[ev.Volume]
	switch {
	case !c.hasTakenOver():
		reply.Err = ErrNotLeading
	case tv == nil || !hasPlaceOn(tv.Replicas, ev.Node):
		reply.Err = ErrUnknownVolume
	case c.current.vols[ev.Volume].stage != open:
		reply.Err = ErrNotServed
	default:
		if rs := c.current.vols[ev.Volume].resyncOf(ev.Node); rs != nil {
			rs.retry, rs.deficit = backoff{}, spaceDeficit{}
			if n := c.current.nodes[ev.Node]; n != nil {
				clear(n.slow)
			}
		}
		c.current.resync.dueNow()
	}
	c.emit(reply)
}

// forgetResyncs removes the resyncs of replicas that are in sync, and of those that the volume does not have any
// more.
func (c *Core) forgetResyncs(v *vol, tv *catalog.Volume) {
	kept := v.resyncs[:0]
	for _, rs := range v.resyncs {
		if rs.running || (hasPlaceOn(tv.Replicas, rs.node) && !hasPlaceOn(tv.InSync, rs.node)) {
			kept = append(kept, rs)
		}
	}
	v.resyncs = kept
}

// resyncOf returns the resync of the replica on a node, or nil if none was begun.
func (s *serviceState) resyncOf(n ids.Node) *resync {
	for _, rs := range s.resyncs {
		if rs.node == n {
			return rs
		}
	}
	return nil
}

// isResyncing tells whether a resync of the volume is running.
func (s *serviceState) isResyncing() bool {
	return slices.ContainsFunc(s.resyncs, func(rs *resync) bool { return rs.running })
}

// hasPlaceOn tells whether at least one of the places is on the node n.
func hasPlaceOn(ps []catalog.Place, n ids.Node) bool {
	return slices.ContainsFunc(ps, func(p catalog.Place) bool { return p.Node == n })
}
