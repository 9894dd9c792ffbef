package nodes

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/nodes/tune"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/input"
)

// This file checks a change of the timeouts, and turns it into a catalog command.

// changeTunables builds the catalog command for an admin's request, or returns an error that says why the request is
// refused. files has the timeouts in the configuration files of all nodes, and self is the node that leads.
func changeTunables(st *catalog.State, files map[string]config.Timeouts, self string, s api.SetTunables) (
	out catalog.SetTunables, err error) {
	have := st.Tunables
	out.Seen = &have.Version
	host, err := tunedHost(st, s.Host)
	if err != nil {
		return out, err
	}
	if s.IfVersion != nil && *s.IfVersion != have.Version {
		return out, api.Errorf(api.ErrConflict, "pmsapp tune show, and decide again",
			"the timeouts have changed since version %d: %s", *s.IfVersion, lastChange(have))
	}
	now := func(t config.Timeout) time.Duration { return effectiveTimeout(have, files[self], host, t) }
	for _, key := range slices.Sorted(maps.Keys(s.IfWas)) {
		t, v, err := parseTunable(key, s.IfWas[key], host)
		if err != nil {
			return out, err
		}
		if is := now(t); is != v {
			x := setBy(api.Tunable{}, have.Of(host), t.Key)
			why := "nobody has set it, so it is the file's"
			if x.By != "" {
				why = fmt.Sprintf("%s has set it at %s", x.By, x.Since.Format(time.DateTime))
			}
			return out, api.Errorf(api.ErrConflict, "pmsapp tune show, and decide again", "%s is %s, not %s: %s", t.Key,
				config.FormatDuration(is), config.FormatDuration(v), why)
		}
	}
	to := map[string]time.Duration{}
	if s.Profile != "" {
		p, ok := tune.ProfileNamed(s.Profile)
		if !ok {
			return out, unknownProfile(s.Profile)
		}
		for _, t := range config.Tunable() {
			if p.Sets(t) && (host == "" || tune.PerHost(t.Key)) {
				to[t.Key] = tune.Value(p.Timeouts, t)
			}
		}
		if host == "" {
			out.Profile = p.Name
		}
	}
	for _, key := range slices.Sorted(maps.Keys(s.Set)) {
		t, v, err := parseTunable(key, s.Set[key], host)
		if err != nil {
			return out, err
		}
		to[t.Key] = v
	}
	var summary []string
	for _, key := range slices.Sorted(maps.Keys(to)) {
		out.Set = append(out.Set, catalog.Tunable{Host: host, Key: key, Value: to[key]})
		was := config.FormatDuration(now(tune.Find(key)))
		summary = append(summary, fmt.Sprintf("%s %s (was %s)", key, config.FormatDuration(to[key]), was))
	}
	for _, key := range s.Reset {
		if key == "all" {
			out.Reset = append(out.Reset, have.Of(host)...)
			continue
		}
		t, ok := tune.Named(key)
		if !ok {
			return out, unknownTunable(key)
		}
		if _, both := to[t.Key]; both {
			return out, api.Errorf(api.ErrInvalid, "", "%s is to be set and to be reset", t.Key)
		}
		out.Reset = append(out.Reset, catalog.Tunable{Host: host, Key: t.Key})
	}
	if len(out.Set)+len(s.Reset) == 0 {
		return out, api.Errorf(api.ErrInvalid, "name one, as in hosts.noop_interval=10s", "no timeout to set")
	}
	next := have.With(out)
	for _, r := range out.Reset {
		if t, ok := tune.Named(r.Key); ok {
			summary = append(summary, fmt.Sprintf("%s reset to %s (was %s)", t.Key,
				config.FormatDuration(effectiveTimeout(next, files[self], host, t)), config.FormatDuration(now(t))))
		}
	}
	if host != "" {
		summary = append(summary, "all towards "+host)
	}
	out.EventText = strings.Join(summary, ", ")
	return out, checkContradictions(have, next, files, len(out.Set) == 0)
}

