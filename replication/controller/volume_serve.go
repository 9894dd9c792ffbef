package controller

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// proposeServed makes the catalog record that the volumes that are ready are served under this epoch (invariant 7).
// After that their mirrors are opened.
func (c *Core) proposeServed(p *volumePlan) {
	if len(p.ready) == 0 || !c.current.served.due(c.now, c.current.judge.dueBy) {
		return
	}
	vols := p.ready[:min(len(p.ready), c.cfg.Batch)]
	cmd := catalog.RecordServed{Epoch: c.current.epoch}
	for _, v := range vols {
		v.stage = proposed
		w := catalog.VolumeVersion{Volume: v.id, Version: v.judged.version, Lost: v.judged.lost,
			NextIntentSeq: nextSeqToRecord(c.byID[v.id], v.judged)}
		if v.chosen != c.self {
			w.Server = v.chosen
		}
		cmd.Volumes = append(cmd.Volumes, w)
	}
	c.proposeAttempt(&c.current.served, cmd, func(d Decided) { c.servedDecided(vols, d) })
}

// servedDecided is called with the outcome of a RecordServed. It opens the mirrors of the volumes for which the view
// shows this epoch, and the same version of the in-sync set that was judged. The other volumes are judged again.
func (c *Core) servedDecided(vols []*vol, ev Decided) {
	left := make(map[ids.Volume]bool, len(ev.Outcome.Left))
	for _, id := range ev.Outcome.Left {
		left[id] = true
	}
	n := 0
	for _, v := range vols {
		if resultOf(ev.Err) != unknown {
			v.joining = ids.Node{}
		}
		if v.stage != proposed {
			continue // the volume was deleted meanwhile
		}
		tv := c.byID[v.id]
		isServed := ev.Err == nil && !left[v.id] && tv.Version == v.judged.version && tv.LastServed == c.current.epoch
		if !isServed || c.isHandingOver() {
			v.stage = idle
			continue
		}
		v.stage, v.state, v.reason = opening, Opening, ""
		v.places, v.size = tv.Replicas, tv.Size
		c.snapshots.noteAbsences(tv, v.judged)
		for _, m := range v.judged.members {
			v.uses = append(v.uses, m.Place.Node)
		}
		vol := *tv
		v.durable = c.durability(tv)
		vol.Memory = v.durable.memory
		if tv.Losses != v.losses {
			c.logEvent(event.UnflushedLost, v.id, ids.Node{}, event.Args{})
		}
		c.noteServer(tv, v)
		e := OpenMirror{Epoch: c.current.epoch, Volume: vol, Members: v.judged.members, Prior: v.prior}
		if v.server != c.self {
			e.Server, e.Generation = v.server, c.current.generations[v.id].number
		}
		c.emit(e)
		n++
	}
	if n > 0 {
		c.logEvent(event.VolumeServed, ids.Volume{}, c.self,
			event.Args{Count: int64(n), Epoch: uint64(c.current.epoch)})
	}
}

// volumeOfMirror returns the volume that an event of a mirror is about. It returns nil if the mirror belongs to a
// former epoch.
func (c *Core) volumeOfMirror(id ids.Volume, e peer.Epoch) *vol {
	if c.current == nil || c.current.epoch != e {
		return nil
	}
	if v := c.current.vols[id]; v != nil && v.hasMirror() {
		return v
	}
	return nil
}

// mirrorOpened is called when the mirror of a volume is open.
func (c *Core) mirrorOpened(ev MirrorOpened) {
	v := c.volumeOfMirror(ev.Volume, ev.Epoch)
	if v == nil || v.stage != opening {
		return
	}
	v.stage, v.state, v.reason, v.openedAt = open, Serving, "", c.now
	if len(c.view.DelegationPaths) > 0 {
		c.current.judge.dueSoon(c.common) // it may already have to move
	}
	c.current.resync.dueFor(c.common, v.id)
	c.current.places.dueFor(c.common, v.id)
	c.current.clones.dueSoon(c.common)
	c.snapshots.refreshVolume(v.id)
	if c.isHandingOver() {
		c.drainForHandOver(c.current.handOver, v)
	}
}

// memberChanged is called when a mirror has added or removed a member. The mirror may learn of a removal later than the
// catalog's view.
func (c *Core) memberChanged(ev MemberChanged) {
	v := c.volumeOfMirror(ev.Volume, ev.Epoch)
	if v == nil {
		return
	}
	v.uses = slices.DeleteFunc(v.uses, func(n ids.Node) bool { return n == ev.Node })
	if ev.Member {
		v.uses = append(v.uses, ev.Node)
	}
	c.current.places.dueFor(c.common, v.id)
}

// mirrorHolds is called when a mirror pauses or resumes the hosts' I/O. It updates the volume's status, and logs an
// event.
func (c *Core) mirrorHolds(ev MirrorHolds) {
	v := c.volumeOfMirror(ev.Volume, ev.Epoch)
	if v == nil {
		return
	}
	why := ev.Why
	if away := c.offlineMemberNames(v.id); why != "" && away != "" {
		why += "; waiting for " + away
	}
	v.holds = why
	a := event.Args{Why: why}
	if why == "" {
		a.Case = event.Ended
	}
	c.logEvent(event.VolumeHolds, v.id, ids.Node{}, a)
	if v.stage == open {
		v.state, v.reason = Serving, ""
		if why != "" {
			v.state, v.reason = Holding, why
		}
	}
}

