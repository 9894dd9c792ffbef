package tune

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/nodes/timeouts/hosttimers"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// Tuned returns the timers that admins have tuned for a host or an initiator, or for all hosts if name is empty. file
// is what the configuration file says. DESIGN.md says which values count.
func Tuned(file config.Timeouts, st *catalog.State, name string) hosttimers.Timers {
	var tuned config.Timeouts
	for _, t := range config.Tunable() {
		if v := Value(file, t); v != Value(config.Default().Timeouts, t) {
			*t.In(&tuned) = v
		}
	}

	scopes := []string{""}
	if host := st.HostOf(name); host != "" {
		scopes = append(scopes, host)
	}
	if name != "" {
		scopes = append(scopes, name)
	}

	for _, scope := range scopes {
		applyOverrides(&tuned, st.Tunables.Of(scope))
		for _, t := range setByProfile(st.Tunables, scope) {
			*t.In(&tuned) = 0
		}
	}

	h := tuned.Hosts

	return hosttimers.Timers{Login: h.Login, NoopInterval: h.NoopInterval, NoopTimeout: h.NoopTimeout,
		Recovery: h.Recovery}
}

// setByProfile returns the timeouts that still have the value which a profile has given them: for one host or
// initiator, or for all hosts if scope is empty.
func setByProfile(all catalog.Tunables, scope string) (best []config.Timeout) {
	set := all.Of(scope)
	hasLogout := slices.ContainsFunc(set, func(x catalog.Tunable) bool { return x.Key == "hosts.logout_timeout" })

	for _, p := range Profiles() {
		if scope == "" && p.Name != all.Profile {
			continue
		}

		var matching []config.Timeout
		for _, x := range oldestSetBy(p, set) {
			if t := Find(x.Key); x.Value == Value(p.Timeouts, t) {
				matching = append(matching, t)
			}
		}

		if len(matching) > len(best) && (hasLogout || len(matching) >= 4) {
			best = matching
		}
	}

	return best
}

// oldestSetBy returns those timeouts that a profile would set, and that the oldest of their changes has set.
func oldestSetBy(p Profile, set []catalog.Tunable) (oldest []catalog.Tunable) {
	var at time.Time
	for _, x := range set {
		if t, known := Named(x.Key); !known || !p.Sets(t) {
			continue
		}

		if oldest == nil || x.Time.Before(at) {
			at, oldest = x.Time, nil
		}
		if x.Time.Equal(at) {
			oldest = append(oldest, x)
		}
	}

	return oldest
}

// TunedForScript returns the tuned timers for a script that admits some initiators, or any if there are none. asked is
// the host or initiator for which it was requested, or "". If the initiators do not agree, the script gets the timers
// of asked, and others names the hosts that need another script.
func TunedForScript(file config.Timeouts, st *catalog.State, asked string, initiators []string) (
	tuned hosttimers.Timers, others []string) {
	if len(initiators) == 0 {
		initiators = append(Hosts(st.Tunables), "")
	}

	differingFrom := func(t hosttimers.Timers) []string {
		return slices.DeleteFunc(slices.Clone(initiators), func(name string) bool { return Tuned(file, st, name) == t })
	}

	if tuned = Tuned(file, st, initiators[0]); len(differingFrom(tuned)) == 0 {
		return tuned, nil
	}

	tuned = Tuned(file, st, asked)
	for _, name := range differingFrom(tuned) {
		if host := st.HostOf(name); host != "" && len(st.Tunables.Of(name)) == 0 {
			name = host
		}
		others = append(others, name)
	}

	slices.Sort(others)

	return tuned, slices.Compact(others)
}

// ReplacedBy returns the values that an admin has tuned for a host, or for all hosts if scope is empty, and that a
// profile would replace. They have the form NAME=VALUE.
func ReplacedBy(p Profile, all catalog.Tunables, scope string) (replaced []string) {
	ofProfile := setByProfile(all, scope)

	for _, x := range all.Of(scope) {
		t, known := Named(x.Key)
		isTuned := known && !slices.ContainsFunc(ofProfile, func(o config.Timeout) bool { return o.Key == t.Key })

		if isTuned && p.Sets(t) && x.Value != Value(p.Timeouts, t) {
			replaced = append(replaced, x.Key+"="+config.FormatDuration(x.Value))
		}
	}

	return replaced
}
