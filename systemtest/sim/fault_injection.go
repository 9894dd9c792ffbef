package sim

import (
	"bytes"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/mirror"
)

// fault is a kind of fault that can strike a node.
type fault struct {
	name   string
	weight int // how often it strikes, relative to the others
	strike func(c *Cluster, n *node)
}

// allFaults returns all faults. Each run uses a random half of them, so that runs differ in kind.
func allFaults() []fault {
	return []fault{
		{"process crash", 10, func(c *Cluster, n *node) { c.crash(n, false) }},
		{"power loss", 6, func(c *Cluster, n *node) { c.crash(n, true) }},
		{"power loss everywhere", 1, func(c *Cluster, n *node) {
			for _, x := range c.nodes {
				c.crash(x, true)
			}
		}},
		{"pause", 8, func(c *Cluster, n *node) { c.pause(n, false) }},
		{"suspension", 8, func(c *Cluster, n *node) { c.pause(n, true) }},
		{"pause of the leader", 4, func(c *Cluster, n *node) {
			if l := c.leader(); l != nil {
				c.pause(l, c.w.Rand.Chance(0.5))
			}
		}},
		{"crash of the leader", 4, func(c *Cluster, n *node) {
			if l := c.leader(); l != nil {
				c.crash(l, c.w.Rand.Chance(0.5))
			}
		}},
		{"one-way cut", 8, (*Cluster).partitionOneWay},
		{"isolation", 5, (*Cluster).isolate},
		{"broken connections", 12, func(c *Cluster, n *node) {
			for range 1 + c.w.Rand.Intn(3) {
				c.net.Break()
			}
		}},
		{"slow disk", 10, (*Cluster).slowDisk},
		{"full pool", 4, (*Cluster).fillPool},
		{"bad disk", 5, (*Cluster).badDisk},
		{"flipped bits", 12, (*Cluster).flipBits},
		{"scrub", 12, (*Cluster).startScrub},
		{"reverted pool", 5, (*Cluster).revertPool},
		{"reverted catalog", 4, (*Cluster).revertCatalog},
		{"lost catalog", 1, (*Cluster).loseCatalog},
		{"new session of a host", 6, func(c *Cluster, n *node) {
			if cl := c.clients[c.w.Rand.Intn(len(c.clients))]; cl.ready {
				cl.dropSession()
				cl.reconnectTimer.Stop()
				cl.connect()
			}
		}},
		{"hand-over", 5, (*Cluster).handOver},
		{"another candidate", 6, func(c *Cluster, n *node) {
			if n.raft != nil && n.proc.Running() && n.raft.isVoter(n.id()) {
				n.raft.campaign(true)
			}
		}},
	}
}

