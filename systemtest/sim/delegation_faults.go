package sim

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// This file has the faults and checks of spread runs, in which other nodes than the leader serve the volumes most of
// the time (DESIGN.md).

// These statistics count what spread runs are made for. A test fails if one of them stays 0.
const (
	statPartitions       = "cuts between a server and another node"
	statMinutePauses     = "servers that stood still for a minute"
	statLagging          = "copies of the catalog that lagged for seconds"
	statRevertedPools    = "pools that were reverted while another node served"
	statRepeated         = "calls between a leader and a server that came again later"
	statForwarded        = "messages between a leader and a server that took a detour"
	statIsolated         = "servers that were isolated"
	statReplaced         = "proposals that were under way when their mirror ended"
	statOldWrite         = "writes that their host had given up, and that waited for a ping"
	statLateWindowWrites = "writes that left a server after its mirror was closed"
	statHung             = "writes of servers that hung in a disk"
	statUnmapped         = "maps that were removed while another node served"
)

// makeSpreadRun changes a plan into that of a spread run.
func (p *plan) makeSpreadRun() {
	p.spread, p.servers = true, true
	p.forces, p.restores, p.clones, p.rollbacks = false, false, false, false
	p.faultDuration, p.thinkTime = 20*time.Second, max(p.thinkTime, 100*time.Millisecond)
	if p.pausesServer = p.c.seed%8 == 7; p.pausesServer {
		p.faultDuration, p.thinkTime = 75*time.Second, 400*time.Millisecond
	}
	if p.c.seed%4 == 1 {
		p.window = 0.1
	}
}

// spreadFaults returns the faults that a spread run has besides those of allFaults. They strike a node that serves a
// volume in the leader's place.
func spreadFaults() []fault {
	return []fault{
		{"cut between two nodes", 6, (*Cluster).partitionFromNode},
		{"cut from all nodes", 4, (*Cluster).partitionFromNodes},
		{"restart of a member", 5, (*Cluster).restartMember},
		{"lost session of a server", 14, func(c *Cluster, n *node) {
			c.blockSession(n, c.otherNode(n), c.w.Rand.Between(400*time.Millisecond, 1500*time.Millisecond))
		}},
		{"cut from a host", 8, (*Cluster).partitionFromHost},
		{"lagging catalog", 8, (*Cluster).lagCatalog},
		{"reverted pool", 8, func(c *Cluster, _ *node) { c.revertPool(c.anyNode()) }},
		{"hand-over", 4, (*Cluster).handOver},
	}
}

// startSpread starts the faults and the admins of a spread run.
func (c *Cluster) startSpread() {
	if !c.plan.spread {
		return
	}
	c.startMaps()
	c.startLocks()
	c.checkReplacedStopsOffering()
	all := spreadFaults()
	var weights []int
	for _, f := range all {
		if f.name == "cut from a host" && c.isPlanted(BreakOldWrite) ||
			f.name == "restart of a member" && c.isPlanted(BreakGenerationForgotten) ||
			f.name == "cut from all nodes" && c.isPlanted(BreakIsolated) ||
			f.name == "lost session of a server" && (c.isPlanted(BreakReplacedProposes) ||
				c.isPlanted(BreakLateProposal)) ||
			f.name == "lagging catalog" && c.isPlanted(BreakOldCopy) {
			f.weight *= 20 // this fault makes the planted fault visible
		}
		weights = append(weights, f.weight)
	}
	for _, n := range c.nodes {
		for _, p := range n.pools {
			p.earlierState = p.clone(c.volIDs)
		}
	}
	needsMinute := c.plan.pausesServer
	var strike func()
	strike = func() {
		f, n := all[c.w.Rand.Weighted(weights)], c.anyServer()
		switch {
		case n == nil: // a new leader gives volumes to nodes that have failed under the former one
			f, n = fault{name: "hand-over", strike: (*Cluster).handOver}, c.anyNode()
		case needsMinute:
			f, needsMinute = fault{name: "pause of a minute", strike: (*Cluster).pauseMinute}, false
		}
		if c.isProtected(n.host); c.protector == nil && !c.areFaultsPaused() {
			c.stats[f.name]++
			c.trace(n.host, "fault: %s", f.name)
			f.strike(c, n)
		}
		c.during(500*time.Millisecond, 3*time.Second, strike)
	}
	c.during(time.Second, 2*time.Second, strike)
}

// during runs fn after a time between lo and hi, unless the faults have ended by then.
func (c *Cluster) during(lo, hi time.Duration, fn func()) {
	c.w.After(c.w.Rand.Between(lo, hi), func() {
		if !c.faultsEnded {
			fn()
		}
	})
}

