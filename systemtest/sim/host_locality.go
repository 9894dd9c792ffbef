package sim

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	simworld "github.com/pmsapp/pmsapp/internal/sim"
)

// This file has the runs of the flag -following, in which volumes follow their hosts. Such "following runs" are spread
// runs in which hosts have one path, are relayed, and read from leases (DESIGN.md).

// leaseMode selects which of the two safety arguments for a read lease a run relies on (invariant 11).
type leaseMode uint8

const (
	notFollowing leaseMode = iota
	clocksRun              // several hosts use the volume; no clock stops, but that of each mirror is slow
	oneUser                // one host uses the volume, and clocks may stop
)

// Following runs must find these planted faults.
const (
	BreakLeaseWait  PlantedFault = "7: a leader does not wait for the lease of the last server"
	BreakLeaseClock PlantedFault = "11: a lease lasts longer than a leader waits for it"
	BreakLeaseUser  PlantedFault = "11: a connection that has not written reads from a lease"
	BreakLoginPing  PlantedFault = "8: a login does not make the other sessions answer a ping"
)

func followingFaults() []PlantedFault {
	return []PlantedFault{BreakLeaseWait, BreakLeaseClock, BreakLeaseUser, BreakLoginPing}
}

// needsFollowingRun tells whether a planted fault shows only in following runs.
func (b PlantedFault) needsFollowingRun() bool { return slices.Contains(followingFaults(), b) }

// These statistics count what following runs are made for. A test fails if one of them stays 0.
const (
	statRelays     = "connections that were relayed"
	statLeased     = "reads from a lease by a server that was cut off"
	statChallenged = "writes that their host had given up, and that waited for the ping of a login"
	statStopped    = "mirrors whose clock stood still"
)

// makeFollowingRun changes the plan of a spread run into that of a following run.
func (p *plan) makeFollowingRun() {
	p.following = clocksRun
	if p.c.isPlanted(BreakLeaseUser) || p.c.seed%2 == 0 && !p.c.planted.needsFollowingRun() {
		p.following = oneUser
	}
	p.copies, p.pausesServer, p.faultDuration, p.thinkTime = p.copies[:1], false, 10*time.Second, 80*time.Millisecond
}

// isMultipath tells whether hosts keep a session with each node.
func (p *plan) isMultipath() bool { return p.spread && p.following == notFollowing }

// now returns the time on a mirror's clock. Where clocks run, it is as far behind the controllers' clocks as one that
// is 10 % slow is behind one that is 10 % fast.
func (m *mirrorShell) now() time.Duration {
	now := m.n.proc.Now()
	switch {
	case m.n.proc.Now() < m.stoppedUntil:
		return m.stoppedAt
	case m.n.c.isPlanted(BreakLeaseClock):
		return now / 4
	case m.n.c.plan.following == clocksRun:
		return now * 9 / 11
	}
	return now
}

// until returns how long it takes at least until a mirror's clock shows a time.
func (m *mirrorShell) until(at time.Duration) time.Duration {
	return max(at-m.now(), m.stoppedUntil-m.n.proc.Now())
}

// startFollowing starts the faults of a following run.
func (c *Cluster) startFollowing() {
	if c.plan.following == notFollowing {
		return
	}
	var strike, wander func()
	strike = func() {
		if m := c.latestMirror[0]; m != nil && !m.closed && c.protector == nil && !c.areFaultsPaused() {
			c.disruptServer(m)
		}
		c.during(1500*time.Millisecond, 3*time.Second, strike)
	}
	wander = func() { // a host finds its address at another node
		if cl := c.clients[c.w.Rand.Intn(len(c.clients))]; cl.end != nil {
			cl.dropSession()
		}
		c.during(200*time.Millisecond, 1500*time.Millisecond, wander)
	}
	c.during(500*time.Millisecond, 2*time.Second, strike)
	c.during(0, time.Second, wander)
}

// disruptServer makes the leader replace a server that still answers its hosts, or stops a node that may be a relay.
func (c *Cluster) disruptServer(m *mirrorShell) {
	d := c.w.Rand.Between(2*time.Second, 4*time.Second)
	switch l := c.leader(); {
	case c.w.Rand.Chance(0.3):
		c.pauseFor(c.otherNode(m.n), d, false, func() {})
	case c.plan.following == oneUser:
		m.stoppedAt, m.stoppedUntil = m.now(), m.n.proc.Now()+d
		c.stats[statStopped]++
		for _, o := range c.nodes {
			if o != m.n {
				c.partition(m.n.host, o.host, d)
			}
		}
	case l != nil && l != m.n: // the third node goes on renewing the lease
		c.partition(m.n.host, l.host, d)
	}
}

// connection describes the connection of a session to a mirror.
func (s *hostSession) connection() block.Connection {
	switch c := s.fe.n.c; {
	case c.plan.following == notFollowing:
		return 0
	case c.isPlanted(BreakLeaseUser):
		return 1
	}
	return block.Connection(s.began)
}

// noteLease counts a read that a mirror has answered although its node reaches no other one.
func (c *Cluster) noteLease(n *node, o *op) {
	if c.plan.following != notFollowing && o.kind == opRead && len(c.committedVolume(0).InSync) > 1 &&
		!slices.ContainsFunc(c.nodes, func(x *node) bool { return x != n && c.net.Open(n.host, x.host) }) {
		c.stats[statLeased]++
	}
}

// challengeOthers is the login of a following run. A host has a new ISID each time, so the login ends no session. It
// makes the others answer a ping before they change anything (invariant 8).
func (s *hostSession) challengeOthers() {
	if s.fe.n.c.isPlanted(BreakLoginPing) {
		return
	}
	for _, o := range s.fe.sessions {
		if o != s {
			o.challenged = s.aliveAt
		}
	}
}

// relayToServer passes a connection on to the server that this node's copy of the catalog names. It returns false if
// this node has to answer it.
func (fe *frontend) relayToServer(host *simworld.End) bool {
	n, c := fe.n, fe.n.c
	if c.plan.following == notFollowing || n.mirrorOf(0) != nil {
		return false
	}
	st := n.stateMachine.state
	h, isKnown := n.hostOf(st.ServerOf(st.Volumes[c.volIDs[0]]))
	if !isKnown || h == n.host || !c.nodes[h].listening() || !c.net.Open(n.host, h) {
		return false
	}
	c.stats[statRelays]++
	out, in := c.net.Connect(n.host, n.proc, h, c.nodes[h].proc)
	c.nodes[h].fe.answer(in)
	host.Recv, host.Closed, out.Recv, out.Closed = out.Send, out.Close, host.Send, host.Close
	return true
}

// breakLeases may hide from a leader which node has last served a volume, and so has a lease.
func (n *node) breakLeases(v *catalog.View) *catalog.View {
	if !n.c.isPlanted(BreakLeaseWait) {
		return v
	}
	w := *v
	w.Volumes = slices.Clone(v.Volumes)
	for i := range w.Volumes {
		w.Volumes[i].ServedOn = n.id()
	}
	return &w
}
