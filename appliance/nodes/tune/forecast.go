package tune

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/nodes/timeouts/hosttimers"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// Failure is a way in which a leader can fail.
type Failure string

// These are the ways in which a leader can fail.
const (
	Process Failure = "process" // the process dies, and its kernel closes all connections
	Power   Failure = "power"   // the whole machine is gone, without closing any connection
	Hang    Failure = "hang"    // the node answers nothing, although its kernel may accept connections
	Link    Failure = "link"    // the node's network is cut off
)

// Failures returns all ways in which a leader can fail.
func Failures() []Failure { return []Failure{Process, Power, Hang, Link} }

// Site describes the cluster for which a forecast is made.
type Site struct {
	Timeouts config.Timeouts
	Storage  int  // how many nodes vote and can lead
	Witness  int  // how many nodes only vote
	Virtual  bool // there is a virtual address, which moves to the next leader
	// How many volumes the next leader has to take over.
	Volumes int
	// Tuned is the result of TunedForAny. The forecast is for the slowest of these hosts.
	Tuned []hosttimers.Timers
}

// Phase is one part of an I/O pause, with its worst case.
type Phase struct {
	Name string
	Time time.Duration
	By   string // the keys, below [timeouts], of the timeouts that determine it; empty: it cannot be configured
}

// IOPause is the longest pause that hosts of a profile see after a failure. The field None is true if no other node can
// take over. The pause then lasts until the leader is back.
type IOPause struct {
	Phases []Phase
	None   bool
}

// The next leader needs some time between its election and the first answer, for commits, disks and processors. The
// constant work is that time on a small machine, and workVolume is what each volume adds (systemtest/bench/DESIGN.md).
const (
	work       = 300 * time.Millisecond
	workVolume = 300 * time.Microsecond
)

// hostTimeouts is Phase.By of the phase in which the host notices the failure.
const hostTimeouts = "hosts.noop_interval, hosts.noop_timeout, hosts.recovery_timeout"

// Forecast returns the longest I/O pause for hosts of a profile. DESIGN.md gives the reason for the length of each
// phase.
func Forecast(f Failure, site Site, p Profile) IOPause {
	if left := site.Storage + site.Witness - 1; site.Storage < 2 || left < (site.Storage+site.Witness)/2+1 {
		return IOPause{None: true}
	}
	c := site.Timeouts.Cluster
	phases := []Phase{
		{"the others notice", 3 * c.Heartbeat, "cluster.heartbeat_timeout"},
		{"they elect, with one vote that is split", 2 * c.Election, "cluster.election_timeout"},
	}
	if f != Process {
		phases = append(phases, Phase{"the fence waits for the former leader", controller.Default().Grace, ""})
	}
	phases = append(phases, Phase{"the next leader takes over", work + time.Duration(site.Volumes)*workVolume, ""})
	if f != Process && (p.Paths || !site.Virtual) { // the host gets no sign that its path is dead
		var ready time.Duration
		for _, x := range phases {
			ready += x.Time
		}
		if silence := p.longestSilence(site); silence > ready {
			phases = append(phases, Phase{"the host finds out by itself that the path is dead", silence - ready,
				hostTimeouts})
		}
	}
	return IOPause{Phases: append(phases, Phase{"the host comes back", p.Reconnect, ""})}
}

// Time returns the length of the whole I/O pause.
func (s IOPause) Time() (sum time.Duration) {
	for _, p := range s.Phases {
		sum += p.Time
	}
	return sum
}

// waitsForHost reports whether the pause lasts until the host finds out by itself that its path is dead.
func (s IOPause) waitsForHost() bool {
	return slices.ContainsFunc(s.Phases, func(p Phase) bool { return p.By == hostTimeouts })
}

// Verdict says which timers of the hosts expire during an I/O pause.
type Verdict struct {
	Timers []Timer // the shortest first
	// The field First is the shortest timer whose expiry a guest would notice. The field Expires says whether the I/O
	// pause outlasts that timer. If so, the field Change tells the admin which setting to change, and where.
	First   Timer
	Expires bool
	Change  string
}

// Judge compares an I/O pause with the timers of a profile.
func Judge(s IOPause, p Profile) Verdict {
	v := Verdict{Timers: slices.Clone(p.Timers)}
	slices.SortStableFunc(v.Timers, func(a, b Timer) int { return cmp.Compare(a.After, b.After) })
	if i := slices.IndexFunc(v.Timers, func(t Timer) bool { return !t.Harmless }); i >= 0 {
		v.First = v.Timers[i]
		v.Expires = s.None || s.Time() >= v.First.After
	}
	switch {
	case !v.Expires:
	case s.None:
		v.Change = "a third node that votes: pmsapp join --witness"
	case p.Initiator == hosttimers.Windows && s.waitsForHost():
		v.Change = "a virtual address, because Windows sends no pings, and notices a dead path only late"
	case v.First.Where != "":
		v.Change = v.First.Where
	default:
		most := Phase{}
		for _, x := range s.Phases {
			if x.By != "" && x.Time > most.Time {
				most = x
			}
		}
		v.Change = "in the files of all nodes: [timeouts] " + most.By + ", and restart them one after the other"
		if most.By == hostTimeouts {
			v.Change = "shorten " + most.By + " with pmsapp tune set, and run the hosts' scripts again"
		}
	}
	return v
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
		warn("hosts.noop_timeout", own.NoopTimeout/2, "a "+p.Name+
			" host that is busy for a moment would be sent away, and take its load to another path")
		warn("hosts.recovery_timeout", own.Recovery/2, "the same would happen to hosts with commands in flight")
	}
	const busy = "the leader would go on without a node that is only busy for a moment, and copy its replicas again"
	warn("peers.noop_timeout", time.Second, busy)
	warn("peers.recovery_timeout", max(1500*time.Millisecond, 2*t.Peers.NoopInterval), busy)
	warn("peers.login_timeout", time.Second, busy)
	return out
}