func (c *Cluster) startFaults() {
	var use []fault
	// A run never has both of these faults. If a member's disk cannot be read while bits flip on another one, no
	// member may have the right bytes.
	not := []string{"bad disk", "flipped bits"}[c.w.Rand.Intn(2)]
	var weights []int
	for _, f := range allFaults() {
		if f.name == "power loss everywhere" && c.plan.memory {
			f.weight = 5
		}
		if f.name == "isolation" && c.isPlanted(BreakConfirm) || f.name == "bad disk" && c.isPlanted(BreakLost) ||
			f.name == "slow disk" && c.isPlanted(BreakClear) {
			f.weight *= 10 // this fault makes the planted fault visible
			c.plan.mediaErrors = c.plan.mediaErrors || f.name == "bad disk"
			use, weights = append(use, f), append(weights, f.weight)
		} else if c.w.Rand.Chance(0.5) && f.name != not {
			use = append(use, f)
			weights = append(weights, f.weight)
			c.plan.poolsMayFill = c.plan.poolsMayFill || f.name == "full pool"
			c.plan.mediaErrors = c.plan.mediaErrors || f.name == "bad disk" || f.name == "flipped bits"
		}
	}
	if c.plan.revertsMembers {
		use, weights = append(use, fault{"pool that is put back soon", 0, (*Cluster).revertPoolSoon}), append(weights,
			60)
	}
	if c.w.Rand.Chance(0.5) {
		c.faults.unknown = 0.1
	}
	if c.w.Rand.Chance(0.3) {
		c.faults.gossip = 0.05
	}
	if c.w.Rand.Chance(0.3) {
		c.net.Loss = 0.1
	}
	if c.w.Rand.Chance(0.2) {
		c.faults.corrupt = 0.01
	}
	pace := []time.Duration{200 * time.Millisecond, 800 * time.Millisecond, 2 * time.Second}[c.w.Rand.Intn(3)]
	// These runs have faults of their own, which need some time between them.
	if c.plan.spread || c.plan.forcing || c.plan.idle {
		pace = max(3*pace, 2*time.Second)
	}
	var strike func()
	strike = func() {
		if c.faultsEnded {
			return
		}
		for _, n := range c.nodes {
			if n.earlierDisk == nil && n.disk.conf() != nil && c.w.Rand.Chance(0.1) {
				n.saveDiskState()
			}
			for _, p := range n.pools {
				if p.earlierState == nil && c.w.Rand.Chance(0.1) {
					p.earlierState = p.clone(c.volIDs)
				}
			}
		}
		if i := c.w.Rand.Weighted(weights); i >= 0 && !c.areFaultsPaused() {
			n := c.nodes[c.w.Rand.Intn(len(c.nodes))]
			c.stats[use[i].name]++
			c.trace(n.host, "fault: %s", use[i].name)
			use[i].strike(c, n)
		}
		c.w.After(c.w.Rand.Between(pace/10, pace), strike)
	}
	if c.isPlanted(BreakMissedInherited) {
		c.stopMembersInTurn()
	} else {
		strike()
	}
	c.provokeDivergence()
	c.startReplicaChanges()
	c.changeDurability()
	if c.plan.forces {
		c.forceAtRandom()
	}
	c.planRestore()
	c.startRemovals()
	if len(c.vols) > 1 && !c.plan.restores && c.w.Rand.Chance(0.4) {
		c.w.After(c.w.Rand.Between(0, c.plan.faultDuration), c.deleteVolume)
	}
}

// stopMembersInTurn stops three members in such an order that the first must learn from the second which regions the
// third has missed. The simulation notices if the second member does not pass its out-of-sync bitmap on. By chance this
// order hardly ever occurs.
func (c *Cluster) stopMembersInTurn() {
	i, way := c.w.Rand.Intn(3), 1+c.w.Rand.Intn(2)
	first, second, third := c.nodes[i], c.nodes[(i+way)%3], c.nodes[(i+2*way)%3]
	at := time.Duration(0)
	step := func(pause time.Duration, fn func()) {
		at += pause
		c.w.After(at, func() {
			if !c.faultsEnded {
				fn()
			}
		})
	}
	stop := func(n *node) func() {
		return func() {
			if n.proc.Alive() {
				n.stop(false)
			}
		}
	}
	start := func(n *node) func() {
		return func() {
			if !n.proc.Alive() {
				n.start()
			}
		}
	}
	step(time.Second, stop(first))
	// Only the disk of this node is offline. Its process still votes, because otherwise no node could lead.
	bad := func(share float64) func() {
		return func() {
			for _, p := range second.pools {
				p.errorRate = share
			}
		}
	}
	c.plan.mediaErrors = true
	step(2*time.Second, bad(1))
	step(2*time.Second, bad(0))
	step(3*time.Second, stop(third))
	step(0, start(first))
	step(4*time.Second, start(third))
	step(4*time.Second, c.stopMembersInTurn)
}

// after runs fn later, unless the faults have ended by then: endFaults repairs everything itself.
func (c *Cluster) after(lo, hi time.Duration, fn func()) {
	c.w.After(c.w.Rand.Long(lo, hi*time.Duration(c.plan.stretch), 0.4), func() {
		if !c.faultsEnded {
			fn()
		}
	})
}

