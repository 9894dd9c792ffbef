package catalog

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// ErrIncomplete is returned when a volume is to be forced to an inconsistent replica, whose blocks are from different
// points in time.
var ErrIncomplete = errors.New("the replica is an incomplete copy")

// ForceVolume forces a volume whose in-sync set is unreachable to continue with one replica, even if that replica lacks
// writes. The field From is the present lineage of the replica at Place. That replica becomes the whole in-sync set,
// and the volume begins a new lineage. The other replicas still have the former lineage, so their content is no longer
// trusted.
type ForceVolume struct {
	Epoch   uint64      `json:"Epoch"`
	Volume  ids.Volume  `json:"Volume"`
	Version uint64      `json:"Version"`
	Place   Place       `json:"Place"`
	From    ids.Lineage `json:"From"`
	Lineage ids.Lineage `json:"Lineage"`
	// Incomplete allows a replica that was never in sync, or to which a resync was begun. Without it, such a replica
	// is refused with ErrIncomplete.
	Incomplete bool `json:"Incomplete"`
	// Short says that the replica is smaller than the volume. It is extended with zeros before it is served.
	Short bool `json:"Short"`
	// Size and Others apply only to a Foreign volume, which is known only from a backup of the catalog. For such a
	// volume, Place may be in any pool. Size is the volume's new size in bytes, if the replica is larger than the
	// backup says. Others are further replicas that were found on the nodes but are not listed in the backup; they are
	// to be deleted (letOthersLeave).
	Size   int64   `json:"Size,omitempty"`
	Others []Place `json:"Others,omitempty"`
	// Listed is the pool in which the catalog has the replica, if that is not the pool of Place (RelocateReplica).
	Listed ids.Pool `json:"Listed,omitzero"`
	// NextIntentSeq is the lowest write-intent sequence number that the chosen replica lacks (Adoption.NextIntentSeq).
	// It is 0 until the upgrade to DivergedSince is finished.
	NextIntentSeq uint64 `json:"NextMark,omitempty"`
	// FormerLineage allows a replica that has not been resynced since an earlier force, whatever its lineage is.
	FormerLineage bool `json:"FormerLineage,omitempty"`
	// KeepContent gives up the rollback or restore of a Foreign volume, which the former cluster may have finished.
	KeepContent bool `json:"KeepContent,omitempty"`
	// Proof names the files of a share that the replica has as they once were. All others become uncertain. It is zero,
	// and no file becomes uncertain, until the upgrade to UncertainFilesSince is finished.
	Proof filetree.Proof `json:"Proof,omitzero"`
	// Tree replaces the file tree of a Foreign share, and Proof is then about that tree. It is the pool's newer copy.
	// It needs NewerTreesSince.
	Tree StagedTreeRef `json:"Tree,omitzero"`
}

// BeginCopy records that a resync is about to write to the replica in a pool. From then on the replica is inconsistent:
// its blocks are from different points in time. The command does not change the in-sync set, and is committed before
// the first byte is written.
type BeginCopy struct {
	Epoch  uint64     `json:"Epoch"`
	Volume ids.Volume `json:"Volume"`
	Pool   ids.Pool   `json:"Pool"`
	// Rejoins says that the replica is of a former lineage, and keeps its data (StaleReplica.Rejoins).
	Rejoins bool `json:"Rejoins,omitempty"`
}

func (b ForceVolume) apply(s *State, _ Command) (Result, error) {
	return s.forceVolume(b)
}

func (b BeginCopy) apply(s *State, _ Command) (Result, error) {
	return Result{}, s.beginCopy(b)
}

