package mirror

import "time"

// This file keeps a joiner (the replica being resynced) with a slow network or disk from stalling the I/O of clients.
// See "The slow joiner" in DESIGN.md.

const (
	// A client's write is sent to the joiner from a copy of its buffer, so that the client need not wait for the
	// joiner. The limit on such buffered data in flight adapts between these bounds, in bytes. Above the limit,
	// requests wait for the joiner's answer.
	minJoinBytes, firstJoinBytes, maxJoinBytes = 64 << 10, 1 << 20, 8 << 20
	// joinLag is the target write latency of the replica being resynced. When a write takes longer, the limit on the
	// client data that is buffered for that replica (joinerLag.window) shrinks.
	joinLag = 250 * time.Millisecond
	// A resync is aborted if, during a period of joinStall, each write has taken the joiner at least joinLate, and far
	// longer than it took a member. The joiner's wait in shared queues does not count for that.
	joinLate, joinStall = 2 * time.Second, 5 * time.Second
)

// joinerLag is what the mirror has measured of the joiner's answers to clients' writes.
type joinerLag struct {
	window    int64         // how many bytes of clients' data may be copied for the joiner
	member    time.Duration // how long the latest write of a member took
	late      int           // how many answers in a row were late
	lateSince time.Duration // when the first of them came
	isHigh    bool          // the joiner's latest write took longer than joinLag
}

// noteWrite adapts the limit on the client data that is buffered for the joiner, after the joiner has answered a write
// of n bytes. The parameter backlog is how many bytes were buffered at that moment.
func (l *joinerLag) noteWrite(took time.Duration, n, backlog int64) {
	l.isHigh = took > joinLag
	if l.isHigh {
		l.window = max(minJoinBytes, min(l.window, backlog)/2)
	} else if 2*backlog >= l.window { // raise the limit only if at least half of it is in use
		l.window = min(l.window+n, maxJoinBytes)
	}
}

// charge counts the time that a write has taken the joiner outside shared queues. The result is true if the joiner is
// too slow for the clients.
func (l *joinerLag) charge(now, took time.Duration) (isTooSlow bool) {
	if took < joinLate || took < slowFactor*l.member {
		l.late = 0
	} else if l.late++; l.late == 1 {
		l.lateSince = now
	}
	return l.late >= minTimedWrites && now-l.lateSince >= joinStall
}

// timeJoiner records the latency of a client's write during a resync. If the replica being resynced is persistently too
// slow, timeJoiner aborts the resync and returns true.
func (c *Core) timeJoiner(k *call) bool {
	rs, took := c.rs, c.now-k.at
	if int(k.slot) != c.joiner {
		rs.lag.member = took
		return false
	}
	if k.BehindReads { // the delay is not the fault of its disk
		rs.lag.late = 0
	}
	n := int64(len(k.Data))
	rs.lag.noteWrite(took, n, c.joinBytes+n)
	if !rs.lag.charge(c.now, took-k.SharedWait()) || c.prop.active && c.prop.add {
		return false
	}
	c.report(Notice{Code: MemberSlow, Node: rs.node, Err: ErrSlow})
	return c.abortResync(ErrSlow)
}
