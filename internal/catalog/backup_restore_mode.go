package catalog

import (
	"cmp"
	"crypto/sha256"
	"slices"

	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file keeps two running clusters from offering the same disk (docs/adr/trial-restores.md).

// ErrWithheld is returned for an attempt to give hosts a volume that another cluster may still offer.
var ErrWithheld = fault.New(fault.Conflict, "the volume has the id of another cluster's volume",
	"a host would take both volumes for one disk")

// RestoreMode says what becomes of the ids of volumes that are restored from the backups of another cluster.
type RestoreMode string

// Until an admin has chosen a mode, such volumes keep their ids, and no host gets them.
const (
	RestoreTrial RestoreMode = "trial" // they get new ids
	RestoreReal  RestoreMode = "real"  // they keep their ids: an admin has confirmed that the former cluster is off
)

// WithheldAccess is the access that a restored volume gets when an admin confirms that the former cluster is off.
type WithheldAccess struct {
	// Repository is the Unique of the volume's repository, which stays the same if that is removed and added again.
	Repository string       `json:"Repository"`
	Export     *Export      `json:"Export,omitempty"`
	Maps       []Mapping    `json:"Maps,omitempty"`
	Share      *ShareExport `json:"Share,omitempty"`
}

// SetRestoreMode stores the mode of a repository, also for the entries that show it as it was in the past.
// RestoreReal gives the volumes their withheld access. A volume that is not served keeps waiting, until the command
// is repeated.
type SetRestoreMode struct {
	Repository ids.ID      `json:"Repository"`
	Mode       RestoreMode `json:"Mode"`
}

func (b SetRestoreMode) apply(s *State, _ Command) (Result, error) {
	chosen, ok := s.Repositories[b.Repository]
	if !ok {
		return Result{}, ErrNoRepository
	}

	if b.Mode != RestoreTrial && b.Mode != RestoreReal {
		return Result{}, invalidIn("restore_mode", "the mode of restores is %s or %s, not %.20q", RestoreTrial,
			RestoreReal, string(b.Mode))
	}

	for _, r := range s.RepositoriesByName() {
		if r.Unique == chosen.Unique {
			r.RestoreMode = b.Mode
			s.setRepository(r)
		}
	}

	if b.Mode == RestoreTrial {
		return Result{}, nil
	}

	for _, v := range s.WithheldVolumes(chosen) {
		if s.mayExport(s.Epoch, v.ID) != nil {
			continue
		}

		access := *v.Withheld
		v.Withheld = nil
		s.setVolume(v)
		s.giveRestoredAccess(v.ID, access)
	}

	return Result{}, nil
}

// restoreModeOf returns the mode that an admin has chosen for the repository with this Unique.
func (s *State) restoreModeOf(unique string) RestoreMode {
	for _, r := range s.RepositoriesByName() {
		if r.Unique == unique {
			return r.RestoreMode
		}
	}

	return ""
}

// DerivedID returns the id that a cluster gives a restored volume which cannot keep its own, as in a trial. No other
// cluster derives the same id.
func DerivedID(cluster ids.Cluster, from ids.Volume) ids.Volume {
	sum := sha256.Sum256(slices.Concat([]byte("restored volume "), cluster[:], from[:]))
	if from.HasExtendedNAA() {
		return ids.Volume(sum[:]).WithExtendedNAA()
	}

	return ids.Volume(sum[:])
}

// IsTrialOf tells whether this cluster is a trial of another that writes to a repository. The mode alone does not tell:
// a restore from the cluster's own backups may store it, and removing the repository forgets it.
func (s *State) IsTrialOf(r Repository) bool {
	switch {
	case r.RestoreMode == RestoreTrial && r.ReadOnly:
		return true
	case r.RestoreMode == RestoreReal, r.RestoreMode == "" && !r.ReadOnly:
		return false
	}

	for _, v := range s.Volumes {
		if v.Predecessor.IsZero() || !s.IsFreeID(v.Predecessor) || v.ID != DerivedID(s.Cluster, v.Predecessor) {
			continue
		}

		var source Repository
		if v.RestoredBackup != nil {
			source = s.Repositories[v.RestoredBackup.Repository]
		}

		if source.ID.IsZero() || source.Unique == r.Unique {
			return true
		}
	}

	return false
}

// WithheldVolumes returns the volumes from a repository that wait for the confirmation, sorted by name.
func (s *State) WithheldVolumes(r Repository) []Volume {
	return without(s.VolumesByName(), func(v Volume) bool {
		return v.Withheld == nil || v.Withheld.Repository != r.Unique
	})
}

// IsWithheld tells whether no host may have a volume before an admin confirms that the former cluster is off. For a
// volume that is being restored, it tells whether that will be so at the end.
func (s *State) IsWithheld(v Volume) bool {
	if g := v.Restoring; g != nil {
		return g.HasForeignID && s.Repositories[g.Repository].RestoreMode != RestoreReal
	}

	return v.Withheld != nil
}

// mayOffer returns an error unless hosts may get the volume itself. Its snapshots and clones have ids of their own.
func (s *State) mayOffer(epoch uint64, id ids.Volume) error {
	err := s.mayExport(epoch, id)
	v := s.Volumes[id]
	if err != nil || v.Withheld == nil {
		return err
	}

	advice := "add its repository again, and confirm that with pmsapp repository set"
	for _, r := range s.RepositoriesByName() {
		if r.Unique == v.Withheld.Repository {
			advice = "run pmsapp repository set " + humanize.Word(r.Name) + " --former-cluster-off"
		}
	}

	return fault.Because(ErrWithheld, "%s has the id of a volume of the former cluster. If that is off for good, %s",
		v.Name, advice)
}

// giveRestoredAccess exports or maps a restored volume. What is not possible any more is left out, and the result is
// then false.
func (s *State) giveRestoredAccess(id ids.Volume, access WithheldAccess) (isComplete bool) {
	var errs []error

	if access.Export != nil {
		e := *access.Export
		e.Volume = id
		errs = append(errs, s.setExport(SetExport{Epoch: s.Epoch, Export: e}))
	}

	for _, m := range access.Maps {
		errs = append(errs, s.mapLUN(MapLUN{Epoch: s.Epoch, Volume: id, Map: s.restoredMap(id, m)}))
	}

	if access.Share != nil {
		export := ShareExport{Volume: id, Rules: access.Share.Rules}
		errs = append(errs, s.exportShare(ExportShare{Epoch: s.Epoch, Export: export}))
	}

	return cmp.Or(errs...) == nil
}
