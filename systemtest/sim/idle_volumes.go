package sim

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// This file has the idle runs, in which the hosts pause while the nodes stop one after the other (invariant 44).

// Idle runs must find these planted faults.
const (
	BreakEligibleWrite     PlantedFault = "44: a server reads and writes before the catalog has ended an eligibility"
	BreakEligibleConfirm   PlantedFault = "44: a server confirms itself without the catalog while a replica is eligible"
	BreakEligibleReverted  PlantedFault = "44: a replica is readmitted without proof that its disk was not reverted"
	BreakEligibleUnflushed PlantedFault = "44: a replica stays eligible although it may lack unflushed writes"
	BreakEligibleNever     PlantedFault = "44: an idle volume needs the node that stopped last"
)

// Statistics of this file.
const (
	statReadmitted       = "eligible replicas that were readmitted"
	statEligibilityEnded = "eligibilities that a request has ended"
	statConfirmedAlone   = "empty reads that were answered while a replica was eligible"
	statEligibleReverted = "eligible replicas that were reverted"
)

// idleFaults returns the planted faults that show only in idle runs.
func idleFaults() []PlantedFault {
	return []PlantedFault{BreakEligibleWrite, BreakEligibleConfirm, BreakEligibleReverted, BreakEligibleUnflushed,
		BreakEligibleNever, BreakDurableWithheld, BreakDurableAlone}
}

// needsIdleRun tells whether a planted fault shows only in idle runs.
func (b PlantedFault) needsIdleRun() bool { return slices.Contains(idleFaults(), b) }

// makeIdleRun changes the plan into that of an idle run. With a planted fault, this function and the steps of the run
// always make the random choices that the fault needs.
func (p *plan) makeIdleRun(planted PlantedFault) {
	p.memory = p.memory || planted == BreakEligibleUnflushed
	p.idle, p.faultDuration, p.stretch = true, 40*time.Second, 1
	p.forces, p.restores, p.removes, p.revertsMembers = false, false, false, false
	p.thinkTime = max(p.thinkTime, 100*time.Millisecond)
}

// startIdlePhases starts the events of an idle run.
func (c *Cluster) startIdlePhases() {
	if c.plan.idle {
		c.stopInTurn()
	}

	// With that fault the mirror does not know of the eligibility, so a path check would fail before any write is lost.
	if c.plan.idle && !c.isPlanted(BreakEligibleUnflushed) {
		c.checkPaths()
	}
}

// stopInTurn has the hosts pause, and stops a member of a volume. Then it stops or isolates another one, and starts the
// first again. Meanwhile the hosts may use the volume for a moment, or the first one's disk may be reverted.
func (c *Cluster) stopInTurn() {
	first, second := c.twoMembers(c.w.Rand.Intn(len(c.volIDs)))
	if first == nil {
		c.after(time.Second, time.Second, c.stopInTurn)
		return
	}

	at := time.Duration(0)
	step := func(pause time.Duration, fn func()) {
		at += pause
		c.w.After(at, func() {
			if !c.faultsEnded {
				fn()
			}
		})
	}

	// Unflushed writes are lost only if hosts write until the power fails. A new leader would not ask the mirror.
	isInUse := c.w.Rand.Chance(0.2) || c.isPlanted(BreakEligibleUnflushed)
	if c.isPlanted(BreakEligibleUnflushed) && first == c.leader() {
		first, second = second, first
	}
	staysIdle := c.w.Rand.Chance(0.7) || c.isPlanted(BreakEligibleConfirm) || c.isPlanted(BreakEligibleUnflushed)

	step(0, func() { first.pools[0].earlierState = first.pools[0].clone(c.volIDs) })
	step(time.Second, func() { c.hostsPause = !isInUse })
	step(c.w.Rand.Between(0, time.Second), func() { c.hostsPause = true })
	step(50*time.Millisecond, func() { c.stopUnlessSpared(first, isInUse || c.w.Rand.Chance(0.5)) })
	step(3*time.Second, func() { c.hostsPause = staysIdle })
	step(300*time.Millisecond, func() { c.hostsPause = true })
	step(500*time.Millisecond, func() { c.exchangeNodes(second, first) })
	step(c.w.Rand.Between(4*time.Second, 8*time.Second), func() { c.hostsPause = false })
	step(2*time.Second, func() { c.startIfStopped(second) })
	step(2*time.Second, c.stopInTurn)
}