func (c *Cluster) crash(n *node, power bool) {
	if n.proc.Alive() && !n.isLongPaused && !c.isProtected(n.host) {
		n.stop(power)
		c.after(200*time.Millisecond, 4*time.Second, func() {
			if !n.proc.Alive() {
				n.start()
			}
		})
	}
}

func (c *Cluster) pause(n *node, frozen bool) {
	if !n.proc.Running() || c.isProtected(n.host) {
		return
	}
	p := n.proc
	frozen = frozen && c.plan.following != clocksRun
	p.Pause(frozen)
	c.trace(n.host, "node: stands still, its clock too: %v", frozen)
	c.after(300*time.Millisecond, 8*time.Second, func() {
		c.trace(n.host, "node: goes on")
		p.Resume()
		n.resumed = c.w.Now()
	})
}

func (c *Cluster) partitionOneWay(n *node) {
	a, b := n.host, c.w.Rand.Intn(len(c.nodes)+len(c.clients))
	if c.w.Rand.Chance(0.5) {
		a, b = b, a
	}
	if c.isProtected(a) || c.isProtected(b) {
		return
	}
	c.net.Cut(a, b)
	c.trace(n.host, "network: nothing goes from %s to %s", c.hostName(a), c.hostName(b))
	c.after(500*time.Millisecond, 8*time.Second, func() { c.net.HealPath(a, b) })
}

// isolate cuts a node, often the leader, off from the others and perhaps from the clients. The node can still reach
// itself.
func (c *Cluster) isolate(n *node) {
	clients := c.w.Rand.Chance(0.5)
	if c.protector != nil {
		return
	}
	if l := c.leader(); l != nil && (c.w.Rand.Chance(0.5) || c.isPlanted(BreakConfirm)) {
		n = l
	}
	if c.isPlanted(BreakConfirm) {
		clients, c.plan.lease = false, 3*time.Second // as long as the longest lease of any run
	}
	for h := range len(c.nodes) + maxClients {
		if h == n.host {
			continue
		}
		if h >= len(c.nodes) && !clients {
			break
		}
		c.net.Cut(n.host, h)
		c.net.Cut(h, n.host)
	}
	c.after(500*time.Millisecond, 8*time.Second, func() {
		for h := range len(c.nodes) + maxClients {
			c.net.HealPath(n.host, h)
			c.net.HealPath(h, n.host)
		}
	})
}

func (c *Cluster) slowDisk(n *node) {
	for _, p := range n.pools {
		p.hang = c.w.Rand.Long(50*time.Millisecond, 4*time.Second, 0.5)
		c.after(50*time.Millisecond, 3*time.Second, func() { p.hang = 0 })
	}
}

func (c *Cluster) fillPool(n *node) {
	for _, p := range n.pools {
		p.full = true
		c.after(300*time.Millisecond, 5*time.Second, func() { p.full = false })
	}
}

// startScrub starts a scrub, which is not a fault. It must not find a difference between in-sync replicas.
func (c *Cluster) startScrub(*node) {
	for _, m := range c.currentMirrors() {
		if !m.n.proc.Running() {
			continue
		}
		m.step(func() {
			if m.core.StartScrub(mirror.ScrubRequest{Rate: []int64{4 << 20, 1 << 30}[c.w.Rand.Intn(2)]}) == nil {
				c.stats["scrubs"]++
			}
		})
	}
}

func (c *Cluster) badDisk(n *node) {
	bad := []*node{n}
	if c.plan.allDisksBad || c.isPlanted(BreakLost) { // this makes the planted fault visible
		bad = c.nodes
	}
	for _, n := range bad {
		for _, p := range n.pools {
			p.errorRate = []float64{0.05, 0.5, 1}[c.w.Rand.Intn(3)]
			c.after(100*time.Millisecond, 4*time.Second, func() { p.errorRate = 0 })
		}
	}
}

