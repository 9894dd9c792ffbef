package nodes

import (
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// HarmsOfSteps returns the hosts that could not follow their volumes through the steps of a plan.
func HarmsOfSteps(f health.Facts, p requests.Plan) []api.Harm {
	f.HostPaths = withoutCanaries(f.HostPaths)

	obstacles := f.PathObstacles(p.Steps...)
	if !p.ChecksAddress {
		obstacles = append(obstacles, f.AddressObstacles(p.Steps...)...)
	}

	if !p.Maintained.IsZero() {
		verdict := health.Readiness(f, p.Maintained, health.Maintain)
		if len(verdict.ForAdmin().Refusals) == 0 { // Otherwise the handler refuses, whatever is accepted.
			obstacles = append(obstacles, verdict.Refusals...)
		}
	}

	return HarmsOf(obstacles)
}

// HarmsOf returns the harm cuts-host for each obstacle.
func HarmsOf(obstacles []health.Obstacle) (all []api.Harm) {
	for _, o := range obstacles {
		all = append(all, api.Harm{Kind: api.CutsHost, Hosts: o.Hosts, Volumes: o.Volumes,
			Text: o.Text + ". " + strings.TrimSuffix(humanize.Capital(o.Todo), ".")})
	}

	return all
}
