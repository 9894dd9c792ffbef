package mirror

import (
	"errors"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// slot is the state of one node that the mirror works with. That is the mirror's own node (always slot 0), the node of
// a member or of the joiner (the replica being resynced), or one that has left while calls to it are still under way.
type slot struct {
	node ids.Node
	used bool
	gone bool // the node has left; the slot is freed when its last call is answered
	out  int  // calls under way

	// The session with the node.
	up         bool          // there is a session, and the node serves the replica in it
	gen        uint32        // the number of the session: the loss of an older one is ignored
	trying     bool          // an attempt to get a session is under way
	failedOnce bool          // an attempt has failed since the session was lost: the member gets no more time
	lostAt     time.Duration // when the session was lost
	tryAt      time.Duration // when to try to reach the node again
	pause      time.Duration // the time between two attempts; it doubles
	why        error         // why the session was lost, or why the member has failed

	// These fields tell whether a member may stay in the in-sync set.
	latency   writeLatency
	failed    bool // its disk has failed a write that another member has, or it is too slow: it must leave
	stale     bool // it has lost write-intent bits or acknowledged writes: nothing that it has is used
	restarted bool // it is stale because it may have lost acknowledged writes that it had not flushed

	// The field inc is the present incarnation of the replica, as far as the mirror knows. The field listed is the
	// incarnation that the catalog has for it in Volume.Volatile, or zero. The member may acknowledge writes from
	// memory only while the two are equal and not zero. Otherwise it must make each write durable before it answers.
	inc, listed ids.ID

	linked bool // the replica reads the source of the clone wherever it has no bytes of its own

	spaceRequested bool // RequestSpace was sent, to have space freed in its pool, and has no answer yet
	// noSpace says that no space can be freed in the pool. It is set only while SpaceReclaimed fails the writes that
	// have waited.
	noSpace bool

	highest, durable peer.Seq // Member.Seq and Member.Durable, if it was a member when the mirror was opened
	// reachedAtSeq is Core.seq at the time when the replica last came into reach as a member: when the mirror was
	// opened, at its join, or at a reconnect. No state of its disk from before that time has a higher number.
	reachedAtSeq peer.Seq

	bitmapRequested bool          // ReadIntents was sent, to learn its active regions
	bitmapRead      bool          // ReadIntents was answered
	record          replicaRecord // what its replica has on record about the volume's other replicas
	confirmState
}

// newSlot takes a free slot for a node. It returns -1 if there is none.
func (c *Core) newSlot(n ids.Node) int {
	for i := 1; i < maxSlots; i++ {
		if !c.slots[i].used {
			c.slots[i] = slot{node: n, used: true, up: true}
			return i
		}
	}
	return -1
}

// freeSlot frees the slot of a node that has left, once the last call to the node is answered.
func (c *Core) freeSlot(s *slot) {
	if s.gone && s.out == 0 {
		*s = slot{}
	}
}

// ackSet returns the replicas that must have a write before it is acknowledged (invariant 1): the members and, in the
// last phases of a resync, the replica that is about to join.
func (c *Core) ackSet() slotMask {
	if c.joinerRequired {
		return c.members | bit(c.joiner)
	}
	return c.members
}

// writeTargets returns the slots that a write is sent to: the members and, later in a resync, the joiner. The joiner
// gets no write until the members have checked it and updated their records. Its highest sequence number is the
// evidence that its disk was not reverted, and a write would raise that number.
func (c *Core) writeTargets() slotMask {
	if c.joiner >= 0 && c.rs.phase >= waitSent {
		return c.members | bit(c.joiner)
	}
	return c.members
}

// membersAndJoiner returns the slots whose replicas the mirror works with: the members and the joiner.
func (c *Core) membersAndJoiner() slotMask {
	if c.joiner >= 0 {
		return c.members | bit(c.joiner)
	}
	return c.members
}

// healthySlots returns those slots of m whose node is reachable, and whose replica is not flagged for removal because
// of a write error or slowness.
func (c *Core) healthySlots(m slotMask) slotMask {
	var r slotMask
	for i := range c.slots {
		if s := &c.slots[i]; m.has(i) && s.up && !s.failed {
			r |= bit(i)
		}
	}
	return r
}

// reachableSlots returns those slots of m that are in reach.
func (c *Core) reachableSlots(m slotMask) slotMask {
	var r slotMask
	for i := range c.slots {
		if m.has(i) && c.slots[i].up {
			r |= bit(i)
		}
	}
	return r
}

// readableSlots returns those slots of m that can be read from: the healthy ones or, if there are none, those in reach.
func (c *Core) readableSlots(m slotMask) slotMask {
	if r := c.healthySlots(m); r != 0 {
		return r
	}
	return c.reachableSlots(m)
}

// lowestSlot returns the lowest slot of m, or -1 if m is empty.
func lowestSlot(m slotMask) int {
	for i := range maxSlots {
		if m.has(i) {
			return i
		}
	}
	return -1
}

// SessionLost says that the session with a node has ended. Its calls are answered with ErrLost, before or after this.
// If the caller has already called Reconnected for a newer session, it does not call SessionLost for the old one.
func (c *Core) SessionLost(node ids.Node) {
	if i := c.slotOf(node); i >= 0 && c.slots[i].up && !c.ended {
		c.noteUnreachable(i, peer.ErrLost)
	}
	c.runPending()
}

// noteUnreachable notes that a node is out of reach, and begins to try to reach it again.
func (c *Core) noteUnreachable(i int, why error) {
	s := &c.slots[i]
	s.up, s.lostAt, s.why, s.failedOnce, s.pause = false, c.now, why, false, 0
	if s.gone || c.ended {
		return
	}
	if i == c.joiner {
		c.abortResync(why)
		if c.joiner != i && i != 0 {
			return
		}
	}
	c.report(Notice{Code: MemberLost, Node: s.node, Err: why})
	if errors.Is(why, peer.ErrNoReplica) {
		// The session works, but the node has no usable replica. A new session would not change that, so ask again
		// after a pause.
		s.failedOnce = true
		s.pause = c.t.Retry
		s.tryAt = c.now + s.pause
		return
	}
	c.reconnect(i)
}

func (c *Core) reconnect(i int) {
	s := &c.slots[i]
	if !s.trying {
		s.trying = true
		c.emit(Effect{Kind: Reconnect, Node: s.node})
	}
}

// Unreachable says that an attempt to reach a node has failed. If err is peer.ErrEpoch, a newer leader has taken over,
// and the mirror ends.
func (c *Core) Unreachable(node ids.Node, err error) {
	if errors.Is(err, peer.ErrEpoch) {
		c.end(err, true)
	}
	if i := c.slotOf(node); i >= 0 && !c.ended {
		s := &c.slots[i]
		s.trying = false
		if !s.up {
			s.failedOnce, s.why = true, err
			s.pause = min(max(2*s.pause, c.t.Retry), 8*c.t.Retry)
			s.tryAt = c.now + s.pause
		}
	}
	c.runPending()
}

// Reconnected says that there is a session with a node again, under the same epoch. The parameters seq and inc are the
// highest write-intent sequence number and the incarnation of the node's replica, or zero if the node has no replica.
// The caller has made sure that the replica can be used: no command of an earlier leader can reach its pool any more,
// and it is not foreign (of another volume or lineage). Otherwise the caller calls Unreachable with peer.ErrNoReplica.
func (c *Core) Reconnected(node ids.Node, seq peer.Seq, inc ids.ID) {
	i := c.slotOf(node)
	if i < 0 || c.ended {
		c.runPending()
		return
	}
	s := &c.slots[i]
	s.trying = false
	if s.up {
		c.runPending()
		return
	}
	if c.ackSet().has(i) && seq < c.durable {
		// The disk was put back to an earlier state: it lacks write-intent bits that it had recorded. So nothing on it
		// can be trusted (invariant 14).
		if !s.stale {
			c.report(Notice{Code: MediumError, Node: node, Err: ErrStale})
		}
		s.stale, s.failedOnce, s.why = true, true, ErrStale
		s.pause = 8 * c.t.Retry
		s.tryAt = c.now + s.pause
		c.runPending()
		return
	}
	was := s.inc
	if !c.sameIncarnation(i, inc) {
		c.runPending()
		return
	}
	s.up, s.stale, s.restarted, s.why = true, false, false, nil
	s.gen++
	s.reachedAtSeq = c.seq
	c.report(Notice{Code: MemberBack, Node: node})
	if c.members.has(i) && was != inc && !was.IsZero() {
		// The replica has a new incarnation, and the session's commands are still for the former one. The node refuses
		// them until it has answered ReadIntents.
		c.readIntentBitmap(i)
	}
	c.resend(i)
	c.rescan = true
	c.runPending()
}

// NeedsReplica tells whether a node holds a member or the replica being resynced. If so, the caller must find that
// replica on the node before it calls Reconnected. If not, the mirror needs the node only to confirm the epoch.
func (c *Core) NeedsReplica(node ids.Node) bool {
	i := c.slotOf(node)
	return i >= 0 && c.membersAndJoiner().has(i)
}

// poolOn returns the pool of a node's replica, or zero if that is not known.
func (c *Core) poolOn(node ids.Node) ids.Pool {
	i := c.slotOf(node)
	if i < 0 {
		return ids.Pool{}
	}

	return c.slots[i].record.id.Pool
}

// resend sends a node everything that it has missed while it was out of reach: writes and queries.
func (c *Core) resend(i int) {
	s := &c.slots[i]
	if !s.up {
		return
	}
	if c.members.has(i) && !c.opened && !s.bitmapRequested {
		c.readIntentBitmap(i)
	}
	c.pumpConfirm(i)
	c.checkRecords = true
	if s.failed {
		return
	}
	for q := c.reqs.head; q != nil; q = q.next {
		for p := q.parts.head; p != nil; p = p.next {
			// A write that was acknowledged or has timed out is not sent again, because the client may already have
			// reused its buffer.
			if p.missed.has(i) && !p.acked && !q.expired {
				c.sendWrite(p, i)
			}
		}
	}
}

// readIntentBitmap asks a member which regions are active. The volume opens when all members have answered (invariant
// 13).
func (c *Core) readIntentBitmap(i int) {
	c.slots[i].bitmapRequested = true
	c.send(i, forMap, peer.ReadIntents)
}

// intentBitmapAnswered takes the answer to ReadIntents: which regions are active on a member or on the joiner.
func (c *Core) intentBitmapAnswered(k *call, o outcome) {
	i := int(k.slot)
	if k.rs != nil {
		c.joinerBitmapAnswered(k, o)
		return
	}
	s := &c.slots[i]
	if s.gone || c.ended || !c.members.has(i) {
		return
	}
	if c.opened {
		c.reconcileHintedRegions(k.Active)
		return
	}
	switch o {
	case succeeded:
		if !c.sameIncarnation(i, k.Incarnation) {
			break
		}
		for _, r := range k.Active {
			c.noteActiveRegion(i, r)
		}
		c.noteReplica(i, &k.Response)
		s.bitmapRead = true
	case sessionLost:
		s.bitmapRequested = false
		if s.up { // there is a new session already
			c.readIntentBitmap(i)
		}
	default:
		// A member whose write-intent bitmap cannot be read is of no use. It leaves the in-sync set or, if it is the
		// last member, is asked again.
		s.bitmapRequested = false
		c.noteUnreachable(i, peer.ErrNoReplica)
		s.why = k.Err
	}
	c.tryOpen()
}

// tryOpen opens the volume for requests if all members have said which regions are active.
func (c *Core) tryOpen() {
	if c.opened || c.ended {
		return
	}
	for i := range c.slots {
		if c.members.has(i) && !c.slots[i].bitmapRead {
			return
		}
	}
	c.opened, c.rescan = true, true
	c.rankMembers()
	c.findStaleRecords()
	if n := c.backlog.n + c.demand.n; n > 0 {
		c.reconcileReported = true
		c.report(Notice{Code: ReconcileBegun, Count: n})
	}
}
