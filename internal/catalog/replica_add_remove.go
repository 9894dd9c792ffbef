package catalog

import (
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// The commands below change where the replicas of a volume are. Each of them, except ForgetReplica, is a
// compare-and-swap: it requires the current version of the in-sync set, and increments it. So if two commands are
// proposed for the same state, only one is applied (replication/controller/DESIGN.md).
type (
	// AddReplica adds a replica to a volume. It starts outside of the in-sync set, and a resync fills it. If the field
	// Instead names a node, the new replica replaces the replica on that node, which is removed as soon as the new one
	// is in sync. The command is refused if the node has a replica of the volume already, or if the files of a former
	// replica in that pool are not deleted yet (Volume.Retired).
	AddReplica struct {
		Epoch   uint64           `json:"Epoch"`
		Volume  ids.Volume       `json:"Volume"`
		Version uint64           `json:"Version"`
		Place   Place            `json:"Place"`
		Instead ids.Node         `json:"Instead"`
		Why     string           `json:"Why"` // the reason why the replica on Instead leaves
		Limits  []ProvisionLimit `json:"Limits,omitempty"`
	}
	// RetireReplica marks the replica on a node for removal from the volume. If that replica was added to replace
	// another one, the other one stays. The command is refused if no member of the in-sync set would stay.
	RetireReplica struct {
		Epoch   uint64     `json:"Epoch"`
		Volume  ids.Volume `json:"Volume"`
		Version uint64     `json:"Version"`
		Node    ids.Node   `json:"Node"`
		Why     string     `json:"Why"`
	}
	// DropReplica moves a leaving replica from Volume.Replicas to Volume.Retired, so that its files are deleted. The
	// replica must not be in the in-sync set.
	DropReplica struct {
		Epoch   uint64     `json:"Epoch"`
		Volume  ids.Volume `json:"Volume"`
		Version uint64     `json:"Version"`
		Node    ids.Node   `json:"Node"`
	}
	// ForgetReplica removes a place from Retired, because the files of the replica there have been deleted.
	ForgetReplica struct {
		Epoch  uint64     `json:"Epoch"`
		Volume ids.Volume `json:"Volume"`
		Place  Place      `json:"Place"`
	}
)

// ResizeVolume makes a volume larger. Every replica in the in-sync set of that version has the new size already.
type ResizeVolume struct {
	Epoch   uint64           `json:"Epoch"`
	Volume  ids.Volume       `json:"Volume"`
	Version uint64           `json:"Version"`
	Size    int64            `json:"Size"`              // bytes, a multiple of 4096
	Padding int64            `json:"Padding,omitempty"` // bytes at the end of Size that hosts do not see
	Limits  []ProvisionLimit `json:"Limits,omitempty"`
}

func (b ResizeVolume) apply(s *State, _ Command) (Result, error) {
	if v := s.Volumes[b.Volume]; v.Restoring != nil && !v.Share { // a share may have to grow during its restore
		return Result{}, v.Usable()
	}
	return Result{}, s.resizeVolume(b)
}

func (b AddReplica) apply(s *State, _ Command) (Result, error) {
	return Result{}, s.addReplica(b)
}

func (b RetireReplica) apply(s *State, _ Command) (Result, error) {
	return Result{}, s.retireReplica(b)
}

func (b DropReplica) apply(s *State, _ Command) (Result, error) {
	return Result{}, s.dropReplica(b)
}

func (b ForgetReplica) apply(s *State, _ Command) (Result, error) {
	return Result{}, s.forgetReplica(b)
}

// LeavingReplica marks a replica that is scheduled for removal from its volume.
type LeavingReplica struct {
	Node ids.Node `json:"Node"` // the node of the replica
	For  ids.Node `json:"For"`  // the node whose replica has to be in sync first; zero: the replica leaves at once
	Why  string   `json:"Why"`  // one of the constants below
}

// Values of LeavingReplica.Why.
const (
	WhyAsked = "asked" // an admin has asked for it
	WhyLost  = "lost"  // the replica could not be reached for too long
	WhyDrain = "drain" // the node or the pool is being drained
)

// MaxPlaces bounds the number of a volume's replicas while one of them is being replaced.
const MaxPlaces = MaxReplicas + 1

// volumeForReplicaChange returns a volume whose replicas a command is to change. Only the leader that serves the volume
// may do so (invariant 17).
func (s *State) volumeForReplicaChange(epoch uint64, id ids.Volume, version uint64) (Volume, error) {
	v, err := s.volumeForChange(epoch, id, version)
	if err == nil && v.LastServed != epoch {
		err = fmt.Errorf("%s: %w", v.Name, ErrNotServed)
	}
	return v, err
}

func (s *State) addReplica(b AddReplica) error {
	v, err := s.volumeForReplicaChange(b.Epoch, b.Volume, b.Version)
	if err != nil {
		return err
	}
	n, ok := s.Nodes[b.Place.Node]
	switch {
	case !ok:
		return ErrNoNode
	case !slices.ContainsFunc(n.Pools, func(p Pool) bool { return p.ID == b.Place.Pool }):
		return invalid("node %s has no such pool", n.Name)
	case HasNode(v.Replicas, n.ID):
		return fmt.Errorf("%s has a replica of %s: %w", n.Name, v.Name, ErrInUse)
	case slices.Contains(v.Retired, b.Place):
		return fmt.Errorf("the former replica of %s on %s is not deleted yet: %w", v.Name, n.Name, ErrInUse)
	case len(b.Why) > 64:
		return invalid("the reason is too long, with %d bytes", len(b.Why))
	case len(v.Replicas) >= MaxPlaces:
		return fmt.Errorf("%s: another replica is being replaced: %w", v.Name, ErrLimit)
	case b.Instead.IsZero() && len(v.Replicas)-len(v.Leaving) >= MaxReplicas:
		return fmt.Errorf("%s has %d replicas, no more are allowed: %w", v.Name, MaxReplicas, ErrLimit)
	}
	if err := s.checkProvisioning(b.Limits, []Place{b.Place}, v.Size); err != nil {
		return err
	}
	if !b.Instead.IsZero() {
		if !HasNode(v.Replicas, b.Instead) {
			return ErrNoReplica
		}
		if slices.ContainsFunc(v.Leaving, func(l LeavingReplica) bool {
			return l.Node == b.Instead ||
				l.For == b.Instead
		}) {
			return fmt.Errorf("%s: that replica is being replaced already: %w", v.Name, ErrInUse)
		}
		v.Leaving = append(slices.Clone(v.Leaving), LeavingReplica{Node: b.Instead, For: n.ID, Why: b.Why})
	}
	v.Replicas = append(slices.Clone(v.Replicas), b.Place)
	s.wantMore(&v)
	v.Version++
	v.updateStaleReplicas(nil, time.Time{})
	s.setVolume(v)
	return nil
}

func (s *State) retireReplica(b RetireReplica) error {
	v, err := s.volumeForReplicaChange(b.Epoch, b.Volume, b.Version)
	if err != nil {
		return err
	}
	if !HasNode(v.Replicas, b.Node) {
		return ErrNoReplica
	}
	if len(b.Why) > 64 {
		return invalid("the reason is too long, with %d bytes", len(b.Why))
	}
	successor := slices.ContainsFunc(v.Leaving, func(l LeavingReplica) bool { return l.For == b.Node })
	v.Leaving = slices.DeleteFunc(slices.Clone(v.Leaving), func(l LeavingReplica) bool {
		return l.Node == b.Node || l.For == b.Node
	})
	v.Leaving = append(v.Leaving, LeavingReplica{Node: b.Node, Why: b.Why})
	if b.Why == WhyAsked && !successor {
		s.wantFewer(&v)
	}
	if !slices.ContainsFunc(v.InSync, func(p Place) bool { return !v.Leaves(p.Node) }) {
		return fmt.Errorf("%s: %w", v.Name, ErrLastMember)
	}
	v.Version++
	s.setVolume(v)
	return nil
}

func (s *State) dropReplica(b DropReplica) error {
	v, err := s.volumeForReplicaChange(b.Epoch, b.Volume, b.Version)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(v.Replicas, func(p Place) bool { return p.Node == b.Node })
	switch {
	case i < 0:
		return ErrNoReplica
	case HasNode(v.InSync, b.Node) || !v.Leaves(b.Node):
		return fmt.Errorf("the replica of %s: %w", v.Name, ErrInUse)
	}
	v.Retired = append(slices.Clone(v.Retired), v.Replicas[i])
	v.Replicas = slices.Delete(slices.Clone(v.Replicas), i, i+1)
	v.Leaving = slices.DeleteFunc(slices.Clone(v.Leaving), func(l LeavingReplica) bool { return l.Node == b.Node })
	v.Version++
	v.updateStaleReplicas(nil, time.Time{})
	s.setVolume(v)
	return nil
}

// maxSize is the largest size of a volume, in bytes.
const maxSize = 64 << 40

func (s *State) resizeVolume(b ResizeVolume) error {
	v, err := s.volumeForReplicaChange(b.Epoch, b.Volume, b.Version)
	switch {
	case err != nil:
		return err
	case b.Size < v.Size || b.Size > maxSize || b.Size%4096 != 0 || v.Size%4096 != 0:
		return invalid("volume %s has %d bytes, and cannot have %d", v.Name, v.Size, b.Size)
	case b.Size-b.Padding < v.VisibleSize() || b.Size == v.Size && b.Padding != v.Padding:
		return invalid("hosts see %d bytes of volume %s, and cannot see %d of %d", v.VisibleSize(), v.Name,
			b.Size-b.Padding, b.Size)
	}
	if err := s.WithinQuotas(v, v.Name, b.Size-b.Padding); err != nil {
		return err
	}
	if more := b.Size - v.Size; more > 0 {
		if err := s.checkProvisioning(b.Limits, v.Replicas, more); err != nil {
			return err
		}
	}
	v.Size, v.Padding = b.Size, b.Padding
	v.endEligibility()
	if err := v.checkPadding(); err != nil {
		return err
	}
	v.Version++
	s.setVolume(v)
	return nil
}

func (s *State) forgetReplica(b ForgetReplica) error {
	if err := s.checkEpoch(b.Epoch); err != nil {
		return err
	}
	v, ok := s.Volumes[b.Volume]
	if !ok {
		return ErrNoVolume
	}
	v.Retired = slices.DeleteFunc(slices.Clone(v.Retired), func(p Place) bool { return p == b.Place })
	v.updateStaleReplicas(nil, time.Time{})
	s.setVolume(v)
	s.clearCompleteSnapshots(v.ID, b.Place.Pool)
	return nil
}

// withoutNode returns the volume without its replicas, retired replicas and Leaving entries on a node.
func (v Volume) withoutNode(n ids.Node) Volume {
	at := func(p Place) bool { return p.Node == n }
	v.Replicas = slices.DeleteFunc(slices.Clone(v.Replicas), at)
	v.Retired = slices.DeleteFunc(slices.Clone(v.Retired), at)
	v.Leaving = slices.DeleteFunc(slices.Clone(v.Leaving), func(l LeavingReplica) bool {
		return l.Node == n ||
			l.For == n
	})
	v.updateStaleReplicas(nil, time.Time{})
	return v
}

// hasFilesOn tells whether a volume has a replica, or files of a former replica, on a node.
func (v *Volume) hasFilesOn(n ids.Node) bool {
	return HasNode(v.Replicas, n) || HasNode(v.Retired, n)
}

// movePools updates the places of a volume after pools have moved from one identity of a machine to n, its new one
// (invariant 9).
func (v *Volume) movePools(from ids.Node, n Node) (changed bool) {
	replicas, a := movePlaces(v.Replicas, from, n)
	inSync, b := movePlaces(v.InSync, from, n)
	gone, c := movePlaces(v.Retired, from, n)
	if a { // a node has at most one replica of a volume, so Leaving entries with the old id mean the moved replica
		v.Leaving = slices.Clone(v.Leaving)
		for i, l := range v.Leaving {
			if l.Node == from {
				v.Leaving[i].Node = n.ID
			}
			if l.For == from {
				v.Leaving[i].For = n.ID
			}
		}
	}
	v.Replicas, v.InSync, v.Retired = replicas, inSync, gone
	if b {
		v.Version++
	}
	if a {
		v.endEligibility() // the new identity cannot tell whether the pool was reverted in this epoch
	}
	return a || b || c
}