// StaleReplica is what the catalog knows of a replica outside of the in-sync set.
type StaleReplica struct {
	Pool   ids.Pool `json:"Pool"`
	Synced bool     `json:"Synced"` // the replica was in the set in this lineage
	Epoch  uint64   `json:"Epoch"`  // the volume's LastServed when the replica left the set
	// Time is when the replica left, by the clock of the leader that proposed it. It is only for people to read.
	Time    time.Time `json:"Time"`
	Copying bool      `json:"Copying"` // a resync to the replica has begun since
	// NextIntentSeq detects that the members have lost writes. It is the lowest write-intent sequence number that the
	// members did not have when the volume was served without this replica. If the replica's own record shows that all
	// members once had this number, their disks were reverted. It is 0 if unknown. It is also 0 from BeginCopy until
	// the next RecordServed, because a resync gives the replica higher numbers.
	NextIntentSeq uint64 `json:"NextMark,omitempty"`
	Ahead         bool   `json:"Ahead,omitempty"` // it has writes that the members lack, or has diverged, and was rescued
	// Rejoins says that the resync has begun with the replica's data from a former lineage.
	Rejoins bool `json:"Rejoins,omitempty"`
	// Eligible says that no host has read or written without the replica, so it may be readmitted (invariant 44). It
	// must then show MinSeq, a write-intent sequence number that it is known to have recorded.
	Eligible bool   `json:"Eligible,omitempty"`
	MinSeq   uint64 `json:"MinSeq,omitempty"`
	// ProgressMark is the volume's ProgressMark when the replica left the set.
	ProgressMark uint64 `json:"ProgressMark,omitempty"`
}

// Complete tells whether the replica is consistent: it holds the volume's content of one point in time, though an old
// one.
func (b StaleReplica) Complete() bool { return b.Synced && !b.Copying }

// StaleReplicaIn returns what the catalog knows of the replica in a pool, if that replica is outside of the in-sync
// set.
func (v *Volume) StaleReplicaIn(p ids.Pool) (StaleReplica, bool) {
	for _, b := range v.StaleReplicas {
		if b.Pool == p {
			return b, true
		}
	}
	return StaleReplica{}, false
}

// updateStaleReplicas updates StaleReplicas after the in-sync set or the places of the replicas have changed. The
// parameter before is the former in-sync set. Replicas that were in it, and are not members now, are recorded as having
// just left the set.
func (v *Volume) updateStaleReplicas(before []Place, at time.Time) {
	var out []StaleReplica
	for _, p := range v.Replicas {
		if slices.Contains(v.InSync, p) {
			continue
		}
		b, known := v.StaleReplicaIn(p.Pool)
		switch {
		case known:
		case slices.ContainsFunc(before, func(q Place) bool { return q.Pool == p.Pool }):
			b = StaleReplica{Pool: p.Pool, Synced: true, Epoch: v.LastServed, Time: at.UTC(),
				ProgressMark: v.ProgressMark}
		default:
			b = StaleReplica{Pool: p.Pool}
		}
		out = append(out, b)
	}
	for _, p := range v.Retired { // a retired one may turn out to be ahead; a diverged one is rescued only once
		if b, _ := v.StaleReplicaIn(p.Pool); b.NextIntentSeq != 0 || b.Ahead && v.Adopted.NextIntentSeq != 0 {
			out = append(out, b)
		}
	}
	v.StaleReplicas = out
}

func (s *State) beginCopy(b BeginCopy) error {
	if err := s.checkEpoch(b.Epoch); err != nil {
		return err
	}
	v, ok := s.Volumes[b.Volume]
	if !ok {
		return ErrNoVolume
	}
	i := slices.IndexFunc(v.StaleReplicas, func(x StaleReplica) bool { return x.Pool == b.Pool })
	if i < 0 {
		return fmt.Errorf("%s: outside of the in-sync set: %w", v.Name, ErrNoReplica)
	}
	v.StaleReplicas = slices.Clone(v.StaleReplicas)
	v.StaleReplicas[i].Copying, v.StaleReplicas[i].NextIntentSeq = true, 0
	v.StaleReplicas[i].Rejoins = v.StaleReplicas[i].Rejoins || b.Rejoins
	v.endEligibility()
	s.setVolume(v)
	return nil
}