// twoMembers returns the nodes of two members of a volume, in a random order, or nil.
func (c *Cluster) twoMembers(vol int) (first, second *node) {
	v := c.committedVolume(vol)
	if v == nil || len(v.InSync) < 2 {
		return nil, nil
	}

	i := c.w.Rand.Intn(len(v.InSync))
	a, isFirstKnown := c.nodes[0].hostOf(v.InSync[i].Node)
	b, isSecondKnown := c.nodes[0].hostOf(v.InSync[(i+1)%len(v.InSync)].Node)
	if !isFirstKnown || !isSecondKnown {
		return nil, nil
	}

	return c.nodes[a], c.nodes[b]
}

// exchangeNodes takes one node out of service, and starts another one. A node that is only suspended still believes
// that it serves when it resumes.
func (c *Cluster) exchangeNodes(off, on *node) {
	switch {
	case c.w.Rand.Chance(0.25) || c.isPlanted(BreakEligibleConfirm):
		c.suspendAndCutOff(off)
	case c.w.Rand.Chance(0.6) || c.isPlanted(BreakEligibleReverted) || c.isPlanted(BreakEligibleUnflushed):
		c.stopUnlessSpared(off, c.w.Rand.Chance(0.5))
	default:
		c.pause(off, c.w.Rand.Chance(0.5))
	}

	if !on.proc.Alive() && (c.w.Rand.Chance(0.3) || c.isPlanted(BreakEligibleReverted)) {
		c.revertPool(on)
	}

	c.startIfStopped(on)
}

// suspendAndCutOff suspends a node with its clock until the others have replaced it. It then hears nothing from them
// for a while, so that only its wait for a quorum keeps it from answering.
func (c *Cluster) suspendAndCutOff(n *node) {
	const suspension = 3500 * time.Millisecond

	if c.protector != nil {
		return
	}

	c.pauseFor(n, suspension, true, func() {})

	for _, other := range c.nodes {
		if other == n {
			continue
		}

		c.net.Cut(n.host, other.host)
		c.net.Cut(other.host, n.host)
		c.during(suspension+time.Second, suspension+3*time.Second, func() {
			c.net.HealPath(n.host, other.host)
			c.net.HealPath(other.host, n.host)
		})
	}
}

func (c *Cluster) stopUnlessSpared(n *node, losesPower bool) {
	if !n.isLongPaused && !c.isProtected(n.host) {
		n.stop(losesPower)
	}
}

func (c *Cluster) startIfStopped(n *node) {
	if !n.proc.Alive() {
		n.start()
	}
}

// checkPaths sends every mirror an empty read now and then, as the path checks of a host without I/O do. A mirror that
// was replaced before must not answer it (invariant 11).
func (c *Cluster) checkPaths() {
	for _, n := range c.nodes {
		if n.controller == nil {
			continue
		}

		for _, m := range n.runningMirrors() {
			wasReplaced := m.isReplaced()
			check := &block.Request{Op: block.Read}
			check.Done = func(*block.Request) { c.pathChecked(m, wasReplaced, check.Err) }
			n.proc.After(0, func() { m.step(func() { m.core.Submit(check) }) })
		}
	}

	c.after(200*time.Millisecond, 600*time.Millisecond, c.checkPaths)
}

// pathChecked is called with the answer to an empty read.
func (c *Cluster) pathChecked(m *mirrorShell, wasReplaced bool, err error) {
	v := c.committedVolume(m.vol)

	switch {
	case err != nil:
	case wasReplaced:
		c.fail("invariant 11: %s confirms that it serves volume %d, but it was replaced", c.hostName(m.n.host), m.vol)
	case v != nil && v.HasEligibleReplica():
		c.stats[statConfirmedAlone]++
	}
}

// noteEligibility is called with each committed command, since its proposer may never learn the outcome.
func (c *Cluster) noteEligibility(cmd []byte, out catalog.Result, err error) {
	switch {
	case err != nil:
	case bytes.Contains(cmd, []byte(`"readmit-replicas"`)) && len(out.Left) < bytes.Count(cmd, []byte(`"Place"`)):
		c.stats[statReadmitted]++
	case bytes.Contains(cmd, []byte(`"end-eligibility"`)):
		c.stats[statEligibilityEnded]++
	}
}

// hidesRevertOfEligible tells whether a pool has an eligible replica whose revert to the pool's copy the product could
// not detect.
func (c *Cluster) hidesRevertOfEligible(p *simPool, v *catalog.Volume) bool {
	b, _ := v.StaleReplicaIn(p.id)
	was := p.earlierState.replicas[v.ID]
	if !b.Eligible || was == nil {
		return false
	}

	knowsEpoch := b.Epoch == 0 || peer.ContainsEpoch(p.earlierState.accepted, b.Epoch)

	return c.mayCommit("readmit-replicas") || knowsEpoch && uint64(was.seq) >= b.MinSeq
}

