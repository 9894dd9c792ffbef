package health

import (
	"slices"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
)

// markMuted marks the warnings that admins have put aside. They stay in the list, so that no refusal, hold, metric or
// notification changes.
func (f Facts) markMuted(all []warning.Warning) {
	for i, w := range all {
		all[i].HasStoppedIO = f.urgencyOf(w) == urgencyStopped
		if len(f.State.Mutes) == 0 || all[i].HasStoppedIO || !w.Kind.MayBeMuted() {
			continue
		}

		if mute := f.State.Mutes[w.MuteKey()]; mute.Holds(w.Severity, f.Now) {
			all[i].MutedUntil = mute.Until
		}
	}
}

// isMuted tells whether the causes of a problem are muted, and all other warnings that belong to it.
func (g *problemGroup) isMuted(isPresent map[warning.ID]bool) bool {
	isLoud := func(w warning.Warning) bool { return w.MutedUntil.IsZero() }

	return !slices.ContainsFunc(g.causes, isLoud) &&
		!slices.ContainsFunc(g.members, func(w warning.Warning) bool { return isPresent[w.ID] && isLoud(w) })
}