func (s *State) forceVolume(b ForceVolume) (Result, error) {
	if v, ok := s.Volumes[b.Volume]; ok && v.Lineage == b.Lineage {
		return Result{Version: v.Version, InSync: v.InSync}, nil // the command was applied before
	}
	v, err := s.volumeForChange(b.Epoch, b.Volume, b.Version)
	if err == nil && !b.Listed.IsZero() {
		v, err = s.relocate(v, b.Listed, b.Place.Pool)
	}
	beyond := int64(0) // the size of the volume's file tree, for a foreign volume
	switch {
	case err != nil:
		return Result{}, err
	case v.Foreign:
		if err := s.adoptForeign(&v, b); err != nil {
			return Result{}, err
		}
		v.StaleReplicas, beyond = nil, v.Size // StaleReplicas describes the volume's former lineage
		if b.KeepContent {
			v = v.withoutOverwrite()
		}
		s.wantMore(&v)
		if b.NextIntentSeq != 0 {
			s.forgetOtherPools(&v)
		}
	case b.Size != 0 || b.Others != nil || b.Tree != (StagedTreeRef{}):
		return Result{}, invalid("%s: only a volume of a backup can get a size, other replicas or a file tree", v.Name)
	case !slices.Contains(v.Replicas, b.Place):
		return Result{}, ErrNoReplica
	case b.Lineage.IsZero() || (!v.Owns(b.Place.Pool, b.From) && !b.FormerLineage):
		return Result{}, invalid("%s: a replica of lineage %s, and the volume's is %s", v.Name, b.From, v.Lineage)
	}
	if x, behind := v.StaleReplicaIn(b.Place.Pool); behind && !x.Complete() && !b.Incomplete {
		return Result{}, fmt.Errorf("%s: %w", v.Name, ErrIncomplete)
	}
	if v.MayBeHalfRestored(s.Snapshots[v.ID], b.Place.Pool) && !b.Incomplete {
		return Result{}, fmt.Errorf("%s lacks the target of its rollback: %w", v.Name, ErrIncomplete)
	}
	v.Adopted, v.Lineage = v.adoption(b), b.Lineage
	v.InSync, v.LastServed, v.ProgressMark = []Place{b.Place}, 0, 0
	v.Leaving = slices.DeleteFunc(slices.Clone(v.Leaving),
		func(l LeavingReplica) bool { return l.Node == b.Place.Node })
	v.Version++
	v.StaleReplicas = nil // no other replica was ever in sync in this lineage
	v.updateStaleReplicas(nil, time.Time{})
	v.restartRestore() // the replica may lack what was written
	v.endFileRestore("the share was forced")
	v.Cursors = Cursors{}
	s.voidCopy(&v)
	if v.Rollback != nil && !v.Rollback.canFinishIn(s.Snapshots[v.ID], b.Place.Pool) {
		v.Rollback = nil
	}
	s.endOutcomes(v.ID) // they describe writes that may be lost
	if err := s.forceTree(&v, b, beyond); err != nil {
		return Result{}, err
	}
	if v.Memory || v.Volatile != nil {
		v.Volatile, v.Losses = nil, v.Losses+1
	}
	s.setVolume(v)
	s.fenceHosts(v.ID)
	return Result{Version: v.Version, InSync: v.InSync}, nil
}

// forceTree gives a share the file tree with which it goes on after a force. If the parameter size is larger than the
// tree's size, the tree grows to it.
func (s *State) forceTree(v *Volume, b ForceVolume, size int64) (err error) {
	t := s.Trees[v.ID]
	if b.Tree != (StagedTreeRef{}) {
		if t == nil || v.Rollback != nil {
			return invalid("%s is no share, or needs the file tree of its rollback", v.Name)
		}

		t, err = s.takeStagedTree(v, b.Tree)
	}
	if t == nil {
		return err
	}

	if !b.Proof.Fits(t) {
		return fault.Because(ErrInUse, "the files of %s have changed since they were compared", v.Name)
	}
	if v.Rollback == nil && s.MayWrite(UncertainFilesSince) == nil { // a rollback writes what its tree needs
		t = t.WithUncertainFiles(b.Proof)
	}

	t = t.WithUntrustedFreeSpace(size) // the replica may also lack the zeros that were written to free space
	if s.MayWrite(ShareSnapshotsSince) == nil {
		v.Forced, t = s.Index, t.WithNewRootCtime(s.newestTreeImageTime(v.ID))
	}
	s.setTree(v.ID, t)

	return nil
}
