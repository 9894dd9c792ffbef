package catalog

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
)

type (
	// Bootstrap is the first command of a cluster.
	Bootstrap struct {
		Cluster ids.Cluster `json:"Cluster"`
		Lineage ids.Lineage `json:"Lineage"`
		Admin   []byte      `json:"Admin"`
	}
	// PutNode adds a node, or changes what is known of it. If one of its pools is listed for another node, both nodes
	// are the same machine, which has got a new identity (invariant 9). The pool then moves to this node, together with
	// its replicas. The old identity is removed once it has no pool left. Former is a node id that the machine has
	// given up: all pools of that id move to this node. The state machine chooses the target portal group (Node.Group)
	// itself.
	PutNode struct {
		Node   Node     `json:"Node"`
		Former ids.Node `json:"Former"`
	}
	// RemoveNode removes a node. It is refused while a replica on the node is in an in-sync set.
	RemoveNode struct {
		Node ids.Node `json:"Node"`
	}
)

func (b Bootstrap) apply(s *State, _ Command) (Result, error) {
	return Result{}, s.bootstrap(b)
}

func (b PutNode) apply(s *State, _ Command) (Result, error) {
	return Result{}, s.putNode(b.Node, b.Former)
}

func (b RemoveNode) apply(s *State, _ Command) (Result, error) {
	n, had := s.Nodes[b.Node]
	had = had && !s.IsFormer(b.Node) // a node that is known only from a backup never had the present keys
	if err := s.removeNode(b.Node); err != nil {
		return Result{}, err
	}
	if had {
		s.exposeKeys(n.Name)
	}
	return Result{}, nil
}

func (s *State) bootstrap(b Bootstrap) error {
	if !s.Cluster.IsZero() {
		if s.Cluster == b.Cluster {
			return nil
		}
		return ErrExists
	}
	if b.Cluster.IsZero() || b.Lineage.IsZero() || len(b.Admin) != 32 {
		return invalid("a cluster needs an id, a lineage and an admin token")
	}
	s.Cluster, s.Lineage, s.Admin = b.Cluster, b.Lineage, b.Admin
	return nil
}

