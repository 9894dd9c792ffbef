// Package configwarning finds settings that the cluster has accepted, but that cannot work. Its functions only read the
// catalog's state, and have no side effects.
//
// A setting that can never work is refused. The settings that this package reports are different: they may start to
// work after another change, or scripts may rely on being able to make them. So they are accepted with a warning. The
// REST server compares the configuration warnings before and after each change, and adds the new ones to its response.
// This also catches a setting that a change elsewhere has made useless.
//
// TestEverySetting lists each part of the catalog, and which warnings its settings can cause.
package configwarning

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

// All returns the warnings about all settings, in no particular order.
func All(st *catalog.State) []api.ConfigWarning {
	out := slices.Concat(quotaWarnings(st), scheduleWarnings(st), addressWarnings(st), hostWarnings(st))
	for id := range st.Shares {
		out = append(out, OfShare(st, st.Volumes[id])...)
		out = append(out, squashWarnings(st.Volumes[id].Name, st.Shares[id].Rules)...)
	}
	return out
}

func newWarning(kind, name, format string, a ...any) api.ConfigWarning {
	return api.ConfigWarning{Kind: kind, Name: name, Text: fmt.Sprintf(format, a...)}
}

// quotaWarnings finds API tokens whose quota is lower than the total size of their volumes.
func quotaWarnings(st *catalog.State) (out []api.ConfigWarning) {
	for _, a := range st.APITokens {
		if a.Quota == 0 {
			continue
		}
		if used := st.SizeUnder(a.Prefix); used > a.Quota {
			out = append(out, newWarning(api.QuotaBelowUse, a.Name,
				"the quota of token %s is %s, but its volumes have %s "+
					"already, so none can be created or made larger: pmsapp token set %s --quota SIZE raises it",
				a.Name,
				humanize.Bytes(a.Quota), humanize.Bytes(used), a.Name))
		}
	}
	return out
}

// scheduleWarnings finds schedules that match no volume. It skips paused schedules, and those with the pattern *, which
// is also meant for volumes that are created later.
func scheduleWarnings(st *catalog.State) (out []api.ConfigWarning) {
	for _, x := range st.Schedules {
		if !x.Paused && !slices.Contains(x.Volumes, "*") && !matchesAny(st, x.Volumes) {
			out = append(out, newWarning(api.ScheduleWithoutVolumes, x.Name,
				"schedule %s makes no snapshots, because no "+
					"volume is named %s: pmsapp schedule set %s changes that", x.Name,
				strings.Join(x.Volumes, " or "), humanize.Arguments("--volumes PATTERN", x.Name)))
		}
	}
	return out
}

// matchesAny counts a standby volume with the name that it gets when this site takes over.
func matchesAny(st *catalog.State, patterns []string) bool {
	for _, v := range st.Volumes {
		name := v.Name
		if v.Standby != nil {
			name = v.Standby.Name
		}

		if v.Hidden == nil && schedule.Matches(patterns, name) {
			return true
		}
	}
	return false
}