func (c *Cluster) anyNode() *node { return c.nodes[c.w.Rand.Intn(len(c.nodes))] }

func (c *Cluster) otherNode(n *node) *node {
	return c.nodes[(n.host+1+c.w.Rand.Intn(len(c.nodes)-1))%len(c.nodes)]
}

// anyServer returns a node that serves a volume in the leader's place, or nil.
func (c *Cluster) anyServer() *node {
	far := slices.DeleteFunc(c.currentMirrors(), func(m *mirrorShell) bool { return m.delegated == nil })
	if len(far) == 0 {
		return nil
	}
	return far[c.w.Rand.Intn(len(far))].n
}

// otherMember returns a node that has an in-sync replica of a volume and does not lead, or zero.
func (c *Cluster) otherMember(vol int) ids.Node {
	v := c.committedVolume(vol)
	if v == nil {
		return ids.Node{}
	}
	others := slices.DeleteFunc(slices.Clone(v.InSync), func(p catalog.Place) bool {
		return p.Node == c.committed.view.Leader
	})
	if len(others) == 0 {
		return v.Server
	}
	return others[c.w.Rand.Intn(len(others))].Node
}

// partition stops everything between two machines, in both directions, for the time d.
func (c *Cluster) partition(a, b int, d time.Duration) {
	c.net.Cut(a, b)
	c.net.Cut(b, a)
	c.trace(a, "network: nothing goes to or from %s for %v", c.hostName(b), d)
	c.during(d, d, func() {
		c.net.HealPath(a, b)
		c.net.HealPath(b, a)
	})
}

// partitionFromNode cuts a node off from one other node. Both still reach the third one.
func (c *Cluster) partitionFromNode(n *node) {
	c.partition(n.host, c.otherNode(n).host, c.w.Rand.Between(500*time.Millisecond, 5*time.Second))
	c.stats[statPartitions]++
}

// partitionFromNodes cuts a node off from all other nodes. Its hosts still reach it.
func (c *Cluster) partitionFromNodes(n *node) {
	d := c.w.Rand.Between(time.Second, 6*time.Second)
	if c.w.Rand.Chance(0.3) {
		d += replacedOfferLimit
	}
	for _, o := range c.nodes {
		if o != n {
			c.partition(n.host, o.host, d)
		}
	}
}

// restartMember cuts a server off until it is replaced. Then the third node restarts, and the server reaches it before
// the leader does.
func (c *Cluster) restartMember(n *node) {
	l := c.leader()
	third := c.nodes[slices.IndexFunc(c.nodes, func(o *node) bool { return o != n && o != l })]
	c.partition(n.host, l.host, 5*time.Second)
	c.partition(n.host, third.host, 2*time.Second)
	c.during(1950*time.Millisecond, 1950*time.Millisecond, func() {
		if c.isProtected(third.host); c.protector == nil && third.proc.Running() {
			third.stop(false)
			third.start()
			c.partition(third.host, l.host, 2*time.Second)
		}
	})
}

// blockSession ends the session that a server has with another node, and lets no new one begin for the time d. The
// server and the leader still reach each other. So the server removes that member, and later brings it back.
func (c *Cluster) blockSession(server, other *node, d time.Duration) {
	l := server.links[c.committed.view.Epoch]
	if l == nil || other == server || !server.proc.Running() {
		return
	}
	l.blockedUntil[other.id()] = c.w.Now() + d
	if s := l.newest[other.id()]; s != nil {
		s.die(peer.ErrLost)
	}
}

// partitionFromHost cuts a node off from a host, often for so long that the host gives the path up. What the host has
// sent arrives afterwards.
func (c *Cluster) partitionFromHost(n *node) {
	cl := c.clients[c.w.Rand.Intn(len(c.clients))]
	c.partition(n.host, cl.host, c.w.Rand.Between(2*time.Second, 9*time.Second))
}

// lagCatalog keeps the nodes that do not lead from applying what is committed, for some seconds.
func (c *Cluster) lagCatalog(*node) {
	for _, n := range c.nodes {
		if n.raft != nil && n.raft.role != leader {
			n.raft.slowUntil = n.proc.Now() + c.w.Rand.Between(time.Second, 4*time.Second)
			c.stats[statLagging]++
		}
	}
}

// pauseMinute stops a machine for a minute. Its clock may stop, too.
func (c *Cluster) pauseMinute(n *node) {
	c.pauseFor(n, time.Minute, c.w.Rand.Chance(0.5), func() { c.stats[statMinutePauses]++ })
}