func (s *State) putNode(n Node, former ids.Node) error {
	switch {
	case n.ID.IsZero() || n.Name == "" || len(n.Name) > 63:
		return invalid("a node needs an id and a name")
	case n.Version < firstVersion || len(n.Pools) > MaxPools || n.Witness && len(n.Pools) > 0:
		return invalid("node %s: version %d, %d pools", n.Name, n.Version, len(n.Pools))
	case slices.Contains(s.Removed, n.ID):
		return fmt.Errorf("node %s was removed: %w", n.Name, ErrNoNode)
	}
	if err := cmp.Or(s.checkSupportsRestored(n), s.checkSupportsUpgraded(n), checkLinks(n)); err != nil {
		return err
	}
	for _, t := range []string{n.Address, n.API, n.Portal, n.PeerPortal, n.NFS, n.Portmap, n.Release} {
		if len(t) > MaxText {
			return invalid("node %s: an address of %d bytes", n.Name, len(t))
		}
	}
	for i, p := range n.Pools {
		if p.ID.IsZero() || len(p.Path) > 4096 || slices.ContainsFunc(n.Pools[:i], func(q Pool) bool {
			return q.ID == p.ID
		}) {
			return invalid("node %s: pool %s", n.Name, p.Path)
		}
	}
	old, had := s.Nodes[n.ID]
	if !had {
		if err := s.checkNewNodeKey(n); err != nil {
			return err
		}
	}
	s.copyDrainFlags(&n)
	if s.InMaintenance(former) {
		s.Maintenance = n.ID
	}
	before := s.Nodes
	if f, ok := s.Nodes[former]; ok && former != n.ID {
		if s.Base != 0 && n.Witness && len(f.Pools) > 0 {
			return invalid("node %s was a storage node, with pools, and cannot come back as a witness", n.Name)
		}
		for _, p := range f.Pools { // also the pools whose disks are absent now
			if !slices.ContainsFunc(n.Pools, func(q Pool) bool { return q.ID == p.ID }) {
				n.Pools = append(slices.Clone(n.Pools), p)
			}
		}
		if len(f.Pools) == 0 {
			if s.Upgraded >= homeWithoutPoolsSince && !n.Witness {
				s.moveHome(former, n.ID)
			}
			s.forgetNode(former)
		}
	}
	s.adoptPools(n)
	if err := s.checkNodeName(n, cmp.Or(old.Name, before[former].Name)); err != nil {
		return err
	}
	if !had && len(s.Nodes) >= MaxNodes {
		return fmt.Errorf("%w nodes: at most %d are allowed", ErrLimit, MaxNodes)
	}
	n.Group, n.Room = old.Group, old.Room
	if !had {
		n.Room = s.inheritedRoom(before, former)
		n.Group = s.inheritedPortalGroup(before, former)
		if n.Group == 0 {
			n.Group = s.freePortalGroup()
		}
		s.LastGroup = max(s.LastGroup, n.Group)
	}
	// A pool that holds a replica stays in the catalog even if its disk was absent when the node started.
	for _, p := range old.Pools {
		if s.PoolHasReplicas(p.ID) && !slices.ContainsFunc(n.Pools, func(q Pool) bool { return q.ID == p.ID }) {
			n.Pools = append(slices.Clone(n.Pools), p)
		}
	}
	slices.SortFunc(n.Pools, func(a, b Pool) int { return cmp.Compare(a.Path, b.Path) })
	s.setNode(n)
	s.renameRepositoryNode(cmp.Or(old.Name, before[former].Name), n.Name)
	s.renameKeyServer(cmp.Or(old.Name, before[former].Name), n.Name)
	s.Overrides.renameNode(cmp.Or(old.Name, before[former].Name), n.Name)
	if cmp.Or(old.Name, before[former].Name) == "" {
		s.inheritUPS(n.Name)
	}
	s.markEntered(n.ID)
	return nil
}

// adoptPools moves n's pools, with their replicas, from the other identities that had them to n.
func (s *State) adoptPools(n Node) {
	others := slices.SortedFunc(maps.Values(s.Nodes), func(a, b Node) int {
		return cmp.Compare(a.ID.String(), b.ID.String())
	})
	for _, other := range others { // the order has to be the same on every node
		if other.ID == n.ID {
			continue
		}
		left := slices.DeleteFunc(slices.Clone(other.Pools), func(p Pool) bool {
			return slices.ContainsFunc(n.Pools, func(q Pool) bool { return q.ID == p.ID })
		})
		if len(left) == len(other.Pools) {
			continue
		}
		var moved []Volume
		for _, v := range s.Volumes {
			if v.movePools(other.ID, n) {
				moved = append(moved, v)
			}
		}
		s.setVolumes(moved)
		s.moveTrash(other.ID, n)
		other.Pools = left
		s.setNode(other)
		if len(left) == 0 {
			s.moveServers(other.ID, n.ID)
			s.moveHome(other.ID, n.ID)
			s.Overrides.renameNode(other.Name, n.Name)
			s.forgetNode(other.ID)
		}
	}
}

// movePlaces returns a copy of the list places, updated for a machine whose node id has changed. Each place in one of
// n's pools that has the old id (the parameter from) gets n's id.
func movePlaces(places []Place, from ids.Node, n Node) (out []Place, changed bool) {
	out = slices.Clone(places)
	for i, p := range out {
		if p.Node == from && slices.ContainsFunc(n.Pools, func(q Pool) bool { return q.ID == p.Pool }) {
			out[i].Node, changed = n.ID, true
		}
	}
	return out, changed
}

