package tune

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/nodes/timeouts/hosttimers"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/whatif"
)

func profileFor(host, name string) catalog.SetTunables {
	var change catalog.SetTunables
	if host == "" {
		change.Profile = name
	}

	p, _ := ProfileNamed(name)
	for _, t := range config.Tunable() {
		if p.Sets(t) && (host == "" || PerHost(t.Key)) {
			change.Set = append(change.Set, set(host, t.Key, Value(p.Timeouts, t)))
		}
	}

	return change
}

func setting(all ...catalog.Tunable) catalog.SetTunables { return catalog.SetTunables{Set: all} }

// after returns a catalog with the host h, after changes that are a minute apart.
func after(changes ...catalog.SetTunables) *catalog.State {
	st := catalog.Empty()
	st.Hosts = map[string]catalog.Host{"h": {Name: "h", IQNs: []string{"iqn.a", "iqn.b"}}}

	for i, c := range changes {
		c.Set = slices.Clone(c.Set)
		for j := range c.Set {
			c.Set[j].Time = time.Unix(int64(60*i), 0)
		}
		st.Tunables = st.Tunables.With(c)
	}

	return st
}

func TestProfilesAreNotTuned(t *testing.T) {
	for _, p := range Profiles() {
		for _, scope := range []string{"", "h", "iqn.a"} {
			st := after(setting(set("", "hosts.noop_interval", 33*s)), profileFor(scope, p.Name))
			if got := Tuned(config.Default().Timeouts, st, "iqn.a"); got != (hosttimers.Timers{}) {
				t.Errorf("%s for %q: got %+v, want nothing tuned", p.Name, scope, got)
			}
		}
	}
}

func TestTunedIsWhatAnAdminHasChosen(t *testing.T) {
	const login, logout = "hosts.login_timeout", "hosts.logout_timeout"
	const interval, timeout = "hosts.noop_interval", "hosts.noop_timeout"
	type changes = []catalog.SetTunables

	for name, c := range map[string]struct {
		changes changes
		want    hosttimers.Timers
	}{
		"the nearest value": {changes{setting(set("", login, 7*s), set("", interval, 7*s), set("", timeout, 7*s),
			set("h", interval, 8*s), set("h", timeout, 8*s), set("iqn.a", timeout, 9*s))},
			hosttimers.Timers{Login: 7 * s, NoopInterval: 8 * s, NoopTimeout: 9 * s}},
		"zero": {changes{setting(set("", interval, 7*s), set("h", interval, 0))}, hosttimers.Timers{}},
		"a profile's value, set after it": {changes{profileFor("", "proxmox"), setting(set("", interval, 5*s))},
			hosttimers.Timers{NoopInterval: 5 * s}},
		"a profile's values, without it": {changes{setting(set("h", interval, 5*s), set("h", timeout, 5*s))},
			hosttimers.Timers{NoopInterval: 5 * s, NoopTimeout: 5 * s}},
		"a profile's value, after a reset": {changes{profileFor("", "proxmox"), {Reset: profileFor("", "proxmox").Set},
			setting(set("", interval, 5*s))}, hosttimers.Timers{NoopInterval: 5 * s}},
		"what is left of a profile": {changes{profileFor("h", "proxmox"), setting(set("h", logout, s),
			set("h", login, 9*s))}, hosttimers.Timers{Login: 9 * s}},
		"a profile without its logout": {changes{profileFor("h", "lan"),
			{Reset: []catalog.Tunable{set("h", logout, 0)}}}, hosttimers.Timers{}},
	} {
		if got := Tuned(config.Default().Timeouts, after(c.changes...), "iqn.a"); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}

	file := config.Default().Timeouts
	file.Hosts.Recovery = 25 * s
	if got, want := Tuned(file, after(), ""), (hosttimers.Timers{Recovery: 25 * s}); got != want {
		t.Errorf("with a value in the file: got %+v, want %+v", got, want)
	}
}

