package tune

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/whatif"
)

func set(host, key string, v time.Duration) catalog.Tunable {
	return catalog.Tunable{Host: host, Key: key, Value: v}
}

// TestLayers: a value for the cluster has priority over the file, a value for a host over that, and a value for an
// initiator over that of its host.
func TestLayers(t *testing.T) {
	file := config.Default().Timeouts
	file.Hosts.Login = 7 * time.Second
	st := &catalog.State{Hosts: map[string]catalog.Host{"esx1": {Name: "esx1", IQNs: []string{"iqn.a", "iqn.b"}},
		"esx2": {Name: "esx2", IQNs: []string{"iqn.c"}}}}
	st.Tunables = st.Tunables.With(catalog.SetTunables{Set: []catalog.Tunable{
		set("", "hosts.noop_interval", 20*time.Second), set("", "hold_timeout", time.Minute),
		set("", "of_a_later_release", time.Second), set("esx1", "hosts.noop_interval", 5*time.Second),
		set("esx1", "hosts.noop_timeout", 6*time.Second), set("iqn.b", "hosts.noop_interval", 3*time.Second),
		set("iqn.c", "hosts.login_timeout", 9*time.Second), set("iqn.none", "hosts.login_timeout", 8*time.Second)}})
	all := Of(file, st.Tunables)
	want := file
	want.Hold, want.Hosts.NoopInterval = time.Minute, 20*time.Second
	if d := cmp.Diff(want, all); d != "" {
		t.Error(d)
	}
	a, b, c, none := want.Hosts, want.Hosts, want.Hosts, want.Hosts
	a.NoopInterval, a.NoopTimeout = 5*time.Second, 6*time.Second
	b.NoopInterval, b.NoopTimeout = 3*time.Second, 6*time.Second
	c.Login, none.Login = 9*time.Second, 8*time.Second
	if d := cmp.Diff(map[string]config.HostTimeouts{"iqn.a": a, "iqn.b": b, "iqn.c": c, "iqn.none": none},
		PerInitiator(all, st)); d != "" {
		t.Error(d)
	}
}

// TestProfiles: the values of each profile are allowed, contradict nothing, and do not give up paths of their own
// hosts too early. With the default timeouts none of the hosts' timers expires, however the leader fails.
func TestProfiles(t *testing.T) {
	for _, p := range Profiles() {
		for _, x := range config.Tunable() {
			if v := Value(p.Timeouts, x); p.Sets(x) != (x.Key != "snapshot_hold") || !p.Sets(x) && v != 0 {
				t.Errorf("%s: %s is %v, not %s", p.Name, x.Key, v, x.Range())
			}
		}
		if c := Contradictions(p.Timeouts); len(c) > 0 {
			t.Errorf("%s: %q", p.Name, c)
		}
		if w := FlappingWarnings(p.Timeouts, p); len(w) > 0 {
			t.Errorf("%s: %q", p.Name, w)
		}
		site := siteFor(p.Name, catalog.Empty(), true)
		site.Timeouts.Hold, site.Volumes = p.Timeouts.Hold, 100
		for _, f := range whatif.Failures() {
			if o := Forecast(f, site); o.Change != "" {
				t.Errorf("%s, %s: %v, and %s expires", p.Name, f, o.Pause.Time(), o.Host.FirstTimer().Name)
			}
		}
	}
}

func TestContradictions(t *testing.T) {
	d := config.Default().Timeouts
	if c := Contradictions(d); len(c) > 0 {
		t.Error(c)
	}
	d.Peers.NoopInterval, d.Hold = 3*time.Second, 10*time.Second
	d.Peers.Login = d.Hold
	got := Contradictions(d)
	if len(got) != 2 || !strings.HasPrefix(got[0],
		"peers.noop_interval, 3s, must be shorter than peers.recovery_timeout, 3s: ") ||
		!strings.HasPrefix(got[1], "peers.login_timeout, 10s, must be shorter than hold_timeout, 10s: ") {
		t.Errorf("%q", got)
	}
}

// TestForecast: everything that lengthens an I/O pause is part of the forecast. If a timer expires, the forecast names
// the setting that helps, on the side where it is.
func TestForecast(t *testing.T) {
	site := siteFor("esxi", catalog.Empty(), true)
	usual := Forecast(whatif.Process, site).Longest
	if usual.Time() != 4800*time.Millisecond {
		t.Error(usual)
	}
	if more := Forecast(whatif.Power, site).Longest.Time() - usual.Time(); more != 500*time.Millisecond {
		t.Error(more)
	}
	paths := siteFor("linux-multipath", catalog.Empty(), true)
	if s := Forecast(whatif.Power, paths).Longest.Time(); s != 6*time.Second+linuxMultipath().Reconnect {
		t.Errorf("expected the script's three timers of 2 s and the reconnection, got %v", s)
	}
	site.Timeouts.Cluster.Heartbeat, site.Timeouts.Cluster.Election = 5*time.Second, 5*time.Second
	o := Forecast(whatif.Process, site)
	if o.Host.FirstTimer().Name != "VMFS, the heartbeat" || !strings.Contains(o.Change,
		"in the files of all nodes: [timeouts] cluster.heartbeat_timeout") {
		t.Errorf("expected the heartbeat of VMFS as the first timer, and advice about the nodes' files, got %+v", o)
	}
	site = siteFor("proxmox", catalog.Empty(), true)
	site.Timeouts.Cluster.Heartbeat = 30 * time.Second
	if o = Forecast(whatif.Process, site); !strings.HasPrefix(o.Change, "in the guest:") {
		t.Errorf("expected advice about the guest, got %+v", o)
	}
	for _, name := range []string{"proxmox", "hyper-v", "xcp-ng"} {
		p, _ := ProfileNamed(name)
		for _, timer := range p.Timers {
			if timer.Name == linuxDisk().Name {
				t.Errorf("%s: the drivers that Linux guests have there wait for as long as the host does", name)
			}
		}
	}
	w := FlappingWarnings(config.Timeouts{Hosts: config.HostTimeouts{NoopInterval: 1, NoopTimeout: time.Second,
		Recovery: time.Minute}, Peers: peerTimeouts()}, esxi())
	if len(w) != 1 || !strings.HasPrefix(w[0], "hosts.noop_timeout is 1s: ") {
		t.Errorf("%q", w)
	}
}

// TestTimersOfLongOutages: hosts that would otherwise wait for ever have these timers, which end a longer outage.
func TestTimersOfLongOutages(t *testing.T) {
	for name, words := range map[string][]string{"xcp-ng": {"no_path_retry 10", "heartbeat SR"},
		"linux-multipath": {"sanlock", "no_path_retry 16", "soft NFS"}} {
		p, _ := ProfileNamed(name)
		for _, word := range words {
			if !slices.ContainsFunc(p.Timers, func(timer whatif.Timer) bool {
				return strings.Contains(timer.Name, word) && timer.After < 90*time.Second && timer.Where != ""
			}) {
				t.Errorf("%s has no timer for %s", name, word)
			}
		}
	}
}
