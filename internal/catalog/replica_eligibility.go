package catalog

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// A replica that leaves the in-sync set of an idle volume stays eligible: it may be readmitted in the place of the
// members, until a server ends that right in order to read or write without it (invariant 44;
// docs/adr/eligible-replicas.md).

type (
	// RemoveIdleMember is a RemoveMember after which the replica is eligible.
	RemoveIdleMember struct {
		Removal RemoveMember `json:"Removal"`
		MinSeq  uint64       `json:"MinSeq"` // StaleReplica.MinSeq
		// Flushed says that the member has flushed all its writes, although Volume.Volatile may still list it.
		Flushed bool `json:"Flushed,omitempty"`
	}
	// RemoveIdleUnfenced is a RemoveUnfenced after which the removed replicas of the listed volumes are eligible.
	RemoveIdleUnfenced struct {
		Removal RemoveUnfenced `json:"Removal"`
		Volumes []IdleVolume   `json:"Volumes"`
	}
	// EndEligibility ends the eligibility of all replicas of some volumes. If a volume has none of the named members
	// any more, its server was replaced. Such a volume is skipped, and returned in Result.Left.
	EndEligibility struct {
		Epoch   uint64      `json:"Epoch"`
		Volumes []ServedSet `json:"Volumes"`
	}
	// ConfirmServers has the result of an EndEligibility, but changes nothing. So a Proposer need not log it, if a
	// quorum confirms that its state is current.
	ConfirmServers struct {
		Epoch   uint64      `json:"Epoch"`
		Volumes []ServedSet `json:"Volumes"`
	}
	// ReadmitReplicas makes an eligible replica the only member of each listed volume. A volume that has changed or was
	// served since the leader has judged it is skipped, and returned in Result.Left.
	ReadmitReplicas struct {
		Epoch   uint64        `json:"Epoch"`
		Volumes []Readmission `json:"Volumes"`
	}
)

// IdleVolume names a volume whose removed members become eligible.
type IdleVolume struct {
	Volume ids.Volume `json:"Volume"`
	MinSeq uint64     `json:"MinSeq"` // StaleReplica.MinSeq
}

// ServedSet is the in-sync set of a volume, as its mirror knows it.
type ServedSet struct {
	Volume  ids.Volume `json:"Volume"`
	Members []ids.Pool `json:"Members"`
}

// Readmission names the eligible replica that is to be the only member of a volume. The leader has fenced its pool
// under the present epoch, and found it intact.
type Readmission struct {
	Volume   ids.Volume `json:"Volume"`
	Version  uint64     `json:"Version"`
	Servings uint64     `json:"Servings"`
	Place    Place      `json:"Place"`
	// Intact says that no member is known to be bad. They then become eligible in turn, with MinSeq.
	Intact bool   `json:"Intact,omitempty"`
	MinSeq uint64 `json:"MinSeq"`
}

func (b RemoveIdleMember) apply(s *State, c Command) (Result, error) {
	mayLackWrites := !b.Flushed && len(s.Volumes[b.Removal.Volume].Volatile) > 0

	return s.removeMember(c, b.Removal, eligibility{isGranted: !mayLackWrites, minSeq: b.MinSeq})
}

func (b RemoveIdleUnfenced) apply(s *State, c Command) (Result, error) {
	idle := make(map[ids.Volume]eligibility, len(b.Volumes))
	for _, w := range b.Volumes {
		idle[w.Volume] = eligibility{isGranted: len(s.Volumes[w.Volume].Volatile) == 0, minSeq: w.MinSeq}
	}

	return s.removeUnfenced(c, b.Removal, idle)
}

func (b EndEligibility) apply(s *State, _ Command) (Result, error) {
	result, err := s.ConfirmServers(ConfirmServers(b))
	if err != nil {
		return Result{}, err
	}

	var changed []Volume
	for _, w := range b.Volumes {
		v := s.Volumes[w.Volume]
		if v.HasEligibleReplica() && v.hasMemberOf(w) {
			v.endEligibility()
			changed = append(changed, v)
		}
	}
	s.setVolumes(changed)

	return result, nil
}

func (b ConfirmServers) apply(s *State, _ Command) (Result, error) {
	return s.ConfirmServers(b)
}