// PoolHasReplicas tells whether a pool holds a replica, or a retired replica that is not deleted yet.
func (s *State) PoolHasReplicas(pool ids.Pool) bool {
	for _, v := range s.Volumes {
		at := func(p Place) bool { return p.Pool == pool }
		if slices.ContainsFunc(v.Replicas, at) || slices.ContainsFunc(v.Retired, at) {
			return true
		}
	}
	for _, t := range s.Trash {
		if at := func(p Place) bool { return p.Pool == pool }; slices.ContainsFunc(t.Volume.Replicas, at) ||
			slices.ContainsFunc(t.Volume.Retired, at) {
			return true
		}
	}
	return false
}

// inheritedPortalGroup returns the target portal group of the identity that a new one replaces, so that hosts see the
// same port. It returns 0 if the new identity replaces none.
func (s *State) inheritedPortalGroup(before map[ids.Node]Node, former ids.Node) (g uint16) {
	for id, n := range before {
		if _, still := s.Nodes[id]; still {
			continue
		}
		if id == former {
			return n.Group
		}
		if g == 0 || n.Group < g {
			g = n.Group
		}
	}
	return g
}

// freePortalGroup returns a target portal group that no node has ever had, because SCSI reservations are tied to a
// target port, and must not pass to another node. If all groups have been used, it returns one that no node has now.
// The groups of nodes are far lower numbers than the portal group of the virtual address.
func (s *State) freePortalGroup() uint16 {
	if s.LastGroup < maxGroup {
		last := s.LastGroup
		for _, n := range s.Nodes { // a state of an older release has no LastGroup
			last = max(last, n.Group)
		}
		return last + 1
	}
	for g := uint16(1); ; g++ {
		taken := false
		for _, n := range s.Nodes {
			taken = taken || n.Group == g
		}
		if !taken {
			return g
		}
	}
}

func (s *State) removeNode(id ids.Node) error {
	n, ok := s.Nodes[id]
	if !ok {
		if slices.Contains(s.Removed, id) {
			return nil
		}
		return ErrNoNode
	}
	for _, v := range s.sortedVolumes() { // in a fixed order, so that every node reports the same volume
		if slices.ContainsFunc(v.InSync, func(p Place) bool { return p.Node == id }) {
			name := v.Name
			if v.Hidden != nil {
				name += ", which is deleted and only kept for its clones,"
			}
			return fault.Because(ErrInUse, "a replica of %s on %s is in its in-sync set", name, n.Name)
		}
	}
	var changed []Volume
	for _, v := range s.Volumes {
		if v.hasFilesOn(id) {
			changed = append(changed, v.withoutNode(id))
		}
	}
	s.setVolumes(changed)
	if name, needed := s.neededByTrash(id); needed {
		return fault.Because(ErrInUse, "the last in-sync replica of %s, which is in the trash, is on %s", name, n.Name)
	}
	s.removeFromTrash(id)
	for _, p := range n.Pools {
		s.clearPoolSnapshots(p.ID)
		s.forgetPurgesIn(p.ID)
	}
	s.Overrides.renameNode(n.Name, "")
	s.forgetNode(id)
	return nil
}

// forgetNode removes an identity from the catalog. Its certificate is refused from now on.
func (s *State) forgetNode(id ids.Node) {
	if !s.IsFormer(id) {
		s.restartKeyChange()
	}
	s.Nodes = maps.Clone(s.Nodes)
	delete(s.Nodes, id)
	s.Former = slices.DeleteFunc(slices.Clone(s.Former), func(n ids.Node) bool { return n == id })
	s.Removed = appendBounded(s.Removed, MaxRequests, id)
	s.dropNodeKey(id)
	s.forgetVote(id)
	s.dropRemovals(func(r Removal) bool { return r.Node == id || r.By == id })
	s.dropSpares(func(x SpareDisk) bool { return x.Node == id })
	s.moveHome(id, ids.Node{})
}
