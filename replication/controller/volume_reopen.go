package controller

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// reopenWait is how long the leader waits for a volume's mirror to close, and for commands to its replicas to end.
// After that the epoch ends, and a new fence finds out which replicas can be used.
const reopenWait = 3 * time.Second

// reopenVolume reopens a volume in the same epoch: its mirror is closed, its replicas are judged again under a higher
// generation, and it is served again. All other volumes go on.
func (c *Core) reopenVolume(v *vol, why string) {
	isClosed := !v.hasMirror() && (v.stage != closing || v.isClosed)
	if v.hasMirror() {
		c.emit(CloseMirror{Volume: v.id, Cause: why})
	}
	c.awaitMirror(v, why)
	if isClosed {
		v.isClosed = true
		c.current.judge.dueNow()
	}
}

// awaitMirror gives up everything that is under way for a volume, and waits for the MirrorClosed event of its mirror.
func (c *Core) awaitMirror(v *vol, why string) {
	v.stage, v.state, v.reason = closing, TakingOver, why
	v.isClosed, v.isMoving, v.until = false, false, c.now+reopenWait
	v.clone.running, v.clone.detachSent, v.clone.scrubWholeOn = false, false, nil
	c.failVolumeRequests(v, v.notServed())
	for _, rs := range v.resyncs {
		if rs.running {
			v.joining = rs.node
		}
		c.endResync(v, rs, mirror.ErrStopped)
	}
	c.current.clones.dueSoon(c.common)
	c.current.judge.dueBy(v.until)
}

// backOffReopen is called when a mirror has ended by itself. The first time, the volume is reopened at once. If its
// mirrors keep ending, for example because a disk fails each flush, there is a pause before each further time, as there
// is between take-overs.
func (v *vol) backOffReopen(c *common) {
	if v.reopenBackoff.next == 0 || c.now >= v.reopenBackoff.next+4*c.cfg.RetryMax {
		v.reopenBackoff = backoff{next: c.now}
		return
	}
	v.reopenBackoff.increase(c.now, c.cfg.RetryMin, c.cfg.RetryMax)
}

// reopenBatchWait is how long a volume whose mirror has ended waits for others that are about to be reopened, too.
// Without this batching, the failure of a node that served hundreds of volumes would cause one scan of all volumes for
// each of them, which would take too long.
const reopenBatchWait = 10 * time.Millisecond

// batchReopens reopens the volumes whose mirrors have ended: at once, unless other mirrors are about to end.
func (c *Core) batchReopens() {
	if slices.ContainsFunc(c.current.list, func(v *vol) bool { return v.stage == closing && !v.isClosed }) {
		c.current.judge.dueBy(c.now + reopenBatchWait)
		return
	}
	c.current.judge.dueNow()
}

// finishReopen waits until a volume's old mirror has closed and its pending commands have ended. Then it raises the
// volume's generation and resets its state, so that its members are judged again. It returns false if the wait has
// exceeded reopenWait.
func (c *Core) finishReopen(tv *catalog.Volume, v *vol) bool {
	if c.isSwitching(v.id) { // endSwitch has the volumes judged again
		return true
	}
	if !v.isClosed || c.snapshots.isUsing(v.id) || c.hasReplicaCommand(v.id) {
		c.current.judge.dueBy(v.until)
		if v.isClosed { // what is under way ends soon, now that the mirror has ended
			c.current.judge.dueBy(c.now + c.cfg.PollBusy)
		}
		return c.now < v.until
	}
	if c.now < v.reopenBackoff.next {
		c.current.judge.dueBy(v.reopenBackoff.next)
		return true
	}
	c.raiseGeneration(v.id, true, v.lost)
	v.serviceState = serviceState{id: v.id, lineage: v.lineage, losses: tv.Losses, prior: tv.LastServed,
		server: v.server,
		hosts:  v.hosts, recall: v.recall, places: v.places, state: TakingOver, reason: v.reason}
	return true
}

// hasReplicaCommand tells whether a node is executing a command that makes, enlarges or deletes a replica of a volume.
func (c *Core) hasReplicaCommand(id ids.Volume) bool {
	for _, cmd := range c.current.commands {
		if cmd.volume == id && (cmd.kind.CreatesReplica() || cmd.kind == peer.Delete || cmd.kind == peer.Grow ||
			cmd.kind == peer.DetachSource || cmd.kind == peer.SetLineage) {
			return true
		}
	}
	return false
}
