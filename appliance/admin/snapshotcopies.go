package admin

import (
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// missingSnapshots names the volumes of which a replica that is in sync lacks snapshots.
func missingSnapshots(s api.Status) (volumes []string) {
	for _, v := range s.Volumes {
		if slices.ContainsFunc(v.Replicas, func(r api.Replica) bool { return r.Missed > 0 }) {
			volumes = append(volumes, v.Name)
		}
	}
	return volumes
}
