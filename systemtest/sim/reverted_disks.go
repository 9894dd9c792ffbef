package sim

import (
	"bytes"
	"maps"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// This file reverts a member's disk, as a hypervisor's snapshot would, to an earlier state within the epoch that was
// served last, while all nodes are off. Only the write-intent sequence numbers of the other members reveal the lost
// writes (invariant 14).

// These planted faults violate the rules about reverted members.
const (
	BreakReconcileSource PlantedFault = "14: a member with lower marks is the source of a reconciliation"
	BreakUnrescued       PlantedFault = "14: a replica that is ahead of the members is resynced like any other"
	BreakCatchUp         PlantedFault = "14: a replica joins that knows higher marks than the members have"
	BreakFalseAlarm      PlantedFault = "14: a replica counts as ahead although the members had all its marks"
)

// Statistics of this file.
const (
	statRevertedInEpoch = "members that were put back within an epoch"
	statServedAlone     = "volumes that went on with such a member alone"
	statRescued         = "replicas that were rescued"
	statBusy            = "members that lost only writes to a busy region"
)

// revertState is what the simulation knows about members that were reverted within an epoch.
type revertState struct {
	unjudged map[int]*revertedMember      // by volume; an entry stays until the volume is served again
	ahead    map[replicaKey]*aheadReplica // replicas that have writes which the members have lost
}

// revertedMember is a member that was reverted within the epoch.
type revertedMember struct {
	pool   ids.Pool
	epoch  peer.Epoch
	others []catalog.Place // the other members
}

// aheadReplica is a replica that was offline when its volume resumed from an earlier state, and so is ahead of the
// members.
type aheadReplica struct {
	lineage   ids.Lineage
	isRescued bool
	era       *volumeForce // the history without its writes
}

// needsRevertRun tells whether a planted fault shows only if members are reverted within an epoch.
func (b PlantedFault) needsRevertRun() bool {
	return b == BreakUnrescued || b == BreakCatchUp
}

// makeRevertRun makes a plan in which members are reverted within an epoch. It leaves out the other actions that lose
// acknowledged writes or remove unreachable replicas.
func (p *plan) makeRevertRun() {
	p.revertsMembers = true
	p.memory, p.togglesDurability, p.forces, p.restores, p.rollbacks, p.removes = false, false, false, false, false,
		false
}

// revertPoolSoon copies a pool now, and reverts it to that copy a little later.
func (c *Cluster) revertPoolSoon(n *node) {
	for _, p := range n.pools {
		p.earlierState = p.clone(c.volIDs)
	}
	c.after(300*time.Millisecond, 2*time.Second, func() { c.revertPool(n) })
}

// isInEpoch tells whether a pool has a member whose volume was last served under an epoch that the pool's copy has.
func (c *Cluster) isInEpoch(p *simPool, vol int) bool {
	v := c.committedVolume(vol)
	return v != nil && isMemberPool(v, p.id) && (peer.ContainsEpoch(p.earlierState.accepted,
		c.highestOpenedEpoch[vol]) ||
		v.LastServed != 0 && peer.ContainsEpoch(p.earlierState.accepted, v.LastServed))
}

// isRevertDetectable tells whether the write-intent sequence numbers of every other replica of a volume show that a
// pool's copy lacks writes.
func (c *Cluster) isRevertDetectable(p *simPool, vol int) bool {
	v := c.committedVolume(vol)
	was := p.earlierState.replicas[v.ID]
	if !c.plan.revertsMembers || was == nil || len(v.InSync) != len(v.Replicas) || len(v.Retired) > 0 ||
		c.hasRevertedReplica(vol) ||
		v.Adopted != (catalog.Adoption{}) {
		return false
	}
	return !slices.ContainsFunc(v.InSync, func(x catalog.Place) bool {
		r := c.replicaAt(x, vol)
		return x.Pool != p.id && (r == nil || r.durable <= was.seq)
	})
}

// powerOff cuts the power of all nodes. It returns false if some node keeps running.
func (c *Cluster) powerOff() bool {
	for _, n := range c.nodes {
		c.crash(n, true)
	}
	return !slices.ContainsFunc(c.nodes, func(n *node) bool { return n.proc.Alive() })
}

// noteRevert is called before a pool is reverted.
func (c *Cluster) noteRevert(p *simPool) {
	for vol := range c.volIDs {
		if !c.isInEpoch(p, vol) {
			continue
		}
		others := slices.DeleteFunc(slices.Clone(c.committedVolume(vol).InSync), func(x catalog.Place) bool {
			return x.Pool == p.id
		})
		c.reverts.unjudged[vol] = &revertedMember{pool: p.id, epoch: c.highestOpenedEpoch[vol], others: others}
		c.stats[statRevertedInEpoch]++

		if c.w.Rand.Chance(0.5) {
			c.keepAway(others)
		}
	}
}

// keepAway cuts the nodes of some replicas off for longer than the others need to start and to elect a leader.
func (c *Cluster) keepAway(replicas []catalog.Place) {
	for _, n := range c.nodes {
		if !catalog.HasNode(replicas, n.id()) {
			continue
		}

		for _, other := range c.nodes {
			if other != n {
				c.partition(n.host, other.host, 6*time.Second)
			}
		}
	}
}

// noteAloneServed is called when a mirror is opened. If a member that was reverted is the only one, the lost writes
// cannot be detected. The volume begins a new era then, as after a force, and the other replicas are ahead.
func (c *Cluster) noteAloneServed(vol int, v *catalog.Volume) {
	b := c.reverts.unjudged[vol]
	delete(c.reverts.unjudged, vol)
	if b == nil || len(v.InSync) > 1 || v.InSync[0].Pool != b.pool || !c.isRevertedMember(b.pool, vol) {
		return
	}
	delete(c.revertedMembers, replicaKey{b.pool, vol})
	c.forces[vol] = &volumeForce{epoch: b.epoch, pool: b.pool, before: c.forces[vol]}
	r := c.replicaAt(v.InSync[0], vol)
	r.undoFlips(r.flippedBlocksIn(0, v.Size)) // no member has these blocks any more
	for _, p := range b.others {
		c.reverts.ahead[replicaKey{p.Pool, vol}] = &aheadReplica{lineage: v.Lineage, era: c.forces[vol]}
	}
	c.stats[statServedAlone]++
	c.trace(0, "volume %d goes on from an earlier state", vol)
}

// noteAheadReadmitted takes the new era of a volume back if a replica that is ahead was readmitted. No host has used
// the reverted member then, so no write is lost.
func (c *Cluster) noteAheadReadmitted() {
	for t, a := range c.reverts.ahead {
		v := c.committedVolume(t.vol)
		if v == nil || a.isRescued || a.era != c.forces[t.vol] || !isMemberPool(v, t.pool) {
			continue
		}

		c.forces[t.vol] = a.era.before
		maps.DeleteFunc(c.reverts.ahead, func(_ replicaKey, other *aheadReplica) bool { return other.era == a.era })
	}
}

// noteRescues is called after each committed command. It checks that only replicas are rescued that are ahead, that a
// snapshot has their content, and that an event reports it.
func (c *Cluster) noteRescues() {
	c.noteAheadReadmitted()
	maps.DeleteFunc(c.reverts.ahead, func(t replicaKey, a *aheadReplica) bool {
		v := c.committedVolume(t.vol)
		if v == nil {
			return false // it may come back from the trash
		}
		_, isBehind := v.StaleReplicaIn(t.pool)
		return !isBehind || v.Lineage != a.lineage
	})
	for vol := range c.volIDs {
		v := c.committedVolume(vol)
		if v == nil {
			continue
		}
		for _, b := range v.StaleReplicas {
			switch a := c.reverts.ahead[replicaKey{b.Pool, vol}]; {
			case b.Ahead && a == nil && v.Adopted.NextIntentSeq != 0:
				c.noteDivergedRescue(vol, v, b.Pool)
			case b.Ahead && a == nil:
				c.fail("invariant 46: a false alarm: the replica of volume %d in pool %.4s is not ahead", vol, b.Pool)
			case b.Ahead && !a.isRescued:
				a.isRescued = true
				c.checkRescued(v, b.Pool)
			}
		}
	}
}

// checkFalseAlarm checks that a leader does not report lost writes in a run in which no member is reverted within an
// epoch.
func (c *Cluster) checkFalseAlarm(e controller.LogEvent) {
	isDiverged := e.Args.Case == event.Diverged || e.Args.Case == event.NotRescued

	if e.Kind == event.VolumeStale && c.stats[statRevertedInEpoch] == 0 && !isDiverged {
		c.fail("invariant 46: a false alarm: %s", e.Text())
	}
}

func (c *Cluster) checkRescued(v *catalog.Volume, p ids.Pool) {
	vol, list, events := c.volIndex(v.ID), c.committed.view.Snapshots[v.ID], c.committed.state.Events
	if len(list) == 0 || len(events) == 0 || events[len(events)-1].Kind != string(event.VolumeStale) {
		c.fail("invariant 46: a replica of volume %d was rescued without a snapshot or an event", vol)
		return
	}
	x := &list[len(list)-1]
	r := c.replicaAt(catalog.Place{Pool: p}, vol)
	if data, err := c.snapshotAt(x, p); err != nil ||
		!bytes.Equal(data, r.contentAt(&simPoint{Size: x.Size})) {
		c.fail("invariant 46: snapshot %s of volume %d is not the replica that was rescued (%v)", x.Name, vol, err)
	}
	c.stats[statRescued]++
}

// checkUnrescued checks that a command does not change or delete a replica that is ahead before it was rescued.
func (c *Cluster) checkUnrescued(p *simPool, cmd *peer.Command) {
	vol := c.volIndex(cmd.Volume)
	a := c.reverts.ahead[replicaKey{p.id, vol}]
	if a != nil && !a.isRescued && c.committedVolume(vol) != nil &&
		(cmd.Kind.ChangesData() || cmd.Kind == peer.Reset || cmd.Kind == peer.Delete) {
		c.fail("invariant 46: the replica of volume %d in pool %.4s is ahead, and is overwritten", vol, p.id)
	}
}

// checkCaughtUp checks that a replica which has just joined does not make the other members look stale.
func (c *Cluster) checkCaughtUp(vol int, v *catalog.Volume, joined *simReplica) {
	for _, p := range v.InSync {
		r := c.replicaAt(p, vol)
		if r != nil && joined.spec.Lineage == v.Lineage && r.seq < joined.durable && !c.isRevertedMember(p.Pool, vol) {
			c.fail("invariant 46: a replica of volume %d joined that knows of mark %d, and %s has only %d", vol,
				joined.durable, c.nameOf(p.Node), r.seq)
		}
	}
}

// loseBusyWrites is a last fault, when everything is in sync and quiet. A host writes one block a few times in quick
// succession, and one member loses all but the first of these writes while all nodes are off. Then they start together.
// The check of the history notices if a write is lost.
func (c *Cluster) loseBusyWrites() error {
	v, cl := c.committedVolume(0), c.clients[0]
	if c.seed%4 != 1 || v == nil || len(v.InSync) < 2 || c.plan.restores || c.forces[0] != nil {
		return nil
	}
	if c.plan.following != notFollowing { // their clocks are wrong, and their leaders do not wait for the better member
		return nil
	}
	c.w.RunUntil(c.w.Now()+2*time.Second, c.never)
	host, _ := c.nodes[0].hostOf(v.InSync[c.w.Rand.Intn(len(v.InSync))].Node)
	p := c.nodes[host].pools[0]
	var was *simReplica
	for done, tries := 0, 0; done < 8; tries++ {
		if err := c.runUntil("a client is logged in", 20*time.Second, func() bool { return cl.ready }); err != nil {
			return err
		}
		c.plan.nextID++
		o := &op{id: c.plan.nextID, kind: opWrite, n: 1}
		cl.issue(o)
		if err := c.runUntil("a write is answered", 20*time.Second, cl.isIdle); err != nil || tries > 40 {
			return err
		}
		if o.ret != 0 {
			if done++; was == nil {
				was = p.clone(c.volIDs).replicas[v.ID]
			}
		}
	}
	if v = c.committedVolume(0); !isMemberPool(v, p.id) || len(v.InSync) < 2 {
		return nil
	}
	for _, n := range c.nodes {
		n.stop(true)
	}
	// If the other members or the catalog know of a later write, the member has to leave the set.
	if p.replicas[v.ID].durable > was.seq || v.ProgressMark > uint64(was.seq) {
		c.revertedMembers[replicaKey{p.id, 0}] = c.w.Now()
	} else {
		c.stats[statBusy]++
	}
	c.trace(host, "pool: volume 0 goes back from mark %d to %d", p.replicas[v.ID].seq, was.seq)
	p.replicas[v.ID] = was
	for _, n := range c.nodes {
		n.start()
	}
	return c.runUntil("all is in sync after a member has lost writes", 120*time.Second, c.isSettled)
}

// breakMembers may hide from a mirror which member has the highest write-intent sequence number.
func (c *Cluster) breakMembers(ms []mirror.Member) {
	if !c.isPlanted(BreakReconcileSource) {
		return
	}
	for i := range ms {
		for _, m := range ms {
			ms[i].Seq = min(ms[i].Seq, m.Seq)
		}
	}
}

// breakNextIntentSeqs may change what the catalog records about the write-intent sequence numbers of the members.
func (c *Cluster) breakNextIntentSeqs(vols []catalog.VolumeVersion) {
	for i := range vols {
		switch w := &vols[i]; {
		case c.isPlanted(BreakUnrescued):
			w.NextIntentSeq = 0
		case c.isPlanted(BreakFalseAlarm) && w.NextIntentSeq > 1:
			w.NextIntentSeq--
		}
	}
}

// breakAhead may hide from a mirror that a joining replica is ahead of the members.
func (c *Cluster) breakAhead(e *controller.StartResync) {
	if c.isPlanted(BreakCatchUp) {
		e.Member.Replica.Durable = 0
	}
}