// revertPool reverts a pool to an earlier state, as a hypervisor's snapshot of its disk would, if the product can and
// must notice that. It must notice if an in-sync replica in the pool does not know the epoch under which its volume was
// last served, or if the write-intent sequence numbers of the other members prove that it lacks writes (invariant 14;
// reverted_disks.go). Another member must exist that was not reverted.
func (c *Cluster) revertPool(n *node) {
	if len(n.pools) == 0 {
		return
	}
	p := n.pools[c.w.Rand.Intn(len(n.pools))]
	if p.earlierState == nil || !c.mayRevert(p) || c.isProtected(n.host) {
		return
	}
	isSpread := slices.ContainsFunc(c.currentMirrors(), func(m *mirrorShell) bool { return m.delegated != nil })
	if c.crash(n, true); n.proc.Alive() || !c.mayRevert(p) {
		return
	}
	for vol := range c.volIDs {
		if c.isInEpoch(p, vol) && !c.powerOff() {
			return
		}
	}
	c.noteRevert(p)
	c.trace(n.host, "pool: reverted to epochs %v", p.earlierState.accepted)
	c.stats["pools that were reverted"]++
	if isSpread {
		c.stats[statRevertedPools]++
	}
	p.revertedAt = c.history.tick()
	p.accepted, p.written, p.replicas = p.earlierState.accepted, p.earlierState.written, p.earlierState.replicas
	p.earlierState = nil
	for vol := range c.volIDs {
		v := c.committedVolume(vol)
		if v == nil {
			continue
		}
		if isMemberPool(v, p.id) {
			c.revertedMembers[replicaKey{p.id, vol}] = c.w.Now()
		}
		if b, _ := v.StaleReplicaIn(p.id); b.Eligible {
			c.stats[statEligibleReverted]++
		}
		if b, _ := v.StaleReplicaIn(p.id); b.Copying { // the snapshot point with its state before the copy is gone
			c.inconsistent[replicaKey{p.id, vol}] = true
		} else if c.mayCommit("begin-copy") { // the snapshot point is made before that command, so it may be gone, too
			c.lastStateLost[replicaKey{p.id, vol}] = true
		}
		if c.replicaAt(catalog.Place{Pool: p.id}, vol) == nil { // it will be created again, and has no state to keep
			c.lastStateLost[replicaKey{p.id, vol}] = true
		}
	}
}

func isMemberPool(v *catalog.Volume, p ids.Pool) bool {
	return slices.ContainsFunc(v.InSync, func(x catalog.Place) bool { return x.Pool == p })
}

// hasJoiningReplica tells whether a replica is joining an in-sync set, or is proposed for one. Then no pool is
// reverted, because the simulation could not tell whether that was before or after the copy.
func (c *Cluster) hasJoiningReplica() bool {
	if c.mayCommit("add-member") {
		return true
	}
	for _, n := range c.nodes {
		if n.controller == nil {
			continue
		}
		for _, m := range n.runningMirrors() {
			if st := m.core.Status(); st.Resync != nil || st.Changing {
				return true
			}
		}
	}
	return false
}

// mayCommit tells whether some node's log has a command of a kind that is not committed yet.
func (c *Cluster) mayCommit(kind string) bool {
	for _, n := range c.nodes {
		for _, e := range n.disk.log[min(len(c.log), len(n.disk.log)):] {
			if bytes.Contains(e.cmd, []byte(`"`+kind+`"`)) {
				return true
			}
		}
	}
	return false
}

func (c *Cluster) mayRevert(p *simPool) bool {
	if c.hasJoiningReplica() || c.plan.restores {
		return false
	}
	for vol := range c.volIDs {
		v := c.committedVolume(vol)
		if v == nil || c.reverts.unjudged[vol] != nil || c.reverts.ahead[replicaKey{p.id, vol}] != nil {
			return false
		}
		if c.hidesRevertOfEligible(p, v) {
			return false
		}
		if !isMemberPool(v, p.id) {
			continue
		}
		others := slices.ContainsFunc(v.InSync, func(x catalog.Place) bool {
			return x.Pool != p.id && !c.isRevertedMember(x.Pool, vol)
		})
		if !others || c.highestOpenedEpoch[vol] == 0 || c.isInEpoch(p, vol) && !c.isRevertDetectable(p, vol) {
			return false
		}
	}
	return true
}

