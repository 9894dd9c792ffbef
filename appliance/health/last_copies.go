package health

import (
	"slices"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/erasure/lastcopy"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// This file asks package lastcopy what only a place has, and warns of it.

// LastCopies returns what only a node, a pool or a replica has.
func (f Facts) LastCopies(s lastcopy.Scope) []lastcopy.Copy {
	return lastcopy.Find(f.lastCopyFacts(), s)
}

// LastCopiesForGood is like LastCopies, but assumes that all is in reach except the scope's pools that have failed.
func (f Facts) LastCopiesForGood(s lastcopy.Scope) []lastcopy.Copy {
	facts, broken := f.lastCopyFacts(), f.BrokenPools()

	facts.Away = map[ids.Pool]bool{}
	for _, p := range f.State.Nodes[s.Node].Pools {
		facts.Away[p.ID] = broken[p.ID]
	}

	return lastcopy.Find(facts, s)
}

func (f Facts) lastCopyFacts() lastcopy.Facts {
	out := lastcopy.Facts{State: f.State, Away: f.BrokenPools(), Served: map[ids.Volume]lastcopy.ServedVolume{}}

	// The leader may be unable to use a pool whose node answers gossip.
	for _, n := range f.Controller.Nodes {
		for _, pool := range slices.Concat(n.Absent, n.Busy) {
			out.Away[pool] = true
		}
	}

	if f.Controller.Epoch == 0 {
		return out
	}

	for _, v := range f.Controller.Volumes {
		out.Served[v.Volume] = lastcopy.ServedVolume{Corrupt: v.CorruptSnapshots, Kept: v.Kept,
			Unreadable: f.State.Volumes[v.Volume].Corruption.OrNone().Unaccepted()}
	}

	for _, v := range f.Volumes {
		if served, isServed := out.Served[v.ID]; isServed {
			served.Unreadable, served.Unlocated = v.Corruption.Live.Unaccepted(), v.Corruption.UnlocatedBytes
			out.Served[v.ID] = served
		}
	}

	return out
}

// PlaceTitle returns what a message calls the node or the pool of a scope.
func (f Facts) PlaceTitle(s lastcopy.Scope) string {
	node := f.State.NodeName(s.Node)
	if pool, isListed := f.State.Nodes[s.Node].PoolWithID(s.Pool); isListed {
		return f.DiskTitle(node, pool.Path) + " of " + node
	}

	return node
}

// lastCopiesAtStake warns of the last copies in pools that are missing, in replaced replicas, and in replicas that
// cannot get in sync. Other warnings cover the newest data of a volume.
func lastCopiesAtStake(f Facts) (out []warning.Warning) {
	for _, x := range f.poolsWithLastCopies() {
		a := warning.OnlyThere{What: lastcopy.List(x.copies), IsAway: x.copies[0].IsAway}
		a.IsListed = !a.IsAway && !x.copies[0].IsRetired
		for _, c := range x.copies {
			a.Volumes = append(a.Volumes, c.Name)
		}

		a.Volumes = slices.Compact(a.Volumes)
		out = append(out, warning.LastCopy.About(f.subjectOf(x.pool), a))
	}

	return out
}

type poolWithLastCopies struct {
	pool   Pool
	copies []lastcopy.Copy
}

func (f Facts) poolsWithLastCopies() (all []poolWithLastCopies) {
	if !f.Leading {
		return nil
	}

	suspects, awaitsRewrite := f.BrokenPools(), map[lastcopy.Scope]bool{}
	for _, v := range f.Controller.Volumes {
		for _, p := range v.Kept {
			suspects[p.Pool] = true
		}

		for _, p := range f.replicasAwaitingRewrite(v) {
			suspects[p.Pool], awaitsRewrite[lastcopy.Scope{Node: p.Node, Pool: p.Pool, Volume: v.Volume}] = true, true
		}
	}

	if len(suspects) == 0 {
		return nil
	}

	facts := f.lastCopyFacts()
	for _, p := range f.Pools() {
		if !suspects[p.ID] {
			continue
		}

		// The leader copies the snapshots of a retired replica that is back, so only its blocks need an admin.
		copies := slices.DeleteFunc(lastcopy.Find(facts, lastcopy.Scope{Node: p.Node, Pool: p.ID}),
			func(c lastcopy.Copy) bool {
				isUnused := c.IsRetired || awaitsRewrite[lastcopy.Scope{Node: p.Node, Pool: p.ID, Volume: c.Volume}]

				return !c.NeedsConsent() || !c.IsAway && (!isUnused || c.Kind != lastcopy.Blocks)
			})
		if len(copies) > 0 {
			all = append(all, poolWithLastCopies{p, copies})
		}
	}

	return all
}

// replicasAwaitingRewrite returns the replicas that cannot get in sync, because no member can read some blocks.
func (f Facts) replicasAwaitingRewrite(v controller.VolumeStatus) (places []catalog.Place) {
	for _, problem := range v.SyncProblems {
		for _, p := range f.State.Volumes[v.Volume].Replicas {
			if problem.Cause == controller.CauseUnreadable && problem.Node == p.Node {
				places = append(places, p)
			}
		}
	}

	return places
}

// hasOlderCopyOfLostBlocks tells whether a replica that cannot get in sync may have the unreadable ranges of a volume.
func (f Facts) hasOlderCopyOfLostBlocks(volume string) bool {
	isIt := func(c lastcopy.Copy) bool { return c.Name == volume && !c.IsAway && !c.IsRetired }

	return slices.ContainsFunc(f.poolsWithLastCopies(), func(x poolWithLastCopies) bool {
		return slices.ContainsFunc(x.copies, isIt)
	})
}

// missingDisksWithLostBlocks names, for each volume, a missing disk that may have its unreadable ranges.
func (f Facts) missingDisksWithLostBlocks() map[ids.Volume]string {
	disks := map[ids.Volume]string{}
	for _, x := range f.poolsWithLastCopies() {
		for _, c := range x.copies {
			if c.Kind == lastcopy.Blocks && c.IsAway {
				disks[c.Volume] = f.PlaceTitle(lastcopy.Scope{Node: x.pool.Node, Pool: x.pool.ID})
			}
		}
	}

	return disks
}

// hasKeptReplica tells whether the leader keeps a replaced replica of a volume, because it may have a last copy.
func (f Facts) hasKeptReplica(volume string) bool {
	id := f.volumeNamed(volume).ID

	return slices.ContainsFunc(f.Controller.Volumes, func(v controller.VolumeStatus) bool {
		return v.Volume == id && len(v.Kept) > 0
	})
}

// nodesBlockedByKeptReplica returns the nodes that get no new replica of a volume until an admin decides, because they
// keep a replaced one for its blocks, which cannot become the new one. A replica that is out of reach is no obstacle
// (placement.NodeReport.IsToBeDeleted).
func (f Facts) nodesBlockedByKeptReplica(v catalog.Volume) (names []string) {
	isKept := func(c lastcopy.Copy) bool { return c.IsRetired && !c.IsAway && c.Kind == lastcopy.Blocks }

	for _, p := range v.Retired {
		if catalog.HasNode(v.Replicas, p.Node) || f.State.Nodes[p.Node].Draining || !f.hasKeptReplica(v.Name) {
			continue
		}

		pool, _ := f.On(p)
		takesReplica := !pool.Draining && v.AllowsClass(pool.space().ClassIn(f.State))
		if takesReplica && slices.Contains(f.Controller.ReusableReplicas(v), p) {
			continue
		}

		if slices.ContainsFunc(f.LastCopies(lastcopy.Scope{Node: p.Node, Pool: p.Pool, Volume: v.ID}), isKept) {
			names = append(names, f.NodeName(p.Node))
		}
	}

	return names
}

// keptReplicaInTheWay returns the node whose kept replica must go before a degraded volume can be rebuilt, or "".
func (f Facts) keptReplicaInTheWay(w warning.Warning) string {
	a, _ := w.Args.(warning.Copies)
	if a.Cause != warning.CopyMissing || a.SpaceOn != "" {
		return ""
	}

	nodes := f.nodesBlockedByKeptReplica(f.State.Volumes[f.volumeNamed(w.Subject.Name).ID])
	if len(nodes) == 0 {
		return ""
	}

	return nodes[0]
}

// briefWithLastCopies puts bringing a disk or a node back before all other advice, if it has a last copy.
func (g *problemGroup) briefWithLastCopies(b warning.Brief) warning.Brief {
	if !slices.ContainsFunc(g.members, isLastCopy) || g.urgency == urgencyStopped {
		return b
	}

	if g.causes[0].Kind == warning.PoolFailed.Kind {
		b.Do = "Bring this disk back before you replace it: it may have the only good copy of some data."
		b.Command, b.Guide, b.SelfHealing = "pmsapp status --all", "", false
	} else if warning.GroupOf(g.causes[0]) == warning.OfflineNodes {
		b.Do = "Start it again: it may have the only good copy of some data."
		b.Command, b.Guide, b.SelfHealing = "systemctl start pmsapp", "", false
	}

	return b
}

func isLastCopy(w warning.Warning) bool { return w.Kind == warning.LastCopy.Kind }
