package mirror

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// While an absent replica is eligible, a leader can serve the volume from it without fencing any member. So the
// members' confirmations do not suffice, and every answer also waits for the catalog (invariant 44; "Eligible replicas"
// in DESIGN.md).

// Each ConfirmServers costs a call to every voter. A volume that needs more than this many in one window is not idle.
const (
	maxIdleConfirmations = 100
	confirmationWindow   = 10 * time.Second
)

// eligibilityGate holds back the answers while a replica may be eligible. It has at most one proposal in flight.
type eligibilityGate struct {
	isActive      bool   // the catalog may list an eligible replica that is no member of this mirror
	confirmedUpTo uint64 // the last request that has arrived before a successful proposal was sent

	minSeq peer.Seq   // while isActive: a sequence number that every eligible replica has recorded
	kept   regionList // the regions that stay active until the gate ends (keepsIntentBit)

	sent     bool
	id       uint64
	sentUpTo uint64        // the last request that had arrived when the proposal was sent
	isEnding bool          // the proposal is an EndEligibility, and no replica has become eligible since it was sent
	retryAt  time.Duration // no proposal is sent before this time
	pause    time.Duration // the time between two attempts; it doubles, and is 0 after a success

	windowEnd     time.Duration // when the present confirmationWindow ends
	confirmations int           // how many proposals have succeeded in it
}

// noteConfirmation counts a successful proposal.
func (g *eligibilityGate) noteConfirmation(now time.Duration) {
	if now >= g.windowEnd {
		g.windowEnd, g.confirmations = now+confirmationWindow, 0
	}

	g.confirmations++
}

// isBusy tells whether the requests without data come too often to confirm each of them.
func (g *eligibilityGate) isBusy(now time.Duration) bool {
	return now < g.windowEnd && g.confirmations >= maxIdleConfirmations
}

var (
	errEligible = errors.New("the cluster has not recorded yet that the volume is used without an absent replica")
	errReplaced = fmt.Errorf("%w: the in-sync set has none of this mirror's members", catalog.ErrRejected)
)

// usesData tells whether a request that was admitted depends on the volume's content. The others are flushes, and empty
// reads that only confirm the server.
func (q *request) usesData() bool { return q.state != deferred && q.len > 0 }

// staysEligible tells whether the member in slot i may leave as an eligible replica. A request that uses data would
// need a second commit at once, so the member then leaves for good.
func (c *Core) staysEligible(i int) bool {
	s := &c.slots[i]
	if s.up || s.failed || s.stale || c.hasUnflushed() {
		return false
	}

	for q := c.reqs.head; q != nil; q = q.next {
		if q.usesData() {
			return false
		}
	}

	return true
}

// isLeavingEligible tells whether the catalog may already list the member in slot i as an eligible replica.
func (c *Core) isLeavingEligible(i int) bool {
	return c.prop.active && c.prop.eligible && c.prop.slot == i
}

// noteEligibleReplica is called for an absent replica that may be eligible, and has recorded the number minSeq.
func (c *Core) noteEligibleReplica(minSeq peer.Seq) {
	g := &c.eligibility
	if g.isActive {
		minSeq = min(minSeq, g.minSeq)
	}

	g.isActive, g.isEnding, g.minSeq = true, false, minSeq
}

// durableToStore returns the value for peer.Command.Durable. An eligible replica may become the only member, and a
// stored number that it lacks would then pass for the proof of lost writes (invariant 14).
func (c *Core) durableToStore() peer.Seq {
	if c.eligibility.isActive {
		return min(c.durable, c.eligibility.minSeq)
	}

	return c.durable
}

// keepsIntentBit tells whether a region has to stay active, because the members may not store yet that all of them have
// its number. Its bit is then the only trace of a write that may have been acknowledged.
func (c *Core) keepsIntentBit(e *region) bool {
	return c.durableToStore() < e.seq && e.seq <= c.durable
}

// awaitsCatalog tells whether the answer to a request has to wait because a replica may be eligible.
func (c *Core) awaitsCatalog(q *request) bool {
	g := &c.eligibility

	return g.isActive && (q.usesData() || q.received > g.confirmedUpTo)
}

// pumpEligibility sends the proposal that the requests need. It does so when they arrive, so that the commit runs in
// parallel with their disk I/O.
func (c *Core) pumpEligibility() {
	g := &c.eligibility
	if !g.isActive || g.sent || c.now < g.retryAt {
		return
	}

	if c.reachableSlots(c.members) == 0 {
		return // nothing can be answered, and only the eligible replica may be left
	}

	isNeeded, isInUse := false, g.isBusy(c.now)
	for q := c.reqs.head; q != nil; q = q.next {
		if q.state != deferred && q.state != completed {
			isNeeded = isNeeded || c.awaitsCatalog(q)
			isInUse = isInUse || q.usesData()
		}
	}

	if !isNeeded {
		return
	}

	sets := []catalog.ServedSet{c.servedSet()}
	var proposal catalog.Body = catalog.ConfirmServers{Epoch: c.p.Epoch, Volumes: sets}
	if isInUse {
		proposal = catalog.EndEligibility{Epoch: c.p.Epoch, Volumes: sets}
	}

	c.proposals++
	g.sent, g.id, g.sentUpTo, g.isEnding = true, c.proposals, c.arrival, isInUse
	c.emit(Effect{Kind: Propose, ID: g.id, Proposal: proposal})
}

// servedSet returns the members by their pools.
func (c *Core) servedSet() catalog.ServedSet {
	set := catalog.ServedSet{Volume: c.p.Volume.ID}
	for i := range c.slots {
		if c.members.has(i) {
			set.Members = append(set.Members, c.slots[i].record.id.Pool)
		}
	}

	return set
}

// eligibilityDecided takes the outcome of the gate's proposal.
func (c *Core) eligibilityDecided(out catalog.Result, err error) {
	g := &c.eligibility
	g.sent = false

	switch {
	case c.ended:
	case errors.Is(err, catalog.ErrRejected):
		c.end(err, true)
	case err != nil:
		g.pause = min(max(2*g.pause, c.t.Retry), 8*c.t.Retry)
		g.retryAt = c.now + g.pause
	case slices.Contains(out.Left, c.p.Volume.ID):
		c.end(errReplaced, true)
	default:
		g.noteConfirmation(c.now)
		g.pause, g.confirmedUpTo = 0, g.sentUpTo
		if g.isEnding {
			c.noteNoEligibleReplica()
		} else {
			c.resumeGatedRequests()
		}
	}
}

// noteNoEligibleReplica ends the gate. That is also done when a replica has joined, because none is eligible during a
// resync.
func (c *Core) noteNoEligibleReplica() {
	g := &c.eligibility
	g.isActive = false

	for e := g.kept.head; e != nil; e = g.kept.head {
		e.unlink()
		c.hot.pushFront(e)
	}

	c.resumeGatedRequests()
}

// resumeGatedRequests tries again to answer the requests that have waited for the catalog.
func (c *Core) resumeGatedRequests() {
	for q := c.reqs.head; q != nil; {
		next := q.next
		if q.isGated && q.state == settling {
			c.completeIfConfirmed(q)
		}
		q = next
	}
}
