package controller

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
)

// vol is the leader's in-memory state of one volume during one epoch: how far it is from being served, and the changes
// to it that are under way.
type vol struct {
	serviceState
	change replicaChange  // what is under way to add or remove replicas
	resize *pendingResize // the change of its size; nil: none is under way
	clone  cloneState     // what is under way because it is a clone, or because clones read its snapshots
	// reopenBackoff is the pause before the volume is reopened, if its mirrors have ended again and again.
	reopenBackoff backoff
	// The field joining is the node whose replica the last mirror was resyncing when it ended. The mirror may have
	// proposed to add that replica to the in-sync set, and the view may not show this yet. The field is reset to zero
	// once a later proposal is decided, because the mirror's proposal is then decided, too.
	joining ids.Node
}

// adoptVolumes updates the list of volumes from the catalog. It returns a reason if the epoch has to end. The epoch has
// to end if the fence's findings about a volume's replicas are out of date, because only a new take-over repeats the
// fence.
func (c *Core) adoptVolumes() (why string) {
	cur := c.current
	moved, again := false, false
	for i := range c.view.Volumes {
		tv := &c.view.Volumes[i]
		v := cur.vols[tv.ID]
		if v == nil {
			v = &vol{id: tv.ID, state: TakingOver, lineage: tv.Lineage, losses: tv.Losses}
			cur.vols[tv.ID] = v
			cur.list = append(cur.list, v)
			if _, wasServed := cur.retired[tv.ID]; wasServed {
				again = again || !c.resumeFromTrash(v, tv)
			}
			// No node was told the generation while the volume was in the trash.
			if _, isGiven := cur.generations[tv.ID]; isGiven {
				c.recheckGenerations()
			}
		}
		again = again || v.lineage != tv.Lineage
		// A member's move to a new node identity ends the epoch even if the volume is being reopened, since such a
		// volume was served in this epoch, too. If the pool was reverted to an earlier state, only the fence of a new
		// epoch can show that, because the machine's new identity has no record of the present epoch.
		moved = moved || v.stage != ended && v.hasMemberOnNewNode(tv)
		v.addPlaces(tv.Replicas)
	}
	cur.list = slices.DeleteFunc(cur.list, func(v *vol) bool {
		if c.byID[v.id] != nil {
			return false
		}
		if v.hasMirror() {
			c.emit(CloseMirror{Volume: v.id, Cause: "the volume is deleted"})
		}
		if v.hasMirror() || v.stage == closing {
			cur.retired[v.id] = retirementOf(v)
		}
		delete(cur.vols, v.id)
		v.stage = ended
		c.failVolumeRequests(v, ErrUnknownVolume)
		for _, rs := range v.resyncs {
			c.endResync(v, rs, mirror.ErrStopped)
		}
		return true
	})
	switch {
	case moved:
		return newIdentity
	case again:
		return "a volume was restored, or forced"
	}
	return ""
}

// volumePlan collects what all volumes need next, in one pass over them, so that few commands are enough for all of
// them.
type volumePlan struct {
	ready   []*vol           // volumes that can be served
	expel   []plannedRemoval // members that are removed one by one
	overdue []plannedRemoval // members that were not fenced in time, of volumes that have a good one
	toLog   []*vol           // volumes that cannot be served, and for which no event was written yet

	readmit []catalog.Readmission // eligible replicas that take the place of the members

	// The set spared has the pools that the catalog command RemoveUnfenced must not list as fenced. Such a pool has a
	// bad member of some volume whose other member is not fenced yet, but may be good. If the pool were listed, the
	// command could remove the good member, and leave only the bad one in the in-sync set.
	spared map[ids.Pool]bool
	// The set waiting contains the pools that may stay in the set spared for a long time, because their volume is
	// waiting for its unfenced member.
	waiting map[ids.Pool]bool
	// inUse has the pools in which a mirror has a member, or may get one at any time.
	inUse map[ids.Pool]bool
	// The field unread is set if a volume was restored from the trash, and its nodes have not reported the state of its
	// replicas within readWait.
	unread bool
}

