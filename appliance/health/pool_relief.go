package health

import (
	"slices"

	"github.com/pmsapp/pmsapp/appliance/health/capacity"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// This file puts the advice of package capacity into the warnings about space.

// advisor returns a function that says how a pool gets more space.
func (f Facts) advisor() func(Pool) warning.Relief {
	advise := f.Space().Advisor()

	return func(p Pool) warning.Relief {
		r := advise(p.space())
		out := warning.Relief{Writable: p.space().StillWritable(), Moves: len(r.Moves),
			Bound:  p.space().TightestBound(),
			Volume: r.Outgrown.Name, CanJoin: r.Way == capacity.JoinEmpty, CanRebuild: r.Way == capacity.JoinAll}
		out.Do, out.Command = r.Step()

		if r.Way == capacity.AddDisk || r.Way == capacity.ExtendPool {
			out.DiskSize = r.Bytes
		}
		if r.Snapshots >= p.space().HostReserve() && !slices.Contains(f.attackedVolumes(), r.Outgrown.ID) {
			out.Snapshots = r.Snapshots
		}

		return out
	}
}

// reliefOf returns the advice in a warning about the space of a pool.
func reliefOf(w warning.Warning) warning.Relief {
	switch a := w.Args.(type) {
	case warning.FreeSpace:
		return a.Relief
	case warning.FillLevel:
		return a.Relief
	}

	return warning.Relief{}
}

// withDiskForCopies gives the Brief of a problem the size and the node of the disk that new replicas lack. It leaves
// the Brief of any other problem as it is.
func (f Facts) withDiskForCopies(g *problemGroup, b warning.Brief) warning.Brief {
	var volumes []catalog.Volume
	for _, w := range g.causes {
		if f.keptReplicaInTheWay(w) != "" { // A further disk of that node would not get the replica either.
			continue
		}

		for _, name := range volumesWithoutPlace(w) {
			if v, isListed := f.State.Volumes[f.volumeNamed(name).ID]; isListed {
				volumes = append(volumes, v)
			}
		}
	}

	if len(volumes) == 0 || !f.Leading {
		return b
	}

	var alive []catalog.Node
	for _, n := range f.Nodes {
		if n.State == Alive {
			alive = append(alive, f.State.Nodes[n.ID])
		}
	}

	// The volumes may be on different nodes, so that no disk could take them all.
	space := f.Space()
	r, isFound := space.DiskForCopies(volumes, alive)
	for i := 0; !isFound && i < len(volumes); i++ {
		r, isFound = space.DiskForCopies(volumes[i:i+1], alive)
	}

	isDrained := func(n Node) bool { return n.Draining } // briefOf then advises to cancel the drain.
	if isFound {
		b.Do, b.Command = r.Step()
	} else if !slices.ContainsFunc(f.Nodes, isDrained) || g.causes[0].Kind != warning.ReplicaMissing.Kind {
		b.Do, b.Command = "Add a node with "+r.Disk()+".", "pmsapp node token"
	}

	return b
}

// withSpaceForCopies changes the Brief of copies that wait for space, so that it says what the pool of the first one
// needs. A further pool would not do, because nothing moves there before the pool is crowded.
func (f Facts) withSpaceForCopies(g *problemGroup, b warning.Brief) warning.Brief {
	first, pool := f.copyWithoutSpace(g.causes[0])
	if pool.State != PoolOK || pool.ID.IsZero() {
		return b
	}

	lacks := pool.space().HostReserve() - pool.Free
	for _, w := range g.causes {
		if v, to := f.copyWithoutSpace(w); to.ID == pool.ID {
			whole, isKnown := f.Used.Allocated(v)
			if !isKnown {
				return b
			}

			lacks += max(whole, f.Used.CopySize(f.State, v).In(pool.ID)) - f.Used.AllocatedIn(v.ID, pool.ID)
		}
	}

	if lacks > 0 {
		b.Do, b.Command = f.Space().ReliefFor(pool.space(), capacity.Need{Volume: first.ID, Lacks: lacks}).StepForNeed()
	}

	return b
}

// copyWithoutSpace returns the volume whose resync or snapshots wait for space according to a warning, and the pool
// that lacks it. The pool is zero if the warning has another cause.
func (f Facts) copyWithoutSpace(w warning.Warning) (v catalog.Volume, pool Pool) {
	node := ""
	if a, isTransfer := w.Args.(warning.Transfer); isTransfer && a.WaitsForSpace {
		node = a.To
	}
	if a, isResync := w.Args.(warning.StuckResync); isResync && a.Cause == string(controller.CauseFull) {
		node = w.Subject.Node
	}

	v = f.State.Volumes[f.volumeNamed(w.Subject.Name).ID]
	for _, r := range v.Replicas {
		if f.NodeName(r.Node) == node {
			pool, _ = f.On(r)
		}
	}

	return v, pool
}

// volumesWithoutPlace names the volumes for whose new replicas a warning finds no space.
func volumesWithoutPlace(w warning.Warning) []string {
	switch a := w.Args.(type) {
	case warning.Drain:
		return a.NoSpace
	case warning.ClassLack:
		return []string{w.Subject.Name}
	case warning.Copies:
		if a.Cause == warning.CopyMissing && a.SpaceOn == "" {
			return []string{w.Subject.Name}
		}
	}

	return nil
}
