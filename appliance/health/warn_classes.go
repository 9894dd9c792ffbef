package health

import (
	"cmp"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/placement"
)

// classesLacking warns of volumes for which too few nodes have space in the volume's pool class. Such a volume has a
// replica in a pool of another class, or lacks a replica. A volume that is being moved into its class is not reported.
func classesLacking(f Facts) (out []warning.Warning) {
	if !f.Leading { // only the leader knows the free space
		return nil
	}
	pools := f.Space().Placement()
	for v := range f.State.VisibleVolumes() {
		if v.Class == "" || slices.ContainsFunc(f.State.PoolMoves, func(m catalog.PoolMove) bool {
			return m.Volume == v.ID && m.IsWanted()
		}) {
			continue
		}
		lack := warning.ClassLack{Class: v.Class, Wanted: cmp.Or(v.Wanted, v.StayingReplicas()),
			Nodes: f.nodesWithClassFor(pools, v)}
		lack.Nodes = min(lack.Nodes, lack.Wanted-f.misclassedReplicas(pools, v))
		if lack.Nodes >= lack.Wanted {
			continue
		}
		anywhere := v
		anywhere.Class = ""
		working := slices.DeleteFunc(slices.Clone(v.Replicas), func(r catalog.Place) bool {
			p, _ := f.On(r)
			return !p.Works()
		})
		lack.Short = len(working) < lack.Wanted && f.nodesWithClassFor(pools, anywhere) >
			max(lack.Nodes, len(working))
		if lack.Short || len(f.State.ReplicasOutsideClass(v)) > 0 {
			out = append(out, warning.VolumeClass.About(warning.Volume(v.Name), lack))
		}
	}
	return out
}

// nodesWithClassFor counts the nodes with a pool of the volume's class that either stores a replica of the volume or
// has space for one.
func (f Facts) nodesWithClassFor(pools placement.Cluster, v catalog.Volume) (count int) {
	for _, n := range f.Nodes {
		if f.hasClassFor(pools, n, v) {
			count++
		}
	}
	return count
}

// misclassedReplicas counts the replicas of v that are stuck in a pool of the wrong class: their node has a pool of the
// right class, but no space in it. Such replicas do not move to another node automatically.
func (f Facts) misclassedReplicas(pools placement.Cluster, v catalog.Volume) (count int) {
	for _, r := range f.State.ReplicasOutsideClass(v) {
		_, leaves := v.LeaveOf(r.Node)
		n, _ := f.Node(r.Node)
		if !leaves && !f.hasClassFor(pools, n, v) && slices.ContainsFunc(n.Pools, func(p Pool) bool {
			return p.Class == v.Class
		}) {
			count++
		}
	}
	return count
}

// hasClassFor tells whether node n has a working pool of the volume's class that either stores a replica of the volume
// or has space for one. A pool whose node does not answer counts as having space. A replica that moves within its node
// takes all its snapshots along.
func (f Facts) hasClassFor(pools placement.Cluster, n Node, v catalog.Volume) bool {
	if slices.ContainsFunc(n.Pools, func(p Pool) bool {
		mayTake := p.State == PoolUnknown && !p.Draining && !n.Draining
		return p.Works() && v.AllowsClass(p.Class) && (mayTake || v.HasReplicaIn(p.ID))
	}) {
		return true
	}

	goal := placement.NewReplicas{Volume: &v, Size: f.Used.CopySize(f.State, v), Nodes: []ids.Node{n.ID},
		AllowsMaintenance: true, Instead: n.ID, MayStay: true}
	if catalog.HasNode(v.Replicas, n.ID) {
		allocated, _ := f.Used.Allocated(v)
		goal.Size = placement.CopySize{Full: allocated}
	}

	return len(pools.Predict(goal).Eligible) > 0
}
