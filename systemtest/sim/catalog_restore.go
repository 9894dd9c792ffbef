package sim

import (
	"cmp"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// In this file all catalog disks are lost at once, and the cluster continues with a backup of the catalog. The backup
// is older than the replicas: they may have been moved, made larger, or removed from the in-sync sets since. An admin
// forces the volumes and relies on the warnings of `volume force` about the replicas.

// catalogRestoreState is what the simulation knows about the loss of all catalogs.
type catalogRestoreState struct {
	backup        *catalog.State
	base          *catalog.State // the state with which the new history begins; nil before the restore
	faultsEndedAt time.Duration  // when the faults ended; 0 if they have not
	// warned tells, by the new lineage of a forced volume, whether the admin was warned that a newer replica may be
	// missing.
	warned map[ids.Lineage]bool
}

// planRestore makes a backup of the catalog at a random time, and loses all catalogs later.
func (c *Cluster) planRestore() {
	if !c.plan.restores {
		return
	}
	at := c.w.Rand.Between(0, c.plan.faultDuration/3)
	c.w.After(at, func() { c.catalogRestore.backup = c.committed.state })
	c.w.After(at+c.w.Rand.Between(time.Second, c.plan.faultDuration/2), c.restoreCatalog)
}

// restoreCatalog starts one storage node with the backup. The other nodes come back with empty disks and join.
func (c *Cluster) restoreCatalog() {
	c.trace(0, "all catalogs are lost; one is restored from a backup of index %d", c.catalogRestore.backup.Index)
	c.stats["catalogs that were restored from a backup"]++
	base := catalog.RestoredState(c.catalogRestore.backup, ids.Lineage(c.w.Rand.ID()), nil, time.Time{})
	c.catalogRestore.base, c.catalogRestore.warned = base, map[ids.Lineage]bool{}
	c.protector, c.log, c.leaderOfTerm, c.committed = nil, nil, map[uint64]ids.Node{}, c.newStateMachine()
	first := c.nodes[c.w.Rand.Intn(c.plan.storage)]
	for _, n := range c.nodes {
		c.crash(n, true)
		n.epoch, n.recorded, n.earlierDisk, n.reverting = 0, nil, nil, false
		n.disk = &raftDisk{id: formerIdentity(base, c.hostName(n.host))}
	}
	first.former = first.disk.id
	first.disk = &raftDisk{id: ids.Node(c.w.Rand.ID()), term: 1, log: make([]entry, base.Index)}
	cmd, err := catalog.Encode(catalog.Command{Body: nodeCommand(first.disk.id, first.former, c.hostName(first.host),
		false, []ids.Pool{first.pools[0].id})})
	if err != nil {
		c.fail("%v", err)
	}
	for i := range first.disk.log {
		first.disk.log[i].term = 1
	}
	first.disk.log[0].conf = []raftPeer{{id: first.disk.id, host: first.host, voter: true}}
	first.disk.log = append(first.disk.log, entry{term: 1, cmd: cmd})
	c.adoptVolumes()
}

// formerIdentity returns the identity that the machine has in the backup.
func formerIdentity(s *catalog.State, name string) (id ids.Node) {
	for _, n := range s.Nodes {
		if n.Name == name {
			return n.ID
		}
	}
	return id
}

// newStateMachine returns the state machine as it is before the first entry of the log.
func (c *Cluster) newStateMachine() *stateMachine {
	m := &stateMachine{state: catalog.Empty(), view: &catalog.View{}}
	if base := c.catalogRestore.base; base != nil {
		m.state = base
		m.updateView()
	}
	return m
}

// completeReplicaWait is how long after the faults the admin waits for a replica that lacks nothing. After that, any
// replica will do.
const completeReplicaWait = 12 * time.Second

// adoptVolumes simulates an admin who forces volumes until each has an adopted replica.
func (c *Cluster) adoptVolumes() {
	if c.faultsEnded && c.catalogRestore.faultsEndedAt == 0 {
		c.catalogRestore.faultsEndedAt = c.w.Now()
	}
	allowIncomplete := c.catalogRestore.faultsEndedAt != 0 && c.w.Now() > c.catalogRestore.faultsEndedAt+
		completeReplicaWait
	for vol := range c.volIDs {
		if v := c.committedVolume(vol); v != nil && v.Foreign {
			c.adoptVolume(vol, v, allowIncomplete)
		}
	}
	c.w.After(c.w.Rand.Between(200*time.Millisecond, 2*time.Second), c.adoptVolumes)
}

// adoptVolume forces a volume to the best replica that can be reached. If possible, that is a complete replica, and no
// replica that could be newer is missing.
func (c *Cluster) adoptVolume(vol int, v *catalog.Volume, allowIncomplete bool) {
	l := c.leader()
	if l == nil {
		return
	}
	all, err := l.controller.core.ForceCandidates(v.ID)
	// A backup may lack far more commands than a survivor's catalog, so it is a hard trial for `volume force --all`.
	_, objection := controller.AgreedReplica(v, all, true)
	all = slices.DeleteFunc(all, func(k controller.ForceCandidate) bool { return k.Why != "" })
	if err != nil || len(all) == 0 {
		return
	}
	uncertain := func(k controller.ForceCandidate) int { return c.candidateRisk(l, vol, k) }
	if c.plan.forcing && c.w.Rand.Chance(0.4) { // the admin takes any replica, regardless of warnings
		all, allowIncomplete = all[c.w.Rand.Intn(len(all)):][:1], true
	}
	least := slices.MinFunc(all, func(a, b controller.ForceCandidate) int {
		return cmp.Compare(uncertain(a),
			uncertain(b))
	})
	if uncertain(least) > 0 && !allowIncomplete {
		return
	}
	all = slices.DeleteFunc(all, func(k controller.ForceCandidate) bool { return uncertain(k) > uncertain(least) })
	k := all[c.w.Rand.Intn(len(all))]
	lineage := ids.Lineage(c.w.Rand.ID())
	c.catalogRestore.warned[lineage] = uncertain(k) > 0 && objection != ""
	if objection == "" {
		c.stats["adoptions of replicas that agree"]++
	}
	l.controller.adminRequest(func(err error) { c.trace(l.host, "adoption of volume %d: %v", vol, err) },
		func(id uint64) controller.Event {
			return controller.ForceVolume{Request: id, Volume: v.ID, Node: k.Place.Node, Pool: k.Place.Pool,
				Lineage: lineage, Incomplete: !k.Complete()}
		})
}

// candidateRisk returns 0 if `volume force` has no warning about a replica, and otherwise a number that grows with the
// risk.
//
// `volume force` also lists the nodes and pools that the leader cannot reach. The simulation counts this warning only
// where a replica cannot know that a newer one is missing: no mirror was ever opened with it, or a replica that it has
// on record as absent may have been readmitted (invariant 44). In all other cases the remaining warnings must suffice.
func (c *Cluster) candidateRisk(l *node, vol int, k controller.ForceCandidate) int {
	r := c.replicaAt(k.Place, vol)
	hasNoRecord := r != nil && len(r.outOfSync.Others()) == 0
	cannotKnow := hasNoRecord || c.stats[statReadmitted] > 0

	switch {
	case !k.Complete():
		return 2
	case len(k.Missing) > 0 || (cannotKnow && c.hasUnfencedPool(l)):
		return 1
	}
	return 0
}

// hasUnfencedPool tells whether there is a pool that the leader has not fenced, so that a newer replica may be there.
func (c *Cluster) hasUnfencedPool(l *node) bool {
	var fenced []ids.Pool
	for _, n := range l.controller.core.Status().Nodes {
		fenced = append(fenced, n.Fenced...)
	}
	return slices.ContainsFunc(c.nodes, func(n *node) bool {
		return slices.ContainsFunc(n.pools, func(p *simPool) bool { return !slices.Contains(fenced, p.id) })
	})
}

// noteAdopted checks the warnings of `volume force` after a restore (invariant 6): a replica without a warning must
// have everything that was ever acknowledged.
func (c *Cluster) noteAdopted(vol int, v *catalog.Volume) {
	c.stats["volumes that were adopted after a restore"]++
	c.losses[vol] = v.Losses // the number belongs to another history
	if c.catalogRestore.warned[v.Lineage] {
		c.stats["volumes that were adopted with a warning"]++
		return
	}
	r := c.replicaAt(v.InSync[0], vol)
	if r == nil {
		c.fail("6: volume %d is adopted on %s, where no replica is", vol, c.nameOf(v.InSync[0].Node))
		return
	}
	for _, o := range c.history.ops {
		if o.vol != vol || o.ret == 0 || o.kind != opWrite && o.kind != opZero && o.kind != opSwap ||
			c.forcedSince(vol, o.epoch) || o.call < c.rollbacks.abortedAt[vol] { // the backup may lack that rollback
			continue
		}
		if lacks := c.missingWrite(o, r); lacks != "" {
			c.fail("6: volume %d goes on with the replica on %s, against which nothing was said: %v was acknowledged, "+
				"and it has %s", vol, c.nameOf(v.InSync[0].Node), o, lacks)
			return
		}
	}
}

// breakOtherReplicaRecords may change what a replica reports about the other replicas.
func (c *Cluster) breakOtherReplicaRecords(to peer.Command, a peer.Response) peer.Response {
	if !c.isPlanted(BreakUnverified) || to.Kind != peer.ReadIntents {
		return a
	}
	a.Recorded = nil
	for _, n := range c.nodes {
		for _, p := range n.pools {
			if r := p.replicas[to.Volume]; r != nil {
				a.Recorded = append(a.Recorded, peer.OtherReplica{ID: peer.ReplicaID{Node: n.id(), Pool: p.id,
					Birth: r.outOfSync.Birth}})
			}
		}
	}
	return a
}
