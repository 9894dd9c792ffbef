package catalog

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

type (
	// TakeOver makes Node the leader under a new epoch, which must be above the catalog's (invariant 6).
	TakeOver struct {
		Node  ids.Node `json:"Node"`
		Epoch uint64   `json:"Epoch"`
	}
	// RemoveUnfenced removes from the in-sync sets the members that a new leader could not fence (invariant 7). The
	// field Remove lists their pools, and Fenced lists the pools that were fenced. If a volume would keep no fenced
	// member, its in-sync set stays unchanged, and the volume is listed in Result.Left.
	RemoveUnfenced struct {
		Epoch  uint64     `json:"Epoch"`
		Fenced []ids.Pool `json:"Fenced"`
		Remove []ids.Pool `json:"Remove"`
		Reason string     `json:"Reason"`
	}
	// RecordServed records Epoch as the last epoch under which volumes were served. A volume whose in-sync set has
	// another version than the command says is skipped and returned in Result.Left.
	RecordServed struct {
		Epoch   uint64          `json:"Epoch"`
		Volumes []VolumeVersion `json:"Volumes"`
	}
	// RemoveMember removes the replica on Node from a volume's in-sync set, and AddMember adds it. Both are refused
	// unless Epoch and Version are current (invariant 2).
	RemoveMember struct {
		Epoch   uint64     `json:"Epoch"`
		Volume  ids.Volume `json:"Volume"`
		Version uint64     `json:"Version"`
		Node    ids.Node   `json:"Node"`
		Reason  string     `json:"Reason"`
	}
	AddMember struct {
		Epoch   uint64     `json:"Epoch"`
		Volume  ids.Volume `json:"Volume"`
		Version uint64     `json:"Version"`
		Node    ids.Node   `json:"Node"`
	}
)

// VolumeVersion names a volume at a version of its in-sync set.
type VolumeVersion struct {
	Volume  ids.Volume `json:"Volume"`
	Version uint64     `json:"Version"`
	Lost    bool       `json:"Lost,omitempty"` // acknowledged writes may have been lost, and the hosts have to be notified
	// Server is the node that serves the volume from now on; zero: the leader does.
	Server ids.Node `json:"Server,omitzero"`
	// NextIntentSeq is the lowest write-intent sequence number that no member has yet; 0: not given. It is stored in
	// StaleReplica.NextIntentSeq, to detect later whether the members have lost writes.
	NextIntentSeq uint64 `json:"NextMark,omitempty"`
}

func (b TakeOver) apply(s *State, _ Command) (Result, error) {
	return Result{}, s.takeOver(b)
}

func (b RemoveUnfenced) apply(s *State, c Command) (Result, error) {
	return s.removeUnfenced(c, b, nil)
}

func (b RecordServed) apply(s *State, _ Command) (Result, error) {
	return s.recordServed(b)
}

func (b RemoveMember) apply(s *State, c Command) (Result, error) {
	return s.removeMember(c, b, eligibility{})
}

func (b AddMember) apply(s *State, _ Command) (Result, error) {
	return s.addMember(b)
}

func (s *State) takeOver(b TakeOver) error {
	n, ok := s.Nodes[b.Node]
	switch {
	case !ok:
		return fmt.Errorf("taking over: %w", ErrNoNode)
	case n.Witness:
		return invalid("a witness takes no epoch")
	case b.Epoch <= s.Epoch && !(b.Epoch == s.Epoch && b.Node == s.Leader):
		return fmt.Errorf("the command is of epoch %d, and the catalog has epoch %d: %w", b.Epoch, s.Epoch, ErrEpoch)
	}
	if b.Epoch > s.Epoch {
		s.ReplicaTLS.Outdated = 0
	}
	s.Epoch, s.Leader = b.Epoch, b.Node
	return nil
}

// checkEpoch returns ErrEpoch unless the epoch in a command is the catalog's.
func (s *State) checkEpoch(epoch uint64) error {
	if epoch != s.Epoch || epoch == 0 {
		return fmt.Errorf("the command is of epoch %d, and the catalog has epoch %d: %w", epoch, s.Epoch, ErrEpoch)
	}
	return nil
}

// sortedVolumes returns the volumes, sorted by id.
func (s *State) sortedVolumes() []Volume {
	if len(s.Volumes) == 0 {
		return nil
	}
	// Each view needs this list. Sorting the ids is much cheaper than sorting the large structs.
	order := slices.AppendSeq(make([]ids.Volume, 0, len(s.Volumes)), maps.Keys(s.Volumes))
	slices.SortFunc(order, func(a, b ids.Volume) int { return bytes.Compare(a[:], b[:]) })
	all := make([]Volume, len(order))
	for i, id := range order {
		all[i] = s.Volumes[id]
	}
	return all
}

