package backup

import (
	"slices"

	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// heirsOf maps each deleted volume in a listing to the volume that was restored from one of its backups, if there is
// one. A restored volume gets a new id if the cluster has used the old one, so the id does not show that relation.
// Of several such volumes, the one with the deleted volume's name is preferred. Only that one inherits from a volume in
// the trash.
func heirsOf(st *catalog.State, all []repository.Backup) map[ids.Volume]catalog.Volume {
	candidates := st.VolumesByName()
	for _, t := range st.Trash {
		candidates = append(candidates, t.Volume) // It may come back, and then needs its backups.
	}

	// Volumes that were restored before catalog.HeirsSince know only their backup.
	byBackup, byPredecessor := map[string][]catalog.Volume{}, map[ids.Volume][]catalog.Volume{}
	for _, v := range candidates {
		byBackup[RestoredFrom(v)] = append(byBackup[RestoredFrom(v)], v)
		for _, id := range v.Predecessors() {
			byPredecessor[id] = append(byPredecessor[id], v)
		}
	}

	heirs := map[ids.Volume]catalog.Volume{}
	for _, b := range all {
		if v, exists := st.Volumes[b.Volume]; exists && v.Hidden == nil {
			continue
		}

		_, isTrashed := st.Trash[b.Volume]
		for _, v := range slices.Concat(byPredecessor[b.Volume], byBackup[b.Snapshot.String()]) {
			_, hasHeir := heirs[b.Volume]
			isNamesake := st.Volumes[v.ID].Name == b.VolumeName
			if v.ID != b.Volume && (isNamesake || !hasHeir && !isTrashed) {
				heirs[b.Volume] = v
			}
		}
	}

	return heirs
}
