package child

import (
	"time"

	"github.com/pmsapp/pmsapp/appliance/backup/repository"
)

const (
	// heartbeatInterval is how often the leader polls a child's heartbeat.
	heartbeatInterval = time.Second
	// heartbeatTimeout is how long each side waits for the other one. A process may be suspended, or its node may be
	// partitioned.
	heartbeatTimeout = time.Minute
	// stallTimeout is how long a call may last without any progress. Package repository gives up much earlier on a
	// backend that does not answer. This limit catches the stalls that package repository cannot detect, such as a
	// deadlock or a cache that hangs.
	stallTimeout = 15 * time.Minute
	// minCPUTime is how much CPU time a child must use to count as making progress. A stalled child still uses some for
	// heartbeats and for Go's garbage collector, but less than this within stallTimeout.
	minCPUTime = 5 * time.Second
)

// heartbeat is the child's periodic report on its progress.
type heartbeat struct {
	Progress repository.Progress `json:"Progress"`
	Signs    uint64              `json:"Signs"`   // grows while the child works with the repository's backend
	CPUTime  time.Duration       `json:"Used"`    // processor time
	Traffic  repository.Traffic  `json:"Traffic"` // since the last heartbeat

	StreamsRuns bool `json:"StreamsRuns,omitempty"` // the child knows the calls of protocol_runs.go
}

// watchdog decides whether a child has stalled. It does no I/O, and reads no clock.
type watchdog struct {
	last heartbeat // the heartbeat with the last sign of life
	at   time.Time // when it came
}

// isStalled is called with each heartbeat. The parameter excused means that a lack of progress is expected, because the
// child is idle or is waiting for the leader.
func (w *watchdog) isStalled(now time.Time, p heartbeat, excused bool) bool {
	if excused || p.Signs != w.last.Signs || p.Progress != w.last.Progress || p.CPUTime-w.last.CPUTime >= minCPUTime {
		w.last, w.at = p, now
	}
	return now.Sub(w.at) >= stallTimeout
}
