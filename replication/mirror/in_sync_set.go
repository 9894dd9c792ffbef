package mirror

import (
	"errors"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// setProposal is the change of the in-sync set that is under way. There is at most one: a member leaves, or a replica
// joins.
type setProposal struct {
	active  bool // from the decision to make the change until its outcome is known
	sent    bool // the proposal was passed to the shell; otherwise it waits for its retry
	add     bool // the node in slot is to become a member; otherwise it is to leave
	unknown bool // the outcome of an earlier attempt is unknown: the catalog may have applied it, or may do so later
	slot    int
	id      uint64        // the number of the proposal, by which Decided recognizes it
	at      time.Duration // when to send the proposal again
	pause   time.Duration // the time between two attempts; it doubles
	why     error         // the reason for a removal

	eligible bool // some attempt was a catalog.RemoveIdleMember
}

// noVersion is an invalid version of the in-sync set; real versions begin at 1. The catalog always rejects a change
// that names it, and returns the present set in the rejection. The catalog decides proposals in order, so that set
// shows the outcome of all earlier proposals.
//
// The mirror proposes with noVersion to learn the outcome of an earlier proposal that it must not repeat. A removal
// must not be repeated if the member is back, nor an addition if the new replica is lost. The removal of a healthy
// member (Retire) is never repeated, because the other members may have died meanwhile.
const noVersion = 0

// adjustInSyncSet proposes the next change of the in-sync set, if none is under way. First come removals of members
// that have failed or are lost. Then come members that the controller wants to retire, and then a replica that is to
// join.
func (c *Core) adjustInSyncSet() {
	p := &c.prop
	// After a complete drain the set is not changed any more: every member has every write, and the next leader decides
	// about the members. A member that is lost at this stage has probably just closed the volume before this mirror
	// did.
	if c.ended || c.drained {
		return
	}
	if p.active {
		if !p.sent && c.now >= p.at {
			c.proposeSetChange()
		}
		return
	}
	if i := c.nextToRemove(); i >= 0 {
		*p = setProposal{active: true, slot: i, id: p.id, why: c.slots[i].why}
		c.proposeSetChange()
	} else if i := c.mayRetire(); i >= 0 && !c.draining && !c.isMakingPoint() {
		*p = setProposal{active: true, slot: i, id: p.id, why: ErrRetired}
		c.retiring = retirement{}
		c.proposeSetChange()
	} else if c.rs != nil && c.rs.phase == joining {
		if c.draining {
			c.abortResync(ErrStopped)
			return
		}
		if c.healthySlots(bit(c.joiner)) == 0 { // the joiner was lost, and the catalog has not added it
			c.abortResync(c.slots[c.joiner].why)
			return
		}
		if c.isMakingPoint() { // a snapshot is being made without the joiner, so it must join later
			return
		}
		*p = setProposal{active: true, add: true, slot: c.joiner, id: p.id}
		c.proposeSetChange()
	}
}

// nextToRemove returns the slot of the member that has failed or is lost, and whose removal has to be proposed now
// (invariant 2). It returns -1 if there is none. It never chooses the last member in reach.
func (c *Core) nextToRemove() int {
	if c.members.isSingle() {
		return -1
	}
	up, sound := c.reachableSlots(c.members), c.healthySlots(c.members)
	if sound != 0 {
		for i := maxSlots - 1; i >= 0; i-- {
			if s := &c.slots[i]; c.members.has(i) && !sound.has(i) && (s.failed || c.isOverdue(s, c.t.Grace)) {
				return i
			}
		}
		return -1
	}
	if up == 0 {
		return -1
	}
	// Every reachable member has failed a write. The unreachable members may have stored that write, so they get more
	// time to come back.
	for i := maxSlots - 1; i >= 0; i-- {
		if s := &c.slots[i]; c.members.has(i) && !s.up && (s.stale || c.now-s.lostAt >= c.t.LastGrace) {
			return i
		}
	}
	if up == c.members {
		for i := maxSlots - 1; i >= 0; i-- { // the local replica leaves last
			if c.members.has(i) {
				return i
			}
		}
	}
	return -1
}

// isOverdue tells whether a member is unreachable, and either its grace period has expired or an attempt to reconnect
// has failed.
func (c *Core) isOverdue(s *slot, grace time.Duration) bool {
	return !s.up && (s.failedOnce || c.now-s.lostAt >= grace)
}

// proposeSetChange sends the change of the in-sync set to the catalog, for the first time or again.
func (c *Core) proposeSetChange() {
	p := &c.prop
	c.proposals++
	p.id, p.sent = c.proposals, true
	node := c.slots[p.slot].node
	e := Effect{Kind: Propose, ID: p.id, Node: node}
	version := c.version
	if p.unknown && !c.wouldPropose() {
		version = noVersion
	}
	if p.add {
		e.Proposal = catalog.AddMember{Epoch: c.p.Epoch, Volume: c.p.Volume.ID, Version: version, Node: node}
	} else {
		why := "it missed a write"
		if p.why != nil {
			why = p.why.Error()
		}
		removal := catalog.RemoveMember{Epoch: c.p.Epoch, Volume: c.p.Volume.ID, Version: version, Node: node,
			Reason: why}
		e.Proposal = removal
		if version != noVersion && c.staysEligible(p.slot) {
			p.eligible = true
			e.Proposal = catalog.RemoveIdleMember{Removal: removal, MinSeq: uint64(c.durable), Flushed: true}
		}
	}
	c.emit(e)
}

// wouldPropose tells whether the change under way would still be right if the mirror had to decide again now.
func (c *Core) wouldPropose() bool {
	p := &c.prop
	if p.add {
		return c.healthySlots(bit(p.slot)) != 0
	}
	return p.why != ErrRetired && c.nextToRemove() == p.slot
}

// Decided takes the outcome of the proposal with the number id. err is nil, a *catalog.Rejection or
// catalog.ErrUnknown. Any other error is treated like ErrUnknown.
func (c *Core) Decided(id uint64, out catalog.Result, err error) {
	if r := &c.cache.list; id == r.id && r.sent {
		c.volatileListDecided(err)
		c.runPending()
		return
	}
	if id == c.eligibility.id && c.eligibility.sent {
		c.eligibilityDecided(out, err)
		c.runPending()
		return
	}
	p := &c.prop
	if id != p.id || !p.sent {
		c.runPending()
		return
	}
	p.sent = false
	if c.ended {
		p.active = false
		c.runPending()
		return
	}
	var rej *catalog.Rejection
	switch {
	case err == nil:
		p.active = false
		c.adoptInSyncSet(out.Version, out.InSync)
	case errors.As(err, &rej):
		p.active = false
		c.setChangeRejected(rej, err)
	default:
		if !p.unknown {
			c.report(Notice{Code: ProposalUnknown, Node: c.slots[p.slot].node, Err: err})
		}
		p.unknown = true
		p.pause = min(max(2*p.pause, c.t.Retry), 8*c.t.Retry)
		p.at = c.now + p.pause
	}
	c.runPending()
}

// setChangeRejected is called when the catalog has rejected a change of the in-sync set. It ends the mirror if the
// epoch is over or the volume is gone. Otherwise it adopts the set that came with the rejection.
func (c *Core) setChangeRejected(rej *catalog.Rejection, err error) {
	if rej.Why == catalog.WrongEpoch || rej.Why == catalog.NoSuchVolume || rej.Current.ID != c.p.Volume.ID {
		c.end(err, true)
		return
	}
	add := c.prop.add
	// The catalog decides proposals in order, so all earlier ones are decided, too, and Current is the present set.
	c.adoptInSyncSet(rej.Current.Version, rej.Current.InSync)
	if !c.ended && add && rej.Why == catalog.NotAReplica {
		c.abortResync(err)
	}
}

// adoptInSyncSet applies the in-sync set that the catalog has returned. It admits a resynced replica, drops removed
// members, and checks which waiting writes can be acknowledged now.
func (c *Core) adoptInSyncSet(version uint64, set []catalog.Place) {
	var now slotMask
	for _, pl := range set {
		i := c.slotOf(pl.Node)
		if i < 0 || !c.membersAndJoiner().has(i) {
			// While this mirror serves the volume, only its own proposals add members. An unknown member violates that
			// rule, so the mirror ends.
			c.end(ErrSet, true)
			return
		}
		now |= bit(i)
	}
	if now == 0 {
		c.end(ErrSet, true)
		return
	}
	c.version = version
	if c.joiner >= 0 && now.has(c.joiner) {
		c.admitJoiner()
		c.noteNoEligibleReplica()
	}
	for i := range c.slots {
		if c.members.has(i) && !now.has(i) {
			c.dropMember(i)
			c.abortResync(errChanged) // the joiner has no out-of-sync bitmap for the member that left
		}
	}
	c.findStaleRecords()
	if c.members.isSingle() {
		// The last member is never removed, even after a write error. It keeps getting I/O, and each request that fails
		// on its disk ends with ErrMedium.
		i := lowestSlot(c.members)
		if s := &c.slots[i]; s.failed {
			s.failed = false
			c.resend(i)
		}
	}
	c.evalWrites()
	c.rescan = true
	c.tryOpen()
}

// dropMember is called when the catalog has removed a member from the set.
func (c *Core) dropMember(i int) {
	s := &c.slots[i]
	c.report(Notice{Code: MemberRemoved, Node: s.node, Err: c.prop.why})
	c.members &^= bit(i)
	if !s.up {
		c.discards.deferUntil = c.now + maxCopyDeferral
	}
	if c.prop.eligible {
		c.noteEligibleReplica(c.durable)
	}
	c.leaverEvidence[s.node] = rejoinEvidence{epoch: c.p.Epoch, seq: c.durable,
		fromLastRun: c.durable > s.reachedAtSeq, firstMissed: c.beginAbsence()}
	c.findStaleRecords() // first of all: no write may be acknowledged while some record calls this replica present
	c.detachReplica(i)
}

// detachReplica is called when a replica stops getting writes. It clears the replica's state, and discards the answers
// that the replica has given to requests under way. Calls to it that are under way are still answered.
func (c *Core) detachReplica(i int) {
	s := &c.slots[i]
	m := bit(i)
	for q := c.reqs.head; q != nil; q = q.next {
		q.answeredBy &^= m
		for p := q.parts.head; p != nil; p = p.next {
			p.targets &^= m
			p.ok &^= m
			p.medium &^= m
			p.full &^= m
			p.missed &^= m
			p.tried &^= m
		}
	}
	c.retryRegions(i, true)
	c.forgetRefusedClears(i)
	for _, l := range [2]*regionList{&c.demand, &c.backlog} {
		for e := l.head; e != nil; e = e.next {
			e.full &^= m
		}
	}
	s.failed, s.stale, s.bitmapRequested, s.bitmapRead, s.latency, s.record = false, false, false, false,
		writeLatency{}, replicaRecord{}
	s.restarted, s.inc, s.listed, s.linked = false, ids.ID{}, ids.ID{}, false
	if i == 0 {
		// The mirror's own node keeps its slot, because its confirmations of the epoch are still needed. Some requests
		// may have relied on an answer of its replica as such a confirmation. These answers were discarded above, so
		// the node is sent a ConfirmEpoch instead.
		for w := c.takeWaiters(s); w != nil; {
			next := w.wnext
			c.completeIfConfirmed(w)
			w = next
		}
		return
	}
	s.gone = true
	waiters := c.takeWaiters(s)
	c.freeSlot(s)
	for w := waiters; w != nil; {
		next := w.wnext
		c.completeIfConfirmed(w)
		w = next
	}
}

// evalWrites checks, after a change of the in-sync set, which writes can be acknowledged now.
func (c *Core) evalWrites() {
	for q := c.reqs.head; q != nil; {
		next := q.next
		for p := q.parts.head; p != nil; {
			np := p.next
			if p.started && !q.isReading() {
				c.evalWrite(p)
			}
			p = np
		}
		q = next
	}
}

// failMember flags a member as failed, because a write has failed on its disk and succeeded on another member, or
// because it is too slow. The member must leave the in-sync set, unless it is the last one (invariant 2).
func (c *Core) failMember(i int, why error) {
	s := &c.slots[i]
	if s.failed || c.members.isSingle() || !c.members.has(i) {
		return
	}
	s.failed, s.why = true, why
}

// holdReason returns the reason why I/O would have to wait now, such as an unreachable member or a pending change of
// the in-sync set. It returns nil if there is no such reason.
func (c *Core) holdReason() error {
	switch {
	case c.ended:
		return c.cause
	case c.prop.active && c.prop.unknown:
		return catalog.ErrUnknown
	case c.mayLackWrites():
		return errLacking
	case c.reachableSlots(c.members) == 0:
		return errUnreached
	case c.prop.active:
		return errChanging
	case !c.slots[0].up:
		return c.slots[0].why
	}
	for i := range c.slots {
		if s := &c.slots[i]; c.ackSet().has(i) && !s.up {
			return peer.ErrLost
		}
	}
	if !c.opened {
		return errOpening
	}
	if c.recordsStale {
		return errRecording
	}
	if c.eligibility.isActive && (c.eligibility.sent || c.eligibility.retryAt > c.now) {
		return errEligible
	}
	return nil
}

var (
	errUnreached = errors.New("no in-sync member is in reach")
	// errLacking is why I/O is held when only an unreachable member may have all acknowledged writes. It lasts until
	// that member is back, or an admin forces the volume.
	errLacking = errors.New("a replica has lost acknowledged writes that were only in its memory, and the replica " +
		"that may still have them is out of reach; if that one never comes back, pmsapp volume force goes on " +
		"without these writes")
	errChanging = errors.New("a change of the in-sync set is pending")
	errOpening  = errors.New("the members' active maps are not known yet")
)
