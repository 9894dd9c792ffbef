package health

import (
	"slices"

	"github.com/pmsapp/pmsapp/appliance/health/capacity"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/placement"
)

// This file converts the facts for package capacity (full pools) and package placement (where replicas may go).

// Space converts the facts to the input of package capacity: the catalog, the working pools and the space usage.
func (f Facts) Space() capacity.Cluster {
	c := capacity.Cluster{State: f.State, Used: f.Used, Now: f.Now, Controller: f.Controller,
		OverSubscription: f.OverSubscription}
	for _, p := range f.Pools() {
		if p.State == PoolOK {
			c.Pools = append(c.Pools, p.space())
		}
	}
	return c
}

func (p Pool) space() capacity.Pool {
	space := capacity.Pool{Node: p.Node, ID: p.ID, Path: p.Path, Size: p.Size, Free: p.Free, Class: p.Class,
		BadLocation: p.isDiscouraged(), Bounds: p.Bounds, Rotates: p.Detected == catalog.HDD}
	if i := slices.IndexFunc(p.Layers, func(l warning.Layer) bool { return l.Limits }); i >= 0 {
		l := p.Layers[i]
		space.IsLimited = true
		space.Layer = capacity.Layer{Name: l.Name, Title: l.Title(), IsZpool: l.Zvol != "",
			LacksMetadata: l.MetadataFillsFirst}
	}
	return space
}

func (p Pool) isFull() bool       { return p.State == PoolOK && p.space().IsFull() }
func (p Pool) isAlmostFull() bool { return p.State == PoolOK && p.space().IsAlmostFull() }

// nextReplica returns the goal by which a volume gets its next replica. An admin may name a node in maintenance.
func (f Facts) nextReplica(v *catalog.Volume) placement.NewReplicas {
	return placement.NewReplicas{Volume: v, Size: f.Used.CopySize(f.State, *v), Instead: f.drainedFrom(*v),
		AllowsMaintenance: true}
}

// drainedFrom returns the node from which a drain would move a replica of the volume. It returns zero if there is no
// such node. It also returns zero if the volume lacks a replica or has one in a broken pool, because its next new
// replica is then a rebuild and not a move.
func (f Facts) drainedFrom(v catalog.Volume) (from ids.Node) {
	for _, r := range v.Replicas {
		if p, _ := f.On(r); !p.Works() || v.MissingReplicas() > 0 {
			return ids.Node{}
		} else if p.Draining || f.State.Nodes[r.Node].Draining {
			from = r.Node
		}
	}
	return from
}

// NodesWithSpace names the nodes that may get a new replica of a volume. A node that has just started may not have
// reported its free space yet, and is included.
func (f Facts) NodesWithSpace(v Volume) (names []string) {
	listed := f.State.Volumes[v.ID]
	takers, blocked := f.Space().Placement().Predict(f.nextReplica(&listed)), f.nodesBlockedByKeptReplica(listed)
	for _, n := range f.Nodes {
		if slices.Contains(blocked, n.Name) {
			continue
		}

		starts := slices.ContainsFunc(n.Pools, func(p Pool) bool { return p.State == PoolUnknown })
		if n.State == Alive && (slices.Contains(takers.Eligible, n.ID) || starts && slices.Contains(takers.Unavailable,
			n.ID)) {
			names = append(names, n.Name)
		}
	}
	return names
}

// planRebuilds returns the node that the leader would choose for the next replica of each volume that lacks one. The
// leader obeys a named node, so a warning and its button must name that one.
func (f Facts) planRebuilds() map[ids.Volume]string {
	var goal placement.Copies
	for _, v := range f.State.Volumes {
		if v.MissingReplicas() > 0 {
			goal = append(goal, f.nextReplica(&v))
		}
	}

	nodes := map[ids.Volume]string{}
	for _, m := range f.Space().Placement().Plan(goal).Moves {
		nodes[m.Volume] = f.State.NodeName(m.To.Node)
	}

	return nodes
}