func TestScriptNamesTheHostsWithOtherTimers(t *testing.T) {
	st := after(setting(set("", "hosts.login_timeout", 7*s), set("h", "hosts.login_timeout", 8*s)))

	for _, c := range []struct {
		initiators, others []string
		login              time.Duration
	}{
		{[]string{"iqn.a", "iqn.b"}, nil, 8 * s},
		{[]string{"iqn.a", "iqn.b", "iqn.c"}, []string{"h"}, 7 * s},
		{nil, []string{"h"}, 7 * s},
	} {
		tuned, others := TunedForScript(config.Default().Timeouts, st, "", c.initiators)
		if tuned.Login != c.login || !slices.Equal(others, c.others) {
			t.Errorf("%v: got %v and %v, want %v and %v", c.initiators, tuned.Login, others, c.login, c.others)
		}
	}
}

func TestOnlyHostsWhoseTimersChangeHaveAnOutdatedScript(t *testing.T) {
	const windows = "iqn.1991-05.com.microsoft:hv1"
	mapped, exported, open := ids.NewVolume(), ids.NewVolume(), ids.NewVolume()

	for name, c := range map[string]struct {
		change catalog.SetTunables
		want   []string
	}{
		"a profile":    {profileFor("", "proxmox"), nil},
		"for one host": {setting(set("h", "hosts.noop_timeout", 20*s)), []string{"h"}},
		"for all":      {setting(set("", "hosts.noop_timeout", 20*s)), []string{"h", windows, "the hosts of open"}},
		"a long hold":  {setting(set("", "hold_timeout", 90*s)), []string{windows}},
	} {
		st := after(c.change)
		st.Volumes = map[ids.Volume]catalog.Volume{mapped: {}, exported: {}, open: {Name: "open"}}
		st.Maps = map[ids.Volume][]catalog.Mapping{mapped: {{Host: "h"}}}
		st.Exports = map[ids.Volume]catalog.Export{exported: {Initiators: []string{windows}}, open: {}}

		if got := OutdatedScripts(config.Default().Timeouts, st, catalog.Tunables{}); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestForecastIsForTheSlowestTunedHost(t *testing.T) {
	st := after(setting(set("h", "hosts.recovery_timeout", 47*s)))

	for name, silence := range map[string]time.Duration{"esxi": 58 * s, "proxmox": 57 * s, "xcp-ng": 57 * s,
		"hyper-v": 107 * s, "linux-multipath": 51 * s, "lan": 51 * s} {
		p, _ := ProfileNamed(name)
		got, want := Forecast(whatif.Power, siteFor(name, st, false)).Longest.Time(), silence+p.Reconnect
		if got != want {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
	}
}

func TestTuningATimerToTheScriptsValueChangesNoForecast(t *testing.T) {
	for name, c := range map[string]struct{ recovery, silence time.Duration }{
		"esxi": {2 * s, 13 * s}, "proxmox": {2 * s, 12 * s}, "xcp-ng": {2 * s, 12 * s}, "hyper-v": {15 * s, 75 * s},
		"linux-multipath": {2 * s, 6 * s}, "lan": {2 * s, 6 * s},
	} {
		p, _ := ProfileNamed(name)

		for _, tuned := range []hosttimers.Timers{{}, {Recovery: c.recovery}} {
			site := Site{Timeouts: config.Default().Timeouts,
				Hosts: []Host{{Profile: p, Tuned: tuned, Paths: catalog.PathsNodes}}}
			o := Forecast(whatif.Power, site)

			if got, want := o.Longest.Time(), c.silence+p.Reconnect; got != want {
				t.Errorf("%s with %+v: expected a pause of %v, got %v", name, tuned, want, got)
			}

			isSlow := name == "hyper-v"
			if (o.Change != "") != isSlow || strings.Contains(o.Change, "virtual") != isSlow {
				t.Errorf("%s: expected only Windows to need a virtual address, got %+v", name, o)
			}
		}
	}
}
