package tune

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/nodes/timeouts/hosttimers"
	"github.com/pmsapp/pmsapp/internal/whatif"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// Site describes the cluster for which a forecast is made.
type Site struct {
	Timeouts config.Timeouts
	Volumes  int    // how many volumes the next leader has to take over
	Hosts    []Host // at least one
	// HasNoGuests says that only people use the site, who wait without any timer. Hosts has a presumed one then.
	HasNoGuests bool
}

// CommonProfile returns the name of the profile that all hosts have, or "" if they differ.
func (s Site) CommonProfile() string {
	name := s.Hosts[0].Profile.Name
	if slices.ContainsFunc(s.Hosts, func(h Host) bool { return h.Profile.Name != name }) {
		return ""
	}

	return name
}

// Outlook is what the hosts of a site notice of a failover that works.
type Outlook struct {
	Longest whatif.Pause // of all hosts
	// Host is the one that comes closest to the expiry of a timer that guests notice, and Pause is its own pause.
	Host  whatif.Host
	Pause whatif.Pause
	// Change says which setting keeps that timer from expiring, and where. It is empty if no timer expires.
	Change string
	// Expiring names the known hosts whose timers expire.
	Expiring []string
	// Pauses has the longest pause of each known host, by its name.
	Pauses map[string]time.Duration
}

// Forecast returns what the hosts notice if the leader fails, and another node takes over.
func Forecast(f whatif.Failure, site Site) (o Outlook) {
	c := site.Timeouts.Cluster
	timing := whatif.Timing{Heartbeat: c.Heartbeat, Election: c.Election, Grace: controller.Default().Grace,
		Volumes: site.Volumes}

	var least time.Duration

	o.Pauses = map[string]time.Duration{}

	for i, h := range site.Hosts {
		model := h.model(site.Timeouts.Hold)
		pause, first := timing.Pause(f, model), model.FirstTimer()
		margin := first.After - pause.Time()

		if pause.Time() > o.Longest.Time() {
			o.Longest = pause
		}

		if site.HasNoGuests {
			continue
		}

		if h.Name != "" {
			o.Pauses[h.Name] = max(o.Pauses[h.Name], pause.Time())
		}

		if i == 0 || margin < least {
			least, o.Host, o.Pause = margin, model, pause
			if margin <= 0 {
				o.Change = h.advice(pause, first)
			}
		}

		if margin <= 0 && h.Name != "" {
			o.Expiring = append(o.Expiring, h.Name)
		}
	}

	slices.Sort(o.Expiring)
	o.Expiring = slices.Compact(o.Expiring)

	return o
}

// advice says which setting keeps a timer from expiring during a pause.
func (h Host) advice(pause whatif.Pause, timer whatif.Timer) string {
	const shorten = "shorten " + whatif.HostTimeouts + " with pmsapp tune set, and run the hosts' scripts again"

	isTuned := h.Tuned.NoopInterval+h.Tuned.NoopTimeout+h.Tuned.Recovery > 0

	switch {
	case pause.WaitsForHost() && h.Profile.Initiator == hosttimers.Windows:
		return "let the host use a virtual address, because Windows sends no pings, and notices a dead path only late"
	case pause.WaitsForHost() && isTuned:
		return shorten
	case timer.Where != "":
		return timer.Where
	}

	tunable := slices.DeleteFunc(slices.Clone(pause), func(p whatif.Phase) bool { return p.By == "" })

	most := slices.MaxFunc(tunable, func(a, b whatif.Phase) int { return cmp.Compare(a.Time, b.Time) })
	if most.By == whatif.HostTimeouts {
		return shorten
	}

	return "in the files of all nodes: [timeouts] " + most.By + ", and restart them one after the other"
}

// FlappingWarnings returns a warning for each timeout that is short enough to fail a slow but working path. The I/O
// would then flap between paths.
func FlappingWarnings(t config.Timeouts, p Profile) (out []string) {
	warn := func(key string, least time.Duration, why string) {
		if v := Value(t, Find(key)); v < least {
			out = append(out, fmt.Sprintf("%s is %s: %s; at least %s", key, config.FormatDuration(v), why,
				config.FormatDuration(least)))
		}
	}
	if h := t.Hosts; h.NoopInterval > 0 {
		own := p.Timeouts.Hosts
		warn("hosts.noop_timeout", own.NoopTimeout/2, "a host of the profile "+p.Name+
			" that is busy for a moment would be sent away, and take its load to another path")
		warn("hosts.recovery_timeout", own.Recovery/2, "the same would happen to hosts with commands in flight")
	}
	const busy = "the leader would go on without a node that is only busy for a moment, and copy its replicas again"
	warn("peers.noop_timeout", time.Second, busy)
	warn("peers.recovery_timeout", max(1500*time.Millisecond, 2*t.Peers.NoopInterval), busy)
	warn("peers.login_timeout", time.Second, busy)
	return out
}
