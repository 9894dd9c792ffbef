package controller

import (
	"cmp"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// After a forced quorum, an admin need not choose among replicas that all answer and agree. See "Replicas that agree"
// in DESIGN.md.

// ForceObjection says why an admin has to choose the replica of a volume. Its values are part of the REST API.
type ForceObjection string

// These are the objections. The zero value means that there is none.
const (
	NoForcedQuorum   ForceObjection = "no-forced-quorum" // the volume waits for another reason
	WorkUnfinished   ForceObjection = "unfinished"       // a rollback, restore or import was under way
	ReplicaSilent    ForceObjection = "no-answer"        // a replica is out of reach, missing or corrupt
	ReplicasDisagree ForceObjection = "disagree"         // a record lacks a replica, or has one that is not in sync
	ReplicaEmpty     ForceObjection = "empty"            // the only replica may be a copy whose resync has not begun
	CatalogDisagrees ForceObjection = "changed"          // the replicas are not as the catalog has them
	FileTreeOutdated ForceObjection = "old-file-tree"    // the former cluster has gone on without this catalog
)

// AgreedReplica returns a replica that certainly has every acknowledged write of a volume, or else an objection. The
// parameter all is the result of ForceCandidates.
func AgreedReplica(v *catalog.Volume, all []ForceCandidate, isQuorumForced bool) (ForceCandidate, ForceObjection) {
	objection := objectionTo(v, all, isQuorumForced)
	if objection != "" {
		return ForceCandidate{}, objection
	}

	return slices.MaxFunc(all, func(a, b ForceCandidate) int { return cmp.Compare(a.Seq, b.Seq) }), ""
}

func objectionTo(v *catalog.Volume, all []ForceCandidate, isQuorumForced bool) ForceObjection {
	isSilent := func(k ForceCandidate) bool { return k.Why != "" || k.Silent }

	disagrees := func(k ForceCandidate) bool {
		return !k.Complete() || len(k.InSyncWith) != len(all)-1 || len(k.Missing) > 0 || len(k.Absent) > 0
	}

	hasChanged := func(k ForceCandidate) bool {
		return !k.InSync || k.OtherLineage || k.Reverted || k.Size != v.Size || k.Epoch < v.EpochOf(k.Place.Pool)
	}

	knowsLaterEpoch := func(k ForceCandidate) bool { return k.Epoch > v.EpochOf(k.Place.Pool) }

	switch {
	case !v.Foreign || !isQuorumForced:
		return NoForcedQuorum
	case v.IsBeingOverwritten():
		return WorkUnfinished
	case len(all) == 0 || slices.ContainsFunc(all, isSilent):
		return ReplicaSilent
	case slices.ContainsFunc(all, disagrees):
		return ReplicasDisagree
	case len(all) == 1 && all[0].Seq == 0:
		return ReplicaEmpty
	case slices.ContainsFunc(all, hasChanged):
		return CatalogDisagrees
	case v.Share && slices.ContainsFunc(all, knowsLaterEpoch):
		return FileTreeOutdated
	}

	return ""
}

func (c *Core) replicasAgree(tv *catalog.Volume) bool {
	return tv.Foreign && objectionTo(tv, c.restoredCandidates(tv), c.isQuorumForced()) == ""
}