// offlineMemberNames names the nodes that have in-sync members of a volume, but to which there is no session.
func (c *Core) offlineMemberNames(id ids.Volume) string {
	var names []string
	for _, p := range c.byID[id].InSync {
		if n := c.current.nodes[p.Node]; n == nil || !n.up {
			names = append(names, "node "+c.nodeName(p.Node))
		}
	}
	return strings.Join(names, ", ")
}

// If the leader's mirrors of one volume have ended more than maxEndings times within endingsAge, the volume is
// suspended until endingsAge has passed since the first of these endings.
const (
	maxEndings = 3
	endingsAge = 10 * time.Minute
)

// mirrorEnded is called when a mirror has ended by itself. The volume is reopened, because the state of its replicas
// has to be found out again.
func (c *Core) mirrorEnded(ev MirrorEnded) {
	v := c.volumeOfMirror(ev.Volume, ev.Epoch)
	if v == nil {
		return
	}
	v.stage, v.state, v.reason = ended, Waits, "its replication has stopped: "+errText(ev.Err)
	if errors.Is(ev.Err, mirror.ErrFlush) {
		// Switch the volume to write-through. If the disk fails again, only one write is then affected, and not all
		// writes since the last flush.
		c.writeThrough[v.id] = true
	}
	isExpected := slices.ContainsFunc([]error{peer.ErrEpoch, catalog.ErrRejected, mirror.ErrFlush,
		mirror.ErrIncarnation}, func(err error) bool { return errors.Is(ev.Err, err) })
	// Only the endings of the leader's own mirrors count towards a suspension of the volume. If another node has served
	// the volume, the fault may be that node's. The leader then serves the volume next, and the node gets it back only
	// after a growing back-off (serverFailed).
	if !isExpected && v.server == c.self {
		if again := c.countEnding(v.id); again > c.now {
			within, wait := (c.now - again + endingsAge).Round(time.Second), (again - c.now).Round(time.Second)
			v.reason += fmt.Sprintf("; it is the %dth time in %v, and it is tried again in %v", maxEndings+1, within,
				wait)
			c.logEvent(event.VolumeWaits, v.id, ids.Node{}, event.Args{Case: event.Ended, Count: maxEndings + 1,
				Seconds: within.Seconds(), Wait: wait.Seconds()}.With(ev.Err))
			c.retryAt(v, again)
			c.failVolumeRequests(v, v.notServed())
			return
		}
	}
	c.logEvent(event.VolumeWaits, v.id, ids.Node{}, event.Args{Case: event.Ended}.With(ev.Err))
	c.serverFailed(v)
	if v.server != c.self && errors.Is(ev.Err, peer.ErrLost) {
		v.lost = v.server
	}
	// During a hand-over the epoch ends at once. No volume is reopened in a hand-over, so the hand-over would otherwise
	// wait for this volume until it times out, while the I/O of all other volumes is paused.
	if c.isHandingOver() || errors.Is(ev.Err, peer.ErrEpoch) && !errors.Is(ev.Err, peer.ErrGeneration) {
		c.endEpoch(v.reason)
		return
	}
	v.backOffReopen(c.common)
	c.awaitMirror(v, v.reason)
}

// countEnding records that a mirror has ended by itself, and returns when the volume may be tried again.
func (c *Core) countEnding(id ids.Volume) time.Duration {
	times := slices.DeleteFunc(c.endings[id], func(t time.Duration) bool { return c.now-t >= endingsAge })
	times = append(times, c.now)
	c.endings[id] = times
	if len(times) <= maxEndings {
		return c.now
	}
	return times[0] + endingsAge
}

// retryAt schedules, for the time t, the reopening of a volume that was suspended because its mirror failed repeatedly.
func (c *Core) retryAt(v *vol, t time.Duration) {
	v.retry = t
	if c.current.retryEndedAt == 0 || t < c.current.retryEndedAt {
		c.current.retryEndedAt = t
	}
}

// driveEnded reopens the volumes that were suspended because their mirror failed repeatedly, once their retry time has
// come.
func (c *Core) driveEnded() {
	const why = "a volume whose mirror ended again and again is tried once more"
	cur := c.current
	if cur.retryEndedAt == 0 {
		return
	}
	if c.now >= cur.retryEndedAt {
		cur.retryEndedAt = 0
		for _, v := range cur.list {
			switch {
			case v.retry == 0:
			case c.now < v.retry:
				c.retryAt(v, v.retry)
			case !c.mayReopenEnded(v):
				c.endEpoch(why)
				return
			default:
				v.retry = 0
				c.reopenVolume(v, why)
			}
		}
	}
	if cur.retryEndedAt != 0 {
		c.wakeAt(cur.retryEndedAt)
	}
}

// mayReopenEnded tells whether a volume that was suspended can be reopened without a new epoch.
func (c *Core) mayReopenEnded(v *vol) bool {
	return v.isClosed && !v.hasMemberOnNewNode(c.byID[v.id]) && !c.isHandingOver() && !c.isForcing(v.id) &&
		!c.isBeingDeleted(v.id)
}