// isSettledAfterReads is for a run that has not settled. A mirror keeps some write-intent bits while a replica may be
// eligible. If that replica was dropped, the mirror learns it only when a host uses the volume.
func (c *Cluster) isSettledAfterReads() bool {
	hasRead := false

	for vol := range c.volIDs {
		v, m := c.committedVolume(vol), c.mirrorOf(vol)
		if v == nil || m == nil || !m.params.Volume.HasEligibleReplica() ||
			len(v.Replicas) >= len(m.params.Volume.Replicas) {
			continue
		}

		if c.awaitSuccess(op{kind: opRead, vol: vol, n: 1}) != nil {
			return false
		}
		hasRead = true
	}

	return hasRead && c.w.RunUntil(c.w.Now()+120*time.Second, c.isSettled)
}

// shutDownInTurn is a last fault, when everything is in sync and quiet. The members of volume 0 stop one after the
// other. The one that stopped first must then serve it, without the one that stopped last.
func (c *Cluster) shutDownInTurn() error {
	first, second := c.twoMembers(0)
	if !c.plan.idle || first == nil || len(c.committedVolume(0).InSync) != 2 || c.plan.replace != 0 {
		return nil
	}

	c.w.RunUntil(c.w.Now()+2*time.Second, c.never) // a mirror that has just been opened finds its active regions

	isFlushed := func() bool { return len(c.committedVolume(0).Volatile) == 0 && c.isSettled() }
	if err := c.runUntil("the volume is flushed", 120*time.Second, isFlushed); err != nil {
		return err
	}

	if v := c.committedVolume(0); len(v.Replicas) != 2 || !isMemberPool(v, first.pools[0].id) ||
		!isMemberPool(v, second.pools[0].id) {
		return nil // a replica has moved meanwhile
	}

	first.stop(c.w.Rand.Chance(0.5))
	if err := c.awaitServedBy(second); err != nil {
		return err
	}

	second.stop(c.w.Rand.Chance(0.5))
	c.w.RunUntil(c.w.Now()+5*time.Second, c.never) // a leader that has not noticed the stop would begin a resync
	first.start()
	if err := c.awaitServedBy(first); err != nil {
		return err
	}

	second.start()

	return c.runUntil("all is in sync after a staggered shutdown", 120*time.Second, c.isSettled)
}

// awaitServedBy runs the simulation until volume 0 is served with the replica on one node as its only member.
func (c *Cluster) awaitServedBy(n *node) error {
	what := fmt.Sprintf("an idle volume is served from %s alone", c.hostName(n.host))

	return c.runUntil(what, 30*time.Second, func() bool {
		v, m := c.committedVolume(0), c.mirrorOf(0)

		return len(v.InSync) == 1 && isMemberPool(v, n.pools[0].id) && m != nil && m.isMember(n.id())
	})
}

// breakEligibilityProposal may answer a proposal about eligible replicas itself. Then it returns true.
func (m *mirrorShell) breakEligibilityProposal(p catalog.Body, done func(catalog.Result, error)) bool {
	_, isEnd := p.(catalog.EndEligibility)
	_, isConfirmation := p.(catalog.ConfirmServers)

	isFaked := isEnd && m.n.c.isPlanted(BreakEligibleWrite) || isConfirmation && m.n.c.isPlanted(BreakEligibleConfirm)
	if isFaked {
		m.n.proc.After(0, func() { done(catalog.Result{}, nil) })
	}

	return isFaked
}

// breakRemoval may change whether a member that is removed stays eligible.
func (c *Cluster) breakRemoval(p catalog.Body) catalog.Body {
	switch b := p.(type) {
	case catalog.RemoveMember:
		if c.isPlanted(BreakEligibleUnflushed) && c.isVolatile(b.Volume) {
			return catalog.RemoveIdleMember{Removal: b, Flushed: true}
		}
	case catalog.RemoveIdleMember:
		if c.isPlanted(BreakEligibleNever) {
			return b.Removal
		}
	case catalog.RemoveIdleUnfenced:
		if c.isPlanted(BreakEligibleNever) {
			return b.Removal
		}
	}

	return p
}

// isVolatile tells whether the members of a volume may have unflushed writes.
func (c *Cluster) isVolatile(id ids.Volume) bool {
	return len(c.committed.state.Volumes[id].Volatile) > 0
}

// breakEligibility may hide from a controller which sequence number an eligible replica must still have.
func (c *Cluster) breakEligibility(v *catalog.View) *catalog.View {
	if !c.isPlanted(BreakEligibleReverted) {
		return v
	}

	w := *v
	w.Volumes = slices.Clone(v.Volumes)
	for i := range w.Volumes {
		stale := slices.Clone(w.Volumes[i].StaleReplicas)
		for j := range stale {
			stale[j].MinSeq = 0
		}
		w.Volumes[i].StaleReplicas = stale
	}

	return &w
}
