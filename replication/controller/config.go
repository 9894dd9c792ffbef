package controller

import (
	"errors"
	"fmt"
	"time"
)

// ErrConfig is returned when a Config is outside its ranges.
var ErrConfig = errors.New("invalid configuration")

// Config has the timeouts and limits of the controller. See Default for the usual values.
type Config struct {
	// Grace is how long a volume that has a good member waits for its other members to be fenced. (An unfenced member
	// may still obey an earlier leader.) After that the volume is served without them. SuspectGrace is the same for a
	// node that gossip suspects to be dead (invariant 7). 10 ms to 10 s; SuspectGrace is at most Grace.
	Grace, SuspectGrace time.Duration
	// RetryMin and RetryMax bound the back-off between attempts to open a session, to repeat a proposal whose outcome
	// is unknown, and to take over again. 1 ms to 10 s.
	RetryMin, RetryMax time.Duration
	// PollBusy is the interval at which the leader polls a node while one of its pools is still executing commands of a
	// former leader. PollAbsent is the interval while the node does not report a pool that the catalog lists. 1 ms to
	// 60 s.
	PollBusy, PollAbsent time.Duration
	// OpenTimeout (login_timeout) bounds one attempt to open a session, including the fence. CallTimeout bounds how
	// long the creation of a replica and the decision of a proposal are waited for. 10 ms to 60 s.
	OpenTimeout, CallTimeout time.Duration
	// DrainTimeout bounds how long mirrors may take to finish their I/O before a hand-over or a deletion. If it
	// expires, this node takes over again, and goes on serving. 100 ms to 60 s.
	DrainTimeout time.Duration
	// Resyncs is how many resyncs that copy run at once, at most one of them for each node. 1 to 32.
	Resyncs int
	// ProbationMin and ProbationMax bound the back-off for slow disks. After a member was removed from an in-sync set
	// because its disk was slow, no replica in that pool is resynced for ProbationMin. This time doubles with each
	// removal, up to ProbationMax. It is reset to ProbationMin once the pool has not been slow for as long as
	// ProbationMax. 1 s to 24 h.
	ProbationMin, ProbationMax time.Duration
	// ReplaceAfter is how long a replica may be out of reach before it is recreated on another node: 1 s to 30 days;
	// with 0 it never is. Replacements is how many such moves may be under way at once, including those from nodes
	// and pools that are being emptied: 1 to 64.
	ReplaceAfter time.Duration
	Replacements int
	// SnapshotHold is how long hosts' writes may be held at most while a snapshot is made. 100 ms to 7 s.
	SnapshotHold time.Duration
	// Batch is the maximum number of volumes in one catalog command RecordServed. Removals is how many RemoveMember
	// commands may be under way at once. 1 to 65536.
	Batch, Removals int
	// YieldAfter is how long the leader may be unable to reach any in-sync member of some volume before it asks the
	// other nodes whether they could serve more volumes. YieldMin and YieldMax bound the back-off between hand-overs to
	// such nodes (invariant 19). 100 ms to 1 h.
	YieldAfter, YieldMin, YieldMax time.Duration
	// If there are more than FewVolumes volumes, a change of one of them is handled at once only for that volume. The
	// scan of all volumes follows after ScanDelay for each volume that there is. 0 to 65536, and 0 to 1 s.
	FewVolumes int
	ScanDelay  time.Duration
	// Virtual says that the cluster has a virtual address. The leader holds that address, and hosts use no other one
	// unless an admin has configured that.
	Virtual bool
}

// Default returns the usual configuration.
func Default() Config {
	return Config{
		Grace: 500 * time.Millisecond, SuspectGrace: 100 * time.Millisecond,
		RetryMin: 100 * time.Millisecond, RetryMax: time.Second,
		PollBusy: 20 * time.Millisecond, PollAbsent: time.Second,
		OpenTimeout: 2 * time.Second, CallTimeout: 10 * time.Second, DrainTimeout: 5 * time.Second,
		ProbationMin: time.Minute, ProbationMax: time.Hour,
		Resyncs: 4, ReplaceAfter: 10 * time.Minute, Replacements: 2, Batch: 4096, Removals: 256,
		SnapshotHold: time.Second, FewVolumes: 16, ScanDelay: 500 * time.Microsecond,
		YieldAfter: 2 * time.Second, YieldMin: 5 * time.Second, YieldMax: time.Minute,
	}
}

// Validate returns nil, or an ErrConfig that names the first value that is out of range.
func (c Config) Validate() error {
	for _, d := range []struct {
		name      string
		v, lo, hi time.Duration
	}{
		{"grace", c.Grace, 10 * time.Millisecond, 10 * time.Second},
		{"suspect grace", c.SuspectGrace, 10 * time.Millisecond, c.Grace},
		{"retry min", c.RetryMin, time.Millisecond, 10 * time.Second},
		{"retry max", c.RetryMax, c.RetryMin, 10 * time.Second},
		{"poll busy", c.PollBusy, time.Millisecond, time.Minute},
		{"poll absent", c.PollAbsent, time.Millisecond, time.Minute},
		{"open timeout", c.OpenTimeout, 10 * time.Millisecond, time.Minute},
		{"call timeout", c.CallTimeout, 10 * time.Millisecond, time.Minute},
		{"drain timeout", c.DrainTimeout, 100 * time.Millisecond, time.Minute},
		{"probation min", c.ProbationMin, time.Second, 24 * time.Hour},
		{"probation max", c.ProbationMax, c.ProbationMin, 24 * time.Hour},
		{"snapshot hold", c.SnapshotHold, 100 * time.Millisecond, 7 * time.Second},
		{"yield after", c.YieldAfter, 100 * time.Millisecond, time.Hour},
		{"yield min", c.YieldMin, 100 * time.Millisecond, time.Hour},
		{"yield max", c.YieldMax, c.YieldMin, time.Hour},
		{"scan delay", c.ScanDelay, 0, time.Second},
	} {
		if d.v < d.lo || d.v > d.hi {
			return fmt.Errorf("%w: %s is %v, not %v to %v", ErrConfig, d.name, d.v, d.lo, d.hi)
		}
	}
	if c.ReplaceAfter != 0 && (c.ReplaceAfter < time.Second || c.ReplaceAfter > 720*time.Hour) {
		return fmt.Errorf("%w: replace after is %v, not 0 or 1s to 720h", ErrConfig, c.ReplaceAfter)
	}
	for _, n := range []struct {
		name      string
		v, lo, hi int
	}{{"replacements", c.Replacements, 1, 64}, {"resyncs", c.Resyncs, 1, 32}, {"batch", c.Batch, 1, 65536},
		{"removals", c.Removals, 1, 65536}, {"few volumes", c.FewVolumes, 0, 65536}} {
		if n.v < n.lo || n.v > n.hi {
			return fmt.Errorf("%w: %s is %d, not %d to %d", ErrConfig, n.name, n.v, n.lo, n.hi)
		}
	}
	return nil
}