func (b ReadmitReplicas) apply(s *State, c Command) (Result, error) {
	if err := s.checkEpoch(b.Epoch); err != nil {
		return Result{}, err
	}

	var result Result
	var changed []Volume
	for _, w := range b.Volumes {
		v := s.Volumes[w.Volume]
		if v.Version != w.Version || v.Servings != w.Servings || !v.MayReadmit(w.Place) {
			result.Left = append(result.Left, w.Volume)
			continue
		}

		v.readmit(w, b.Epoch, c.Time)
		changed = append(changed, v)
	}
	s.setVolumes(changed)

	return result, nil
}

// ConfirmServers returns the result of the command b.
func (s *State) ConfirmServers(b ConfirmServers) (Result, error) {
	if err := s.checkEpoch(b.Epoch); err != nil {
		return Result{}, err
	}

	var result Result
	for _, w := range b.Volumes {
		v := s.Volumes[w.Volume]
		if !v.hasMemberOf(w) {
			result.Left = append(result.Left, w.Volume)
		}
	}

	return result, nil
}

// hasMemberOf tells whether one of the members that a mirror knows is still in the in-sync set.
func (v *Volume) hasMemberOf(set ServedSet) bool {
	return slices.ContainsFunc(v.InSync, func(p Place) bool { return slices.Contains(set.Members, p.Pool) })
}

// HasEligibleReplica tells whether a leader might serve the volume without any of its members.
func (v *Volume) HasEligibleReplica() bool {
	return slices.ContainsFunc(v.StaleReplicas, func(b StaleReplica) bool { return b.Eligible })
}

// MayReadmit tells whether the replica at p may take the place of the members, provided that its disk is intact. It may
// lack the snapshots of a rollback, which could then never finish.
func (v *Volume) MayReadmit(p Place) bool {
	b, _ := v.StaleReplicaIn(p.Pool)

	return b.Eligible && slices.Contains(v.Replicas, p) && !v.Leaves(p.Node) && v.Rollback == nil
}

// readmit makes an eligible replica the only member.
func (v *Volume) readmit(w Readmission, epoch uint64, at time.Time) {
	v.replaceInSyncSet([]Place{w.Place}, at, eligibility{isGranted: w.Intact, minSeq: w.MinSeq})

	// The pool has missed the epoch under which the volume was last served, so it has to prove this one instead.
	v.Arrivals = slices.DeleteFunc(slices.Clone(v.Arrivals), func(a PoolArrival) bool { return a.Pool == w.Place.Pool })
	v.Arrivals = append(v.Arrivals, PoolArrival{w.Place.Pool, epoch})
}

// eligibility says whether the members that a command removes become eligible, and with which StaleReplica.MinSeq.
type eligibility struct {
	isGranted bool
	minSeq    uint64
}

// replaceInSyncSet changes the in-sync set to one that lacks some of the members. Unless all of these become eligible,
// no other replica stays so.
func (v *Volume) replaceInSyncSet(set []Place, at time.Time, e eligibility) {
	before := v.InSync
	v.InSync = set
	v.Version++
	v.updateStaleReplicas(before, at)
	v.dropVolatile()

	// A pool that has arrived since the volume was served need not know the epoch that the removal has recorded.
	hasArrival := slices.ContainsFunc(before, func(p Place) bool { return v.EpochOf(p.Pool) != v.LastServed })
	if !e.isGranted || hasArrival || v.hasUnfinishedCopy() {
		v.endEligibility()
		return
	}

	v.changeStaleReplicas(func(b *StaleReplica) {
		if hasPool(before, b.Pool) {
			b.Eligible, b.MinSeq = true, e.minSeq
		}
	})
}

// hasUnfinishedCopy tells whether a resync has begun to write to a replica that has not joined yet.
func (v *Volume) hasUnfinishedCopy() bool {
	isCopyTarget := func(b StaleReplica) bool { return b.Copying && v.HasReplicaIn(b.Pool) }

	return slices.ContainsFunc(v.StaleReplicas, isCopyTarget)
}

// endEligibility ends the eligibility of all replicas.
func (v *Volume) endEligibility() {
	if v.HasEligibleReplica() {
		v.changeStaleReplicas(func(b *StaleReplica) { b.Eligible, b.MinSeq = false, 0 })
	}
}

// changeStaleReplicas applies a change to a copy of each entry of StaleReplicas.
func (v *Volume) changeStaleReplicas(change func(*StaleReplica)) {
	v.StaleReplicas = slices.Clone(v.StaleReplicas)
	for i := range v.StaleReplicas {
		change(&v.StaleReplicas[i])
	}
}

func hasPool(places []Place, pool ids.Pool) bool {
	return slices.ContainsFunc(places, func(p Place) bool { return p.Pool == pool })
}
