package catalog

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// View is the part of a state that package replication reads. It is never changed after it was returned. All lists
// are in the order of the ids, so that decisions which depend on the order are the same each time.
type View struct {
	Index   uint64   // the log index of the state
	Epoch   uint64   // the epoch of the newest take-over (invariant 6)
	Base    uint64   // below all epochs since the catalog was restored from a backup; 0: it never was restored
	Leader  ids.Node // the node that took over with Epoch
	Volumes []Volume
	Nodes   []NodeView
	// Deleted has volumes that were deleted for good, as in State. The remains of their replicas may be removed. A
	// replica whose volume is neither in Deleted nor in Volumes or Trash is reported and left alone.
	Deleted []ids.Volume
	// PendingPurges is that of State.
	PendingPurges []PendingPurge
	// Trash has the ids of the volumes in the trash. They are not served, and their replicas are left alone.
	Trash []ids.Volume
	// Trashed has the volumes in the trash, in the order of Trash.
	Trashed []Volume
	// Lineage identifies the history of the catalog to which Index belongs.
	Lineage   ids.Lineage
	Snapshots map[ids.Volume][]Snapshot // by volume, as in State
	// DelegationPaths has an entry for each volume that is to be delegated (Volume.PreferredServer), which says through
	// which portals its hosts connect (State.PathsOf).
	DelegationPaths map[ids.Volume]string
	// HasVirtualAddress tells whether an admin has set a virtual address. The configuration files may name one, too.
	HasVirtualAddress bool
	// Ancestors is State.Ancestors.
	Ancestors []Ancestor
	// ReadSnapshots is that of State.
	ReadSnapshots []ids.ID
	// ReclaimTrash tells whether volumes in the trash may be purged when a pool needs their space.
	ReclaimTrash bool
	// PoolMoves has the moves between the pools of a node, as in State.
	PoolMoves []PoolMove
	// Classes has the classes of the pools, as in State.
	Classes map[ids.Pool]PoolClass
	// UnencryptedPools has the pools that are still to be encrypted (State.UnencryptedPools).
	UnencryptedPools []ids.Pool
	// Rooms is State.Rooms.
	Rooms Rooms
	// MayKeepBlocks tells whether the upgrade to KeptBlocksSince is finished.
	MayKeepBlocks bool
	// MayMarkProgress tells whether the upgrade to ProgressMarksSince is finished.
	MayMarkProgress bool
	// MayCreateDegraded tells whether the upgrade to DegradedCreationSince is finished.
	MayCreateDegraded bool

	state *State // the state that the view shows; nil in views that tests make themselves
}

// DryRun returns the error with which the state would refuse the command b now, or nil.
func (v *View) DryRun(b Body, now time.Time) error {
	if v.state == nil {
		return nil
	}
	_, err := v.state.clone().applyBody(b, Command{Body: b, Time: now})
	return err
}

// NodeView is a node of the cluster, as package replication sees it.
type NodeView struct {
	ID      ids.Node
	Name    string
	Witness bool
	Pools   []ids.Pool
	// Draining has those of Pools whose replicas are being moved to other nodes.
	Draining []ids.Pool
	// Replaced has those of Draining for which an admin has named a new disk of this node.
	Replaced []ids.Pool
	// Leaves tells whether the whole node is being drained. Such a node should not lead either.
	Leaves bool
	// Maintenance tells whether the node is in maintenance mode. InMaintenanceWindow is true if, in addition, the
	// maintenance is not overdue.
	Maintenance, InMaintenanceWindow bool
}

// View returns the part of the state that package replication reads.
func (s *State) View() *View {
	v := s.NodesView()
	v.Volumes, v.DelegationPaths = s.sortedVolumes(), s.delegationPaths()

	v.Trash = slices.SortedFunc(maps.Keys(s.Trash), func(a, b ids.Volume) int { return slices.Compare(a[:], b[:]) })
	for _, id := range v.Trash {
		v.Trashed = append(v.Trashed, s.Trash[id].Volume)
	}

	return v
}