// plannedRemoval is the removal of one member that the leader plans.
type plannedRemoval struct {
	memberRemoval
	v *vol
	// If the member is removed because it was not fenced, the field helpers lists the volume's good members.
	// RemoveUnfenced removes the member only if it lists the pool of one of these as fenced.
	helpers []catalog.Place
}

// driveVolumes works towards serving each volume that has no mirror yet: it judges the members, removes those that are
// bad or not fenced, and proposes RecordServed for the volumes that are ready (invariant 7). During a hand-over it does
// nothing: the next leader will serve them.
func (c *Core) driveVolumes() {
	cur := c.current
	if c.isHandingOver() || !cur.judge.begin(c.common) {
		return
	}
	p := volumePlan{spared: make(map[ids.Pool]bool), waiting: make(map[ids.Pool]bool), inUse: make(map[ids.Pool]bool)}
	var j memberVerdicts
	for i := range c.view.Volumes {
		tv := &c.view.Volumes[i]
		v := cur.vols[tv.ID]
		if v.stage == closing && !c.finishReopen(tv, v) {
			c.endEpoch("the mirror of volume " + tv.Name + " does not end: " + v.reason)
			return
		}
		for _, m := range tv.Replicas {
			if m.Node == v.joining {
				p.inUse[m.Pool] = true
			}
		}
		if v.stage == idle {
			c.judgeVolume(tv, v, &j, &p)
			continue
		}
		for _, m := range tv.InSync {
			p.inUse[m.Pool] = true
		}
		for _, m := range tv.Replicas {
			if rs := v.resyncOf(m.Node); rs != nil && rs.running {
				p.inUse[m.Pool] = true // the replica may enter the set at any time
			}
		}
	}
	if p.unread {
		c.endEpoch("a node does not report what state a restored replica is in")
		return
	}
	c.driveServerMoves()
	c.removeUnfenced(&p)
	c.removeMembers(&p)
	c.readmitReplicas(&p)
	c.proposeServed(&p)
	c.logWaitingVolumes(p.toLog)
	c.wakeAt(cur.judge.at)
}

// judgeVolume finds out what a volume without a mirror needs next, and adds that to the plan. To judge a volume means
// to check whether its replicas have all acknowledged writes.
func (c *Core) judgeVolume(tv *catalog.Volume, v *vol, j *memberVerdicts, p *volumePlan) {
	if tv.Foreign {
		c.queryRecords(tv, v)
	}
	if tv.Foreign || len(tv.InSync) > maxMembers {
		v.setStatus(p, NeedsForce, c.describeUnadopted(tv))
		return
	}
	if tv.LastServed != c.current.epoch {
		v.prior = tv.LastServed
	}
	if c.awaitsReplicaState(tv, v) {
		v.setStatus(p, TakingOver, "its replicas are asked for their present state")
		p.unread = p.unread || c.now >= v.restoredAt+readWait
		c.current.judge.dueBy(v.restoredAt + readWait)
		for _, m := range tv.InSync {
			p.spared[m.Pool] = true // it may be bad
		}
		return
	}
	if c.lacksGeneration(tv) {
		for _, m := range tv.InSync {
			p.spared[m.Pool] = true // it may be bad
		}
	}
	c.current.judgeMembers(tv, j)
	c.startLeaseWait(v, j)
	if j.countBad()+j.count[restarted] > 0 && j.count[unfenced] > 0 {
		for i, m := range tv.InSync {
			if j.isBad(i) {
				p.spared[m.Pool] = true
				p.waiting[m.Pool] = p.waiting[m.Pool] || j.verdicts[i] == restarted
			}
		}
	}
	if c.planReadmission(v, j, p) {
		return
	}
	next := v.nextStep(&c.current.fence, j)
	if next.need == needsNothing && c.isHeldUp(tv, v, j, p) {
		return
	}
	v.setStatus(p, next.state, next.reason)
	if next.until > 0 {
		c.current.judge.dueBy(next.until)
	}
	switch next.need {
	case needsNothing:
		v.judged = j.judgedSet()
		p.ready = append(p.ready, v)
	case needsRemoval:
		c.planMemberRemoval(v, next.remove, p)
	case needsRemovals:
		c.planUnfencedRemoval(v, j, p)
	}
}