// pauseFor pauses a node for the time d. woken is called if the same process goes on after all of that time.
func (c *Cluster) pauseFor(n *node, d time.Duration, frozen bool, woken func()) {
	if !n.proc.Running() || c.isProtected(n.host) {
		return
	}
	p := n.proc
	frozen = frozen && c.plan.following != clocksRun
	p.Pause(frozen)
	n.isLongPaused = true
	c.trace(n.host, "node: stands still for %v, its clock too: %v", d, frozen)
	c.during(d, d, func() {
		if n.isLongPaused = false; p.Alive() {
			c.trace(n.host, "node: goes on")
			p.Resume()
			n.resumed = c.w.Now()
			woken()
		}
	})
}

// isReplaced tells whether a later mirror of the volume has been opened, on whichever node.
func (m *mirrorShell) isReplaced() bool { return m.n.c.latestMirror[m.vol] != m }

// checkReplaced is called when a mirror has carried out a command. A mirror that was replaced before the command came
// must not be able to do that (invariants 8 and 11).
func (c *Cluster) checkReplaced(o *op) {
	if c.plan.following == oneUser && o.kind == opRead { // the history shows whether it is stale
		return
	}
	if c.plan.spread && o.replaced && o.kind != opFlush {
		c.fail("invariant 11: %v is answered with success by %s, which was replaced before", o, c.hostName(o.node))
	}
}

// replacedOfferLimit is how long a server may go on offering a volume after it was replaced.
const replacedOfferLimit = 6 * time.Second

// checkReplacedStopsOffering checks again and again that a server that was replaced soon stops offering the volume to
// hosts (invariant 5). Time in which the server is paused does not count.
func (c *Cluster) checkReplacedStopsOffering() {
	const every = 250 * time.Millisecond
	for _, n := range c.nodes {
		for vol := range c.volIDs {
			m := n.mirrorOf(vol)
			if m == nil || m.delegated == nil || !m.isReplaced() || !n.proc.Running() {
				continue
			}
			if m.delegated.offeredAfterReplace += every; m.delegated.offeredAfterReplace > replacedOfferLimit {
				c.fail("invariant 5: %s offers volume %d, although it was replaced %v ago", c.hostName(n.host), vol,
					m.delegated.offeredAfterReplace)
			}
		}
	}
	c.w.After(every, c.checkReplacedStopsOffering)
}

// maxServicesAfterFaults is how often a volume may begin to be served under one epoch after all faults have ended. The
// admin's last request needs one move, a server that has failed two, and a replica that is moved one or two more.
const maxServicesAfterFaults = 10

// checkVolumesStopMoving is called when a mirror is opened. It checks that volumes stop moving when nothing else
// happens.
func (c *Cluster) checkVolumesStopMoving(m *mirrorShell) {
	if !c.faultsEnded {
		return
	}
	k := volumeEpoch{m.vol, m.epoch}
	if c.opensAfterFaults[k]++; c.opensAfterFaults[k] > maxServicesAfterFaults {
		c.fail("liveness: volume %d has moved %d times since the faults have ended", m.vol, c.opensAfterFaults[k])
	}
}

// requestServer makes the admin ask that a node serves a volume. If to is zero, the leader is to serve it.
func (c *Cluster) requestServer(vol int, to ids.Node) {
	if l, v := c.leader(), c.committedVolume(vol); l != nil && v != nil {
		l.propose(catalog.SetServer{Volume: v.ID, Server: to}, func(catalog.Result, error) {})
	}
}

// volumeEpoch names a volume under one leader.
type volumeEpoch struct {
	vol   int
	epoch peer.Epoch
}

// checkOutOfSyncBitmapKept is called when a member gets new records about the other replicas. A replica whose disk was
// never reverted must not lose its out-of-sync bitmap, however often leaders and servers have changed since it left.
// Otherwise each change would make its resync start from the beginning.
func (c *Cluster) checkOutOfSyncBitmapKept(r *simReplica, reported []peer.OtherReplica) {
	// this planted fault also causes full copies, but another check must find it
	if !c.plan.spread || c.isPlanted(BreakServerReverted) {
		return
	}
	// the others were ahead of a member that was reverted, and rightly get a full copy; so do those that look ahead
	// of a readmitted one
	if c.stats[statServedAlone] > 0 || c.stats[statReadmitted] > 0 {
		return
	}
	for _, e := range reported {
		hasMap := func(o peer.OtherReplica) bool { return o.ID == e.ID && o.Absent && o.Epoch != 0 }
		if !e.All || !slices.ContainsFunc(r.outOfSync.Others(), hasMap) {
			continue
		}
		if h, ok := c.nodes[0].hostOf(e.ID.Node); ok && c.nodes[h].pools[0].revertedAt == 0 {
			c.fail("invariant 15: the replica on %s gets a full copy, and its disk was never put back", c.hostName(h))
		}
	}
}
