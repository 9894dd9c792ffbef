package controller

import (
	"errors"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// This file finds out why a replica does not get in sync. See "Resyncs that keep failing" in DESIGN.md.

// Cause says why a resync fails or cannot begin, or why a replica cannot be added. The values are part of the API.
type Cause string

// These are the causes. Causes lists them.
const (
	CauseFull        Cause = "full"         // the replica's pool has no space
	CauseTooLarge    Cause = "too-large"    // the file system of its pool allows no file of its size
	CauseDisk        Cause = "disk"         // a disk answers with errors
	CauseUnreadable  Cause = "unreadable"   // no member can read some blocks
	CauseConnection  Cause = "connection"   // the session with the replica's node is lost during the copy
	CauseSlow        Cause = "slow"         // the replica's disk is on probation
	CauseMisplaced   Cause = "misplaced"    // it is in another pool, and can neither be relocated nor deleted
	CauseTwoReplicas Cause = "two-replicas" // the node has a second replica, which the leader may not delete
	CauseRescue      Cause = "rescue"       // it is ahead, and its content cannot be kept as a snapshot
	CauseSnapshots   Cause = "snapshots"    // it has to be created again, and only it has some snapshots
	CauseSource      Cause = "source"       // it is a replica of a clone, and cannot read its source
	CauseOther       Cause = "other"
)

// Causes returns all causes.
func Causes() []Cause {
	return []Cause{CauseFull, CauseTooLarge, CauseDisk, CauseUnreadable, CauseConnection, CauseSlow, CauseMisplaced,
		CauseTwoReplicas, CauseRescue, CauseSnapshots, CauseSource, CauseOther}
}

// SyncProblem is a persistent reason why a volume's replica on a node cannot be resynced or added.
type SyncProblem struct {
	Node  ids.Node
	Cause Cause
	Err   string // the details, for admins
}

// A SyncProblem is reported after lastingFailures failures in a row, or when an obstacle has been there for
// lastingObstacle.
const (
	lastingFailures = 3
	lastingObstacle = time.Minute
)

// failureStreak describes the attempts that have failed since the last success.
type failureStreak struct {
	SyncProblem
	count int
	took  time.Duration // how long the latest one took
	ended time.Duration // when it ended
}

// obstacle is what keeps a resync from beginning.
type obstacle struct {
	cause Cause // empty: nothing
	since time.Duration
}

// block records why the resync cannot begin. The parameter text is the message for admins; if it is empty, the previous
// message is kept.
func (rs *resync) block(cause Cause, text string) {
	if rs.obstacle.cause = cause; text != "" {
		rs.err = text
	}
}

// timeObstacle tracks how long the obstacle of a resync has lasted. It is called after each attempt to start the
// resync. The parameter before is the obstacle from before that attempt.
func (c *Core) timeObstacle(rs *resync, before obstacle) {
	o := &rs.obstacle
	if o.since = before.since; before.cause == "" {
		o.since = c.now
	}
	if due := o.since + lastingObstacle; o.cause != "" && c.now < due {
		c.current.resync.dueBy(due) // a Tick must advance Core's clock, or Status would not see the expiry
	}
}

// noteSyncFailure counts an attempt that has failed on node n. An attempt that was stopped on purpose is not counted.
func (c *Core) noteSyncFailure(f *failureStreak, tv *catalog.Volume, n ids.Node, began time.Duration, err error) {
	if tv != nil && !errors.Is(err, mirror.ErrStopped) {
		*f = failureStreak{SyncProblem{n, c.causeOf(tv, n, err), fault.ShortMessage(err)}, f.count + 1, c.now - began,
			c.now}
	}
}

// causeOf returns the cause of an error that concerns the replica of a volume on node n.
func (c *Core) causeOf(tv *catalog.Volume, n ids.Node, err error) Cause {
	is := func(kinds ...error) bool {
		return slices.ContainsFunc(kinds, func(kind error) bool { return errors.Is(err, kind) })
	}
	p := placeOf(tv, n)
	hasAnother := func(q catalog.Place) bool { return q != p && c.current.hasReplica(q, tv.ID) }
	switch node := c.current.nodes[n]; {
	case is(peer.ErrFileTooLarge):
		return CauseTooLarge
	case is(peer.ErrNoSpace, block.ErrNoSpace):
		return CauseFull
	case is(mirror.ErrUnreadable):
		return CauseUnreadable
	case is(peer.ErrMedium, block.ErrMedium, mirror.ErrFlush, mirror.ErrIncarnation):
		return CauseDisk
	case is(mirror.ErrSlow):
		return CauseSlow
	case is(peer.ErrLost):
		return CauseConnection
	case is(ErrOnlyCopy):
		return CauseSnapshots
	case is(peer.ErrNoReplica, peer.ErrInvalid, ErrInvalid) && node != nil &&
		slices.ContainsFunc(node.places(), hasAnother):
		return CauseTwoReplicas
	case is(peer.ErrNoReplica) && c.readsSource(tv, p):
		return CauseSource
	}
	return CauseOther
}

// syncProblems returns the lasting reasons why a served volume lacks replicas in sync, at most one for each node. An
// unreachable pool does not count as such a reason, unless a misplaced replica keeps it from being replaced.
func (c *Core) syncProblems(v *vol, tv *catalog.Volume) (out []SyncProblem) {
	if v.stage != open {
		return nil
	}
	for _, p := range tv.Replicas {
		rs := v.resyncOf(p.Node)
		switch {
		case c.isStuckMisplaced(tv, p) && !c.isLeaving(tv, p.Node):
			at, _ := c.current.findMisplaced(tv, p)
			out = append(out, SyncProblem{p.Node, CauseMisplaced, c.describeMisplaced(at)})
		case rs == nil || hasPlaceOn(tv.InSync, p.Node) || !c.isFenced(p) || c.isLeaving(tv, p.Node):
		case rs.obstacle.cause != "" && c.now >= rs.obstacle.since+lastingObstacle:
			out = append(out, SyncProblem{p.Node, rs.obstacle.cause, rs.err})
		case rs.failed.count >= lastingFailures && (!rs.running || c.now < rs.began+2*rs.failed.took+resyncMax):
			out = append(out, rs.failed.SyncProblem)
		}
	}
	// As long as the volume needs the replica, the leader retries a failed addition or deletion within resyncMax. So a
	// failure that is much older is obsolete, and is not reported.
	for _, f := range []failureStreak{v.change.failedAdd, v.change.failedDelete} {
		isListed := slices.ContainsFunc(out, func(t SyncProblem) bool { return t.Node == f.Node })
		if f.count >= lastingFailures && c.now < f.ended+2*resyncMax && !isListed && !hasPlaceOn(tv.Replicas, f.Node) {
			out = append(out, f.SyncProblem)
		}
	}
	return out
}
