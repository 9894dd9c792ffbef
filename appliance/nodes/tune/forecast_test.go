package tune

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/whatif"
)

// siteFor returns a site with the default timeouts, whose hosts are all of one kind.
func siteFor(profile string, st *catalog.State, hasVirtual bool) Site {
	p, _ := ProfileNamed(profile)

	return Inventory{State: st, File: config.Default().Timeouts, Virtual: hasVirtual, Profile: p, IsForAll: true}.Site()
}

func TestForecastIsForTheHostsThatExist(t *testing.T) {
	const vmware, windows = "iqn.1998-01.com.vmware:h", "iqn.1991-05.com.microsoft:h"
	const atVirtual = 5300 * time.Millisecond

	for name, c := range map[string]struct {
		initiator, paths string
		tunedFor         string
		observed         []whatif.Path
		want             time.Duration
		advice           string
	}{
		"at the virtual address": {initiator: vmware, want: atVirtual},
		"multipath":              {initiator: vmware, paths: "nodes", want: 73 * s, advice: "shorten"},
		"tuned for itself":       {initiator: vmware, paths: "nodes", tunedFor: "h", want: 73 * s, advice: "shorten"},
		"tuned for another host": {initiator: vmware, paths: "nodes", tunedFor: "iqn.other", want: 15 * s},
		"redirected":             {initiator: vmware, paths: "redirect", want: 87 * s, advice: "shorten"},
		"Windows with multipath": {initiator: windows, paths: "nodes", want: 125 * s, advice: "virtual address"},
		"multipath against its setting": {initiator: vmware, want: 73 * s, advice: "shorten",
			observed: []whatif.Path{{Host: "h", Kind: whatif.PathSessions}}},
	} {
		st := after(setting(set(c.tunedFor, "hosts.recovery_timeout", 60*s)))
		st.Hosts = map[string]catalog.Host{"h": {Name: "h", IQNs: []string{c.initiator}, Paths: c.paths}}

		hosts := Inventory{State: st, File: config.Default().Timeouts, Virtual: true, Profile: proxmox(),
			Paths: c.observed}
		o := Forecast(whatif.Power, hosts.Site())

		if o.Longest.Time() != c.want || !strings.Contains(o.Change, c.advice) || (o.Change == "") != (c.advice == "") {
			t.Errorf("%s: expected %v with the advice %q, got %v with %q", name, c.want, c.advice, o.Longest.Time(),
				o.Change)
		}

		if slices.Contains(o.Expiring, "h") != (c.advice != "") {
			t.Errorf("%s: expected the host to be named only if its timer expires, got %q", name, o.Expiring)
		}
	}
}

func TestTunedLinuxHostIsAdvisedToShortenItsTimers(t *testing.T) {
	site := siteFor("linux-multipath", after(setting(set("", "hosts.recovery_timeout", 60*s))), true)

	if o := Forecast(whatif.Power, site); !strings.HasPrefix(o.Change, "shorten") {
		t.Errorf("expected the advice to shorten the timers, got %q", o.Change)
	}
}

func TestProfileNamesOnlyTunedValuesThatItChanges(t *testing.T) {
	st := after(profileFor("", "esxi"), setting(set("", "hosts.recovery_timeout", 47*s)),
		setting(set("", "hosts.noop_timeout", 5*s)), setting(set("h", "hosts.login_timeout", 9*s)))

	if got := ReplacedBy(proxmox(), st.Tunables, ""); !slices.Equal(got, []string{"hosts.recovery_timeout=47s"}) {
		t.Errorf("expected only the recovery timeout, got %q", got)
	}
}