// effectiveTimeout returns the timeout that is in effect for a host, or for all hosts if host is empty. file is what
// the node's configuration file says.
func effectiveTimeout(set catalog.Tunables, file config.Timeouts, host string, t config.Timeout) time.Duration {
	for _, x := range set.Of(host) {
		if x.Key == t.Key {
			return x.Value
		}
	}
	return tune.Value(tune.Of(file, set), t)
}

// checkContradictions refuses a change if two timeouts would then contradict each other on some node, and did not
// before. A change that only resets timeouts is always possible: the values in the files were in effect before any
// timeout was set.
func checkContradictions(have, next catalog.Tunables, files map[string]config.Timeouts, resets bool) error {
	for _, name := range slices.Sorted(maps.Keys(files)) {
		before := tune.Contradictions(tune.Of(files[name], have))
		if resets {
			before = append(before, tune.Contradictions(files[name])...)
		}
		for _, c := range tune.Contradictions(tune.Of(files[name], next)) {
			if !slices.Contains(before, c) {
				return api.Errorf(api.ErrInvalid.In("set"), "set both at once", "on node %s %s", name, c)
			}
		}
	}
	return nil
}

// parseTunable reads the name and the value of a timeout.
func parseTunable(key, text, host string) (t config.Timeout, v time.Duration, err error) {
	t, ok := tune.Named(key)
	if !ok {
		return t, 0, unknownTunable(key)
	}
	if host != "" && !tune.PerHost(t.Key) {
		return t, 0, api.Errorf(api.ErrInvalid.In("host"), "leave --host out", "%s holds for all hosts alike", t.Key)
	}
	if v, err = input.Duration(text); err != nil {
		return t, 0, api.Errorf(api.ErrInvalid.In("set"), "it may be "+t.Range(), "%s: %v", t.Key, err)
	}
	if !t.Allows(v) {
		return t, 0, api.Errorf(api.ErrInvalid.In("set"), "", "%s: %s is not %s", t.Key, config.FormatDuration(v),
			t.Range())
	}
	return t, v, nil
}

func unknownTunable(key string) error {
	var all []string
	for _, t := range config.Tunable() {
		all = append(all, t.Key)
	}
	hint := "there are " + strings.Join(all, ", ")
	if strings.HasPrefix(key, "cluster.") {
		hint = "it must be the same in all nodes' files, and needs a restart"
	}
	return api.Errorf(api.ErrInvalid, hint, "%.80q is no timeout that can be set here", key)
}

func unknownProfile(name string) error {
	var all []string
	for _, p := range tune.Profiles() {
		all = append(all, p.Name)
	}
	return api.Errorf(api.ErrNotFound.In("profile"), "there are "+strings.Join(all, ", "), "there is no profile %.80q",
		name)
}

// tunedHost finds the host for which timeouts are to be set. An initiator may be named instead of a host.
func tunedHost(st *catalog.State, name string) (string, error) {
	if name == "" {
		return "", nil
	}
	for h := range st.Hosts {
		if catalog.SameName(h, name) {
			return h, nil
		}
	}
	parsed, _ := input.Initiator(name) // Timeouts may also be set for a name that no export would accept.
	if iqn := cmp.Or(parsed, strings.ToLower(name)); tune.IsInitiator(iqn) && len(iqn) <= 223 {
		return iqn, nil
	}
	return "", api.Errorf(api.ErrNotFound,
		"pmsapp host list shows them; an initiator's name begins with iqn., eui. or naa.",
		"there is no host %.80q", name)
}

// lastChange says who changed timeouts last, and which timeouts.
func lastChange(t catalog.Tunables) string {
	if len(t.Set) == 0 {
		return "all were reset"
	}
	last := slices.MaxFunc(t.Set, func(a, b catalog.Tunable) int { return a.Time.Compare(b.Time) })
	var all []string
	for _, x := range t.Set {
		if x.Time.Equal(last.Time) {
			all = append(all, strings.TrimSpace(x.Host+" "+x.Key+" "+config.FormatDuration(x.Value)))
		}
	}
	return fmt.Sprintf("%s has set %s at %s", last.By, strings.Join(all, ", "), last.Time.Format(time.DateTime))
}