// isHeldUp tells whether a volume cannot be served yet although all its members are good, because the leader has to
// finish something first.
func (c *Core) isHeldUp(tv *catalog.Volume, v *vol, j *memberVerdicts, p *volumePlan) bool {
	second, isBlocked := c.crowdedOutByMembers(tv)

	switch {
	case c.hasUndecidedRemoval(tv):
		v.setStatus(p, TakingOver, "the removal of a member is not decided")
	case c.isSwitching(tv.ID) || c.awaitsSupersede(tv):
		v.setStatus(p, TakingOver, "a replica moves to another pool")
	case c.awaitsSupersedeOfKept(tv):
		v.setStatus(p, TakingOver, "a node is told which of its two replicas to use")
	case c.isBlockedByDuplicates(tv):
		c.setBlockedStatus(tv, v, p)
	case isBlocked:
		v.setStatus(p, Waits, c.describeSecondReplica(tv, second))
	case !c.chooseServer(tv, v):
		v.setStatus(p, TakingOver, "its replicas are notified which node serves it")
	case c.awaitsLease(tv, v):
		v.setStatus(p, TakingOver, "its last server may still answer reads for a moment")
	default:
		return c.growAdopted(tv, v, j)
	}
	return true
}

// planMemberRemoval adds the removal of one member to the plan, unless the pause after a failed attempt is still
// running.
func (c *Core) planMemberRemoval(v *vol, e memberRemoval, p *volumePlan) {
	if v.expel.due(c.now, c.current.judge.dueBy) {
		p.expel = append(p.expel, plannedRemoval{v: v, memberRemoval: e})
	}
}

// planUnfencedRemoval adds to the plan the members of a volume that were not fenced in time.
func (c *Core) planUnfencedRemoval(v *vol, j *memberVerdicts, p *volumePlan) {
	var helpers []catalog.Place
	for i, m := range j.tv.InSync {
		if j.verdicts[i] == good {
			helpers = append(helpers, m)
		}
	}
	for i, m := range j.tv.InSync {
		if j.verdicts[i] != unfenced {
			continue
		}
		if d := c.removableAt(j.tv.ID, m.Node); c.now < d {
			c.current.judge.dueBy(d)
			continue
		}
		e := memberRemoval{version: j.tv.Version, member: m, why: "it did not answer the new leader",
			kind: event.MembersRemoved, isEligible: true, minSeq: uint64(j.durable)}
		if c.fencedPool(m) != nil { // only this volume's replica is not fenced
			c.planMemberRemoval(v, e, p)
			continue
		}
		p.overdue = append(p.overdue, plannedRemoval{v: v, memberRemoval: e, helpers: helpers})
	}
}

// setStatus sets the state that status shows for a volume. If the volume begins to wait for something that may take
// long, an event is written later.
func (v *vol) setStatus(p *volumePlan, s State, reason string) {
	if v.state != s && (s == Waits || s == NeedsForce) {
		p.toLog = append(p.toLog, v)
	}
	v.state, v.reason = s, reason
}

// logWaitingVolumes writes events about volumes that cannot be served: one for each of the first few, and one with the
// number of the others.
func (c *Core) logWaitingVolumes(vs []*vol) {
	const few = 8
	for i, v := range vs {
		if i == few {
			c.logEvent(event.VolumeWaits, ids.Volume{}, ids.Node{}, event.Args{Case: event.More,
				Count: int64(len(vs) - few)})
			return
		}
		c.logEvent(event.VolumeWaits, v.id, ids.Node{}, event.Args{Why: v.reason})
	}
}
