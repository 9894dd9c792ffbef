package admin

import (
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// StatusHooks has the functions by which extensions add their parts to the status. They are called concurrently, and
// must not wait for anything.
type StatusHooks struct {
	// LeaderFacts add facts that only the leader knows, for the rules of package health.
	LeaderFacts []func(*health.Facts)
	// Warnings return what is wrong at a date of the cluster's time.
	Warnings []func(*catalog.State, time.Time) []warning.Warning
	// Cluster fill in fields of the cluster's status, and Volume those of a volume.
	Cluster []func(*catalog.State, *api.Status)
	Volume  []func(*catalog.State, catalog.Volume, *api.Volume)
}

func (h StatusHooks) warnings(st *catalog.State, now time.Time) (all []warning.Warning) {
	for _, warn := range h.Warnings {
		all = append(all, warn(st, now)...)
	}

	return all
}
