package backup

import (
	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// heirsOf maps each deleted volume in a listing to the volume that was restored from one of its backups, if there is
// one. A restored volume gets a new id if the cluster has used the old one, so the id does not show that relation.
// Of several such volumes, the one with the deleted volume's name is preferred.
func heirsOf(st *catalog.State, all []repository.Backup) map[ids.Volume]catalog.Volume {
	candidates := st.VolumesByName()
	for _, t := range st.Trash {
		candidates = append(candidates, t.Volume) // It may come back, and then needs its backups.
	}

	restored := map[string][]catalog.Volume{}
	for _, v := range candidates {
		restored[RestoredFrom(v)] = append(restored[RestoredFrom(v)], v)
	}

	heirs := map[ids.Volume]catalog.Volume{}
	for _, b := range all {
		if v, exists := st.Volumes[b.Volume]; exists && v.Hidden == nil {
			continue
		}

		for _, v := range restored[b.Snapshot.String()] {
			if _, hasHeir := heirs[b.Volume]; !hasHeir || st.Volumes[v.ID].Name == b.VolumeName {
				heirs[b.Volume] = v
			}
		}
	}

	return heirs
}
