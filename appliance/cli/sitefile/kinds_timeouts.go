package sitefile

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/nodes/tune"
)

func clusterTimeouts() *kind {
	k := timeouts("timeouts", path{"timeouts"}, config.Tunable())

	// A profile overwrites the timeouts, so those of the file are set again.
	profile := key{field: "profile", parse: parseProfile, sentWith: k.create.fields, none: none, isKept: true}
	k.keys = append([]key{profile}, k.keys...)
	k.isPermanent, k.implied = true, timeoutsOfProfile

	return k
}

func timeoutsOfProfile(file values) values {
	all := values{}

	profile, isNamed := tune.ProfileNamed(file["profile"])
	for _, t := range config.Tunable() {
		if isNamed && profile.Sets(t) {
			all[t.Key] = config.FormatDuration(tune.Value(profile.Timeouts, t))
		}
	}

	return all
}

func hostTimeouts() *kind {
	perHost := slices.DeleteFunc(config.Tunable(), func(t config.Timeout) bool { return !tune.PerHost(t.Key) })

	k := timeouts("host-timeouts", path{"host_timeouts", anyName}, perHost)
	k.parseName = func(name string) (string, error) {
		if tune.IsInitiator(strings.ToLower(name)) {
			return strings.ToLower(name), nil
		}
		return name, config.CheckName(name)
	}
	k.check = func(file values, _ bool) error { return errorIf(len(file) == 0, "it names no timeout") }
	k.isMadeOfKeys = true
	k.remove = removal(func(ctx context.Context, c *api.Client, at path) (api.Tunables, error) {
		return c.SetTunables(ctx, api.SetTunables{Host: at[1], Reset: []string{"all"}})
	})
	k.needs = func(o object) []path {
		if tune.IsInitiator(o.path[1]) {
			return nil
		}
		return []path{{"hosts", o.path[1]}}
	}

	return k
}

// timeouts returns a kind whose keys are set by one call, because some timeouts must be longer than others.
func timeouts(name string, pattern path, all []config.Timeout) *kind {
	set := call{fields: []string{"profile"}, send: sendTimeouts}

	var keys []key
	for _, t := range all {
		keys = append(keys, key{field: t.Key, parse: timeoutParser(t), none: "default"})
		set.fields = append(set.fields, t.Key)
	}

	return &kind{name: name, pattern: pattern, keys: keys, create: set, changes: []call{set}}
}

func sendTimeouts(ctx context.Context, c *api.Client, at path, v values) ([]string, error) {
	request := api.SetTunables{Host: strings.Join(at[1:], ""), Profile: v["profile"], Set: values{}}

	for _, field := range slices.Sorted(maps.Keys(v)) {
		switch {
		case field == "profile":
		case v[field] == "":
			request.Reset = append(request.Reset, field)
		default:
			request.Set[field] = v[field]
		}
	}

	var first api.Tunables
	if request.Profile != "" && len(request.Reset) > 0 { // One call cannot reset what its profile sets.
		var err error
		if first, err = c.SetTunables(ctx, api.SetTunables{Profile: request.Profile, Set: request.Set}); err != nil {
			return nil, err
		}
		request = api.SetTunables{Reset: request.Reset}
	}

	answer, err := c.SetTunables(ctx, request)

	return append(adviceIn(first), adviceIn(answer)...), err
}