// reconcileAgain transfers the leadership if some blocks could not be read on any member during reconciliation. The
// next leader reconciles them again.
func (c *Cluster) reconcileAgain() {
	c.w.After(5*time.Second, func() {
		if slices.ContainsFunc(c.currentMirrors(), func(m *mirrorShell) bool { return m.core.Status().Lost > 0 }) {
			c.stats["hand-overs for what could not be read"]++
			c.handOver(nil)
		}
		c.reconcileAgain()
	})
}

// isProtected tells whether a node must be spared by faults. While a reverted catalog has not been noticed yet, this
// is true for the reverted node and for the node that has the evidence against it.
func (c *Cluster) isProtected(host int) bool {
	if c.protector == nil || !c.protected.reverting {
		c.protector = nil
		return false
	}
	return host == c.protector.host || host == c.protected.host
}

// allAreVoters tells whether all nodes are voters and know it. Then no other catalog is being repaired.
func (c *Cluster) allAreVoters(n *node) bool {
	c.isProtected(0)
	var conf []raftPeer
	since := 0 // the entry's index
	for i, e := range c.log {
		if e.conf != nil {
			conf, since = e.conf, i+1
		}
	}
	for _, o := range c.nodes {
		at := slices.IndexFunc(conf, func(p raftPeer) bool { return p.id == o.id() && p.voter })
		if at < 0 || o.reverting || o.raft == nil || o.raft.commit < uint64(since) {
			return false
		}
	}
	return c.protector == nil
}

// revertCatalog reverts a catalog disk to an earlier state, if a reachable node or one of the node's own pools has
// evidence against that state (invariant 9).
func (c *Cluster) revertCatalog(n *node) {
	s := n.earlierDisk
	if s == nil || s.disk.id != n.id() {
		n.earlierDisk = nil
		return
	}
	if !c.allAreVoters(n) || !n.proc.Running() {
		return
	}
	revert := func(o *node, who string) {
		c.crash(n, true)
		n.disk, n.epoch, n.recorded, n.earlierDisk = s.disk, s.epoch, s.recorded, nil
		n.reverting, c.protector, c.protected = true, o, n
		c.trace(n.host, "catalog: reverted to term %d, index %d; %s", n.disk.term, len(n.disk.log), who)
		c.stats["catalogs that were reverted"]++
	}
	if slices.ContainsFunc(n.pools, func(p *simPool) bool {
		return p.written.id == s.disk.id && p.written.count > s.disk.written
	}) &&
		c.w.Rand.Chance(0.5) {
		c.stats["catalogs of which only a pool knows better"]++
		revert(n, "its pool knows better")
		for _, o := range c.nodes { // no other node has the evidence
			if o.raft != nil {
				delete(o.raft.known, n.id())
			}
		}
		return
	}
	for _, o := range c.nodes {
		if o == n || !o.proc.Running() || !c.net.Open(n.host, o.host) || !c.net.Open(o.host, n.host) {
			continue
		}
		if o.raft.known[n.id()].provesRevert(s.disk) {
			revert(o, c.hostName(o.host)+" knows better")
			return
		}
	}
}

// loseCatalog makes a node's catalog disk empty.
func (c *Cluster) loseCatalog(n *node) {
	if !c.allAreVoters(n) || !n.proc.Running() {
		return
	}
	c.crash(n, true)
	n.disk, n.epoch, n.recorded, n.earlierDisk = &raftDisk{id: n.id()}, 0, nil, nil
	c.stats["catalogs that were lost"]++
	c.trace(n.host, "catalog: lost")
}

func (c *Cluster) handOver(*node) {
	l := c.leader()
	if l == nil {
		return
	}
	l.proc.After(0, func() {
		l.controller.adminRequest(func(err error) { c.trace(l.host, "hand-over: %v", err) },
			func(id uint64) controller.Event {
				return controller.HandOver{Request: id, To: ids.Node{}}
			})
	})
}
