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
		BadLocation: p.Warning != "", Rotates: p.Detected == catalog.HDD}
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

// FreeSpace returns the free space of the pools that answer and work, as package placement needs it.
func (f Facts) FreeSpace() []placement.PoolSpace {
	out := []placement.PoolSpace{}
	for _, p := range f.Pools() {
		if p.State == PoolOK {
			out = append(out, placement.PoolSpace{Node: p.Node, Pool: p.ID, Free: p.Free, Discouraged: p.Warning != "",
				Reserved: p.space().HostReserve(), Class: p.Class, Rotates: p.Detected == catalog.HDD})
		}
	}
	return out
}

// PlacementCandidates tells which nodes might get another replica of a volume.
func (f Facts) PlacementCandidates(v catalog.Volume) placement.Prediction {
	nodes := f.Controller.PlacementNodes(f.State.NodesByName(), v, f.drainedFrom(v))
	return placement.Predict(v, nodes, f.FreeSpace(), f.Used.CopySize(f.State, v))
}

// drainedFrom returns the pool from which a drain would move a replica of the volume. It returns zero if there is no
// such pool. It also returns zero if the volume lacks a replica or has one in a broken pool, because its next new
// replica is then a rebuild and not a move.
func (f Facts) drainedFrom(v catalog.Volume) (from ids.Pool) {
	for _, r := range v.Replicas {
		if p, _ := f.On(r); !p.Works() || v.MissingReplicas() > 0 {
			return ids.Pool{}
		} else if p.Draining || f.State.Nodes[r.Node].Draining {
			from = r.Pool
		}
	}
	return from
}

// NodesWithSpace names the nodes that may get a new replica of a volume. A node that has just started may not have
// reported its free space yet, and is included.
func (f Facts) NodesWithSpace(v Volume) (names []string) {
	listed := f.State.Volumes[v.ID]
	takers, blocked := f.PlacementCandidates(listed), f.nodesBlockedByKeptReplica(listed)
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

// bestForRebuild returns the node that a warning and its button name for a missing replica, out of those with space.
// The leader obeys a named node, so with rooms this must be the one that the leader would choose.
func (f Facts) bestForRebuild(v catalog.Volume, names []string) string {
	rooms := f.State.Rooms()
	if rooms == nil {
		return names[0]
	}

	nodes := f.Controller.PlacementNodes(f.State.NodesByName(), v, ids.Pool{})
	for i := range nodes {
		nodes[i].Rooms.Rooms = rooms
	}

	options := slices.DeleteFunc(placement.Options(&v, nodes, f.FreeSpace()), func(o placement.Option) bool {
		return !slices.Contains(names, f.State.NodeName(o.Node))
	})

	places, _ := placement.ChooseForCopy(options, f.Used.CopySize(f.State, v))
	if len(places) == 0 { // These nodes have not reported their free space yet.
		return names[0]
	}

	return f.State.NodeName(places[0].Node)
}
