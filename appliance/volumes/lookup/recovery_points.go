package lookup

import (
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// IsPromoted reports whether a promotion has succeeded, and the site has not become a standby since.
func IsPromoted(st *catalog.State) bool {
	return st.Pairing.Outcome != nil && !st.Pairing.Outcome.Point.IsZero()
}

// RecoveryPoint returns the named recovery point. Without a name that is the one that was promoted, or the newest.
func RecoveryPoint(st *catalog.State, name string) (catalog.RecoveryPoint, error) {
	if name == "" && IsPromoted(st) {
		name = st.Pairing.Outcome.Point.String()
	}
	return st.Pairing.PointNamed(name)
}

// SnapshotAtPoint returns the snapshot of a volume in a recovery point. The volume has its name at that point, or its
// present name or id. The empty name of a point stands for the one that was promoted, or else the newest.
func SnapshotAtPoint(st *catalog.State, volume, point string) (catalog.Snapshot, error) {
	p, err := RecoveryPoint(st, point)
	if err != nil {
		return catalog.Snapshot{}, err
	}
	for _, w := range p.Volumes {
		if slices.Contains([]string{w.Name, catalog.StandbyName(w.Volume), w.Volume.String()}, volume) {
			if x, has := st.SnapshotByID(w.Volume, w.Snapshot); has {
				return x, nil
			}
		}
	}
	return catalog.Snapshot{}, api.Errorf(api.ErrNotFound, "pmsapp standby show lists the points",
		"recovery point %s has no volume %.130q", p.Name, volume)
}
