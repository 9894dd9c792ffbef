package luns

import (
	"bytes"
	"maps"
	"slices"

	basesite "github.com/pmsapp/pmsapp/appliance/site"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// originOf tells whether a volume is a copy of one that may still be in use, and returns the NAA designators of the
// volumes that it replaces. A restore or a standby gives a volume a new id if the cluster has deleted the former one.
func originOf(st *catalog.State, v catalog.Volume) (isCopy bool, replaced [][]byte) {
	restoresDeleted := isRestoredInPlaceOfDeleted(st, v)
	if restoresDeleted {
		replaced = append(replaced, v.Predecessor.NAA())
	}

	for _, id := range slices.AppendSeq(slices.Clone(st.Deleted), maps.Keys(st.Trash)) {
		if id != v.Predecessor && basesite.IDFor(st, id) == v.ID {
			replaced = append(replaced, id.NAA())
		}
	}
	slices.SortFunc(replaced, bytes.Compare)

	hasOtherID := !v.Predecessor.IsZero() && v.Predecessor != v.ID

	return v.Source != nil || (hasOtherID && !restoresDeleted), replaced
}

// isRestoredInPlaceOfDeleted cannot compare the name of a purged volume, because the catalog has only its id.
func isRestoredInPlaceOfDeleted(st *catalog.State, v catalog.Volume) bool {
	if v.RestoredBackup != nil && st.Repositories[v.RestoredBackup.Repository].RestoreMode == catalog.RestoreTrial {
		return false
	}

	if trashed, isTrashed := st.Trash[v.Predecessor]; isTrashed {
		return trashed.Volume.Name == v.Name
	}

	if original, exists := st.Volumes[v.Predecessor]; exists {
		return original.Hidden != nil && original.Name == v.Name
	}

	return slices.Contains(st.Deleted, v.Predecessor)
}
