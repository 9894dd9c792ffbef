package whatif

import (
	"cmp"
	"slices"
	"time"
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

// Timing has what decides how long the nodes need for a failover.
type Timing struct {
	Heartbeat, Election time.Duration // the timeouts of Raft
	Grace               time.Duration // how long a fence waits for a silent node
	Volumes             int           // how many volumes the next leader takes over
}

// Host has what decides how long a host waits in a failover, and whether its guests notice.
type Host struct {
	// Silence is how long it keeps a path that does not answer. It is zero if the next leader notifies it, as at the
	// virtual address.
	Silence   time.Duration
	Reconnect time.Duration // how long it then needs to log in again
	Timers    []Timer
}

// Timer is one of a host's own timers. It says what happens when I/O pauses for that long.
type Timer struct {
	Name  string
	After time.Duration
	Then  string
	// Where says how to change the timer on the host. It is empty if that is not possible.
	Where string
	// Harmless says that the host only tries again, so that no guest notices.
	Harmless bool
}

// SortedTimers returns the host's timers, the shortest first.
func (h Host) SortedTimers() []Timer {
	return slices.SortedStableFunc(slices.Values(h.Timers), func(a, b Timer) int {
		return cmp.Compare(a.After, b.After)
	})
}

// FirstTimer returns the shortest timer whose expiry a guest would notice, or the zero Timer.
func (h Host) FirstTimer() Timer {
	for _, t := range h.SortedTimers() {
		if !t.Harmless {
			return t
		}
	}

	return Timer{}
}

// Phase is one part of an I/O pause, with its worst case.
type Phase struct {
	Name string
	Time time.Duration
	By   string // the keys, below [timeouts], of the timeouts that determine it; empty: it cannot be configured
}

// Pause is the longest time for which the I/O of a host waits in a failover that works.
type Pause []Phase

// The next leader needs some time between its election and the first answer, for commits, disks and processors. The
// constant work is that time on a small machine, and workVolume is what each volume adds (systemtest/bench/DESIGN.md).
const (
	work       = 300 * time.Millisecond
	workVolume = 300 * time.Microsecond
)

// HostTimeouts is Phase.By of the phase in which the host notices the failure.
const HostTimeouts = "hosts.noop_interval, hosts.noop_timeout, hosts.recovery_timeout"

// Pause returns how long a host waits when the leader fails.
func (t Timing) Pause(f Failure, h Host) Pause {
	p := Pause{
		{"the others notice", 3 * t.Heartbeat, "cluster.heartbeat_timeout"},
		{"they elect, with one vote that is split", 2 * t.Election, "cluster.election_timeout"},
	}

	if f != Process {
		p = append(p, Phase{"the fence waits for the former leader", t.Grace, ""})
	}

	p = append(p, Phase{"the next leader takes over", work + time.Duration(t.Volumes)*workVolume, ""})

	if f != Process && h.Silence > p.Time() {
		p = append(p, Phase{"the host finds out by itself that the path is dead", h.Silence - p.Time(), HostTimeouts})
	}

	return append(p, Phase{"the host comes back", h.Reconnect, ""})
}

// Time returns the length of the whole pause.
func (p Pause) Time() (sum time.Duration) {
	for _, phase := range p {
		sum += phase.Time
	}

	return sum
}

// WaitsForHost reports whether the pause lasts until the host finds out by itself that its path is dead.
func (p Pause) WaitsForHost() bool {
	return slices.ContainsFunc(p, func(phase Phase) bool { return phase.By == HostTimeouts })
}