func (s *State) removeUnfenced(c Command, b RemoveUnfenced, idle map[ids.Volume]eligibility) (Result, error) {
	if err := s.checkEpoch(b.Epoch); err != nil {
		return Result{}, err
	}
	fenced, remove := setOf(b.Fenced), setOf(b.Remove)
	for p := range fenced {
		if remove[p] {
			return Result{}, invalid("pool %s is both fenced and to be removed", p)
		}
	}
	var left []ids.Volume
	volumes := maps.Clone(s.Volumes)
	for _, v := range s.sortedVolumes() {
		if v.Foreign { // its in-sync set stays as the backup has it until volume force
			continue
		}
		rest := slices.DeleteFunc(slices.Clone(v.InSync), func(p Place) bool { return remove[p.Pool] })
		if len(rest) == len(v.InSync) {
			continue
		}
		if !slices.ContainsFunc(rest, func(p Place) bool { return fenced[p.Pool] }) {
			left = append(left, v.ID)
			continue
		}
		v.replaceInSyncSet(rest, c.Time, idle[v.ID])
		volumes[v.ID] = v
	}
	s.Volumes = volumes
	return Result{Left: left}, nil
}

func setOf(pools []ids.Pool) map[ids.Pool]bool {
	m := make(map[ids.Pool]bool, len(pools))
	for _, p := range pools {
		m[p] = true
	}
	return m
}

func (s *State) recordServed(b RecordServed) (Result, error) {
	if err := s.checkEpoch(b.Epoch); err != nil {
		return Result{}, err
	}
	var left []ids.Volume
	volumes := maps.Clone(s.Volumes)
	for _, w := range b.Volumes {
		v, ok := volumes[w.Volume]
		if !ok || v.Version != w.Version || v.Foreign {
			left = append(left, w.Volume)
			continue
		}
		v.LastServed, v.ServedBy = b.Epoch, w.Server
		if s.SupportsRelays() {
			v.ServedOn = cmp.Or(w.Server, s.Leader)
		}
		v.recordNextIntentSeq(w.NextIntentSeq)
		if s.MayWrite(ServersSince) == nil {
			v.Servings++
		}
		if w.Lost {
			v.Losses++
			v.Volatile = nil
		}
		volumes[v.ID] = v
	}
	s.Volumes = volumes
	return Result{Left: left}, nil
}

// volumeForChange returns a volume that a command is to change. It returns an error unless the epoch and the version of
// the in-sync set in the command are current.
func (s *State) volumeForChange(epoch uint64, id ids.Volume, version uint64) (Volume, error) {
	if err := s.checkEpoch(epoch); err != nil {
		return Volume{}, err
	}
	v, ok := s.Volumes[id]
	if !ok {
		return Volume{}, ErrNoVolume
	}
	if v.Version != version {
		return Volume{}, fmt.Errorf("%s: the command is for version %d of the in-sync set, which has version %d: %w",
			v.Name, version, v.Version, ErrVersion)
	}
	return v, nil
}

func (s *State) removeMember(c Command, b RemoveMember, e eligibility) (Result, error) {
	v, err := s.volumeForChange(b.Epoch, b.Volume, b.Version)
	if err != nil {
		return Result{}, err
	}
	rest := slices.DeleteFunc(slices.Clone(v.InSync), func(p Place) bool { return p.Node == b.Node })
	switch len(rest) {
	case len(v.InSync):
		return Result{}, ErrNoReplica
	case 0:
		return Result{}, ErrLastMember
	}
	v.replaceInSyncSet(rest, c.Time, e)
	s.setVolume(v)
	return Result{Version: v.Version, InSync: v.InSync}, nil
}

func (s *State) addMember(b AddMember) (Result, error) {
	v, err := s.volumeForChange(b.Epoch, b.Volume, b.Version)
	if err != nil {
		return Result{}, err
	}
	i := slices.IndexFunc(v.Replicas, func(p Place) bool { return p.Node == b.Node })
	if i < 0 {
		return Result{}, ErrNoReplica
	}
	if v.Leaves(b.Node) {
		return Result{}, fmt.Errorf("%s: the replica is to leave: %w", v.Name, ErrNoReplica)
	}
	if slices.Contains(v.InSync, v.Replicas[i]) {
		return Result{}, fmt.Errorf("%s: the node is a member already: %w", v.Name, ErrVersion)
	}
	stale, _ := v.StaleReplicaIn(v.Replicas[i].Pool)
	v.ScrubDue = v.ScrubDue || stale.Rejoins
	v.InSync = append(slices.Clone(v.InSync), v.Replicas[i])
	v.Version++
	v.updateStaleReplicas(nil, time.Time{})
	s.setVolume(v)
	return Result{Version: v.Version, InSync: v.InSync}, nil
}
