package health

import (
	"slices"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// This file has the rules for warnings about the copies of volumes.

// replicaWarnings applies the rules of this file.
func replicaWarnings(f Facts) []warning.Warning {
	return f.applyRules(replicasMissing, resyncsStuck, snapshotsLacking, leftoverReplicas, resyncsThrottled, longChains)
}

// replicasMissing finds degraded volumes, which have fewer good replicas than they should have.
func replicasMissing(f Facts) (out []warning.Warning) {
	var rebuilds map[ids.Volume]string // planned when the first volume needs it

	for _, v := range f.Volumes {
		c := warning.Copies{Of: len(v.Replicas) + v.Missing()}
		isFailing := false
		for _, r := range v.Replicas {
			switch {
			case f.isGood(r):
				if r.Plan != Moves || !f.hasGoodSuccessor(v, r) { // a moving replica and its successor count as one
					c.InSync++
				}
			case r.Plan == Leaves: // the volume does not need it any more
				c.Of--
			case r.State != Stale && !r.isBeingResynced():
				isFailing = true
			}
			if r.Plan == Moves { // its replacement is in v.Replicas too, and the pair counts once
				c.Of, c.Moving = c.Of-1, true
			}
		}
		switch {
		case v.Restored:
			continue
		case v.Missing() > 0:
			c.Cause = warning.CopyMissing
			if nodes := f.NodesWithSpace(v); len(nodes) > 0 {
				if rebuilds == nil {
					rebuilds = f.planRebuilds()
				}
				c.SpaceOn = nodes[max(slices.Index(nodes, rebuilds[v.ID]), 0)]
			}
		case c.InSync < c.Of || isFailing: // a move that goes well does not degrade a volume
			c.Cause = warning.CopyBehind
		default:
			continue
		}
		c.InSync = min(c.InSync, c.Of)
		out = append(out, warning.ReplicaMissing.About(warning.Volume(v.Name), c))
	}
	return out
}

// isGood tells whether a replica is in sync, on a disk that does not fail.
func (f Facts) isGood(r Replica) bool {
	p, _ := f.On(r.Place)
	return r.State == InSync && !p.IsFailing()
}

func (f Facts) hasGoodSuccessor(v Volume, r Replica) bool {
	record := f.State.Volumes[v.ID]
	l, _ := record.LeaveOf(r.Node)
	successor, has := v.replicaOn(l.For)
	return has && f.isGood(successor)
}

// resyncsStuck finds replicas that keep failing to get in sync, whichever node serves their volumes.
func resyncsStuck(f Facts) (out []warning.Warning) {
	for _, v := range f.Controller.Volumes {
		for _, t := range v.SyncProblems {
			volume := f.State.Volumes[v.Volume]
			stuck := warning.StuckResync{Cause: string(t.Cause), Error: t.Err}
			if f.isStuckOnLayer(volume, t.Node, t.Cause) {
				stuck = warning.StuckResync{Cause: warning.StuckOnLayer}
			}

			replacesDisk := func(r catalog.Removal) bool { return r.Node == t.Node && !r.Pool.IsZero() }
			if t.Cause == controller.CauseDisk && slices.ContainsFunc(f.State.Removals, replacesDisk) {
				stuck.Cause = warning.StuckOnReplacedDisk
			}

			out = append(out, warning.ResyncStuck.About(warning.Replica(volume.Name, f.NodeName(t.Node)), stuck))
		}
	}
	return out
}

// snapshotsLacking warns of snapshots that are missing on some in-sync replica of their volume. Other warnings cover
// the replicas that are not in sync.
func snapshotsLacking(f Facts) (out []warning.Warning) {
	missed := map[ids.Volume][]controller.MissedStatus{}
	for _, v := range f.Controller.Volumes {
		missed[v.Volume] = v.Missed
	}
	for _, v := range f.Volumes {
		var t warning.Transfer
		members := 0
		for _, at := range f.State.Volumes[v.ID].InSync {
			if !f.hasStandIn(v, at.Node) {
				members++
			}
		}
		m := slices.DeleteFunc(slices.Clone(missed[v.ID]), func(m controller.MissedStatus) bool {
			return f.hasStandIn(v, m.Node) && !m.WaitsForSpace && m.Err == ""
		})
		if len(m) > 0 {
			t = warning.Transfer{To: f.NodeName(m[0].Node), WaitsForSpace: m[0].WaitsForSpace,
				Error: m[0].Err}
		} else if !slices.ContainsFunc(f.State.Snapshots[v.ID], func(x catalog.Snapshot) bool {
			return !x.Hidden && len(x.CompleteIn) < members
		}) {
			continue
		}
		out = append(out, warning.SnapshotCopies.About(warning.Volume(v.Name), t))
	}
	return out
}

// leftoverReplicas finds replicas that no volume uses. If the catalog was restored from a backup, such a replica may
// belong to a volume that was created after that backup, and the warning offers to adopt it.
func leftoverReplicas(f Facts) (out []warning.Warning) {
	for _, l := range f.Controller.Leftovers {
		name, a := l.Volume.String(), warning.Leftover{Unknown: true, Adoptable: f.State.Base != 0 && l.Whole}
		if v, ok := f.State.Volumes[l.Volume]; ok {
			name, a = v.Name, warning.Leftover{}
		}
		out = append(out, warning.LeftoverReplica.About(warning.Replica(name, f.NodeName(l.Node)), a))
	}
	return out
}

// resyncsThrottled warns while resyncs are paused or their bandwidth is limited, because the admin may have forgotten
// that setting.
func resyncsThrottled(f Facts) (out []warning.Warning) {
	if f.State.Resync.Paused {
		out = append(out, warning.ResyncThrottled.About(warning.Cluster(), warning.ResyncLimit{Paused: true}))
	}
	if limit := f.State.Resync.Limit; limit > 0 {
		out = append(out, warning.ResyncThrottled.About(warning.Cluster(), warning.ResyncLimit{Limit: limit}))
	}
	return out
}

// LongChain is the length at which the leader begins to shorten a chain of clones (docs/adr/clones.md).
const LongChain = 5

// ChainLeft returns the length of a volume's clone chain (State.ChainLength) as it will be after the running flattens
// have finished.
func ChainLeft(st *catalog.State, v catalog.Volume) (n int) {
	for ; v.Source != nil && !v.Flatten && n <= catalog.MaxChain; n++ {
		v = st.Volumes[v.Source.Volume]
	}
	return n
}

// longChains finds the last clones of long chains that are not being shortened.
func longChains(f Facts) (out []warning.Warning) {
	all := f.State.VolumesByName()
	for _, v := range all {
		isItsClone := func(c catalog.Volume) bool { return c.Source != nil && c.Source.Volume == v.ID }
		if ChainLeft(f.State, v) >= LongChain && !slices.ContainsFunc(all, isItsClone) {
			out = append(out, warning.CloneChain.About(warning.Volume(v.Name),
				warning.Chain{Clones: f.State.ChainLength(v)}))
		}
	}
	return out
}
