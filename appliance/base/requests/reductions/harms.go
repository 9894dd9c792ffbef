package reductions

import (
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// Harms returns the reductions that a call has to accept, which are all but the routine ones.
func Harms(all []Reduction) (harms []api.Harm) {
	all = slices.DeleteFunc(slices.Clone(all), func(r Reduction) bool { return r.IsRoutine })

	for _, e := range Events("", all) {
		harms = append(harms, api.Harm{Kind: api.ReducesProtection,
			Text: `protection would be reduced, with the warning "` + e.Args.Why + `"`})
	}

	return harms
}