// NodesView is View without the volumes and the trash, so its cost does not grow with their number.
func (s *State) NodesView() *View {
	v := &View{
		Index:            s.Index,
		Epoch:            s.Epoch,
		Base:             s.Base,
		Leader:           s.Leader,
		Nodes:            make([]NodeView, 0, len(s.Nodes)),
		Deleted:          s.Deleted,
		PendingPurges:    s.PendingPurges,
		Lineage:          s.Lineage,
		Snapshots:        s.Snapshots,
		Ancestors:        s.Ancestors,
		ReadSnapshots:    s.ReadSnapshots,
		ReclaimTrash:     s.Space.ReclaimTrash,
		PoolMoves:        s.PoolMoves,
		Classes:          s.Classes,
		UnencryptedPools: s.UnencryptedPools(),
		Rooms:            s.Rooms(),
		MayKeepBlocks:    s.Upgraded >= KeptBlocksSince,
		MayMarkProgress:  s.Upgraded >= ProgressMarksSince,

		MayCreateDegraded: s.Upgraded >= DegradedCreationSince,
		state:             s,
	}

	v.HasVirtualAddress = s.Overrides.Virtual.IsSet()
	for _, n := range s.Nodes {
		w := NodeView{ID: n.ID, Name: n.Name, Witness: n.Witness, Leaves: n.Draining}
		w.Maintenance, w.InMaintenanceWindow = s.InMaintenance(n.ID), s.InMaintenanceWindow(n.ID)
		for _, p := range n.Pools {
			w.Pools = append(w.Pools, p.ID)
			if p.Draining || n.Draining {
				w.Draining = append(w.Draining, p.ID)
			}

			if r, _ := s.RemovalOf(n.ID, p.ID); r.NewPath != "" && !n.Draining {
				w.Replaced = append(w.Replaced, p.ID)
			}
		}
		v.Nodes = append(v.Nodes, w)
	}
	slices.SortFunc(v.Nodes, func(a, b NodeView) int { return slices.Compare(a.ID[:], b.ID[:]) })
	return v
}

// NodesByName returns the nodes in the order of their names.
func (s *State) NodesByName() []Node {
	return slices.SortedFunc(maps.Values(s.Nodes), func(a, b Node) int { return cmp.Compare(a.Name, b.Name) })
}

// VolumesByName returns the volumes in the order of their names. Hidden ones are left out.
func (s *State) VolumesByName() []Volume {
	return slices.AppendSeq(slices.Grow([]Volume(nil), len(s.Volumes)), s.VisibleVolumes())
}

// VisibleVolumes yields what VolumesByName returns. It needs no list of the volumes, which are large.
func (s *State) VisibleVolumes() iter.Seq[Volume] {
	return func(yield func(Volume) bool) {
		for v := range s.EachVolume() {
			if v.Hidden == nil && !yield(v) {
				return
			}
		}
	}
}

// AllVolumes returns the volumes sorted by name, including the hidden ones, which are deleted but kept for their
// clones. It is for placement decisions, because hidden volumes take space, too.
func (s *State) AllVolumes() []Volume {
	return slices.AppendSeq(slices.Grow([]Volume(nil), len(s.Volumes)), s.EachVolume())
}

// EachVolume yields what AllVolumes returns.
func (s *State) EachVolume() iter.Seq[Volume] {
	return func(yield func(Volume) bool) {
		for _, k := range s.volumeKeys() {
			if !yield(s.Volumes[k.id]) {
				return
			}
		}
	}
}

// Owns tells whether the replica in a pool belongs to the present history of the volume. l is the lineage in the
// replica's superblock.
func (v *Volume) Owns(p ids.Pool, l ids.Lineage) bool {
	return l == v.Lineage || v.Adopted.Pool == p && v.Adopted.Lineage == l && !l.IsZero()
}

// LeaveOf returns the entry in Leaving of the replica on a node, if it has one.
func (v *Volume) LeaveOf(n ids.Node) (LeavingReplica, bool) {
	i := slices.IndexFunc(v.Leaving, func(l LeavingReplica) bool { return l.Node == n })
	if i < 0 {
		return LeavingReplica{}, false
	}
	return v.Leaving[i], true
}

// Leaves tells whether the replica on a node is due for removal now: it is in Leaving, and its replacement, if it has
// one, is in sync.
func (v *Volume) Leaves(n ids.Node) bool {
	l, ok := v.LeaveOf(n)
	return ok && (l.For.IsZero() || HasNode(v.InSync, l.For))
}

// HasNode tells whether one of the places is on the node.
func HasNode(ps []Place, n ids.Node) bool {
	return slices.ContainsFunc(ps, func(p Place) bool { return p.Node == n })
}

// PlaceOn returns the first of the places that is on a node, or zero.
func PlaceOn(ps []Place, n ids.Node) Place {
	for _, p := range ps {
		if p.Node == n {
			return p
		}
	}
	return Place{}
}
