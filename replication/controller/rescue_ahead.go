package controller

import (
	"errors"
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// A replica outside of the in-sync set is ahead if it proves that the members have lost acknowledged writes: the
// members' disks were reverted to an earlier state, and the volume was then served without this replica. Such a replica
// is rescued before anything changes or deletes it: its content becomes a snapshot, and admins are told (invariant 46;
// DESIGN.md, "A replica that is ahead").

// nextSeq returns the highest write-intent sequence number of any member, plus one.
func (set judgedSet) nextSeq() (next uint64) {
	for _, m := range set.members {
		next = max(next, uint64(m.Replica.Seq)+1)
	}
	return next
}

// nextSeqToRecord returns the first write-intent sequence number that no member has yet. RecordServed stores it as
// NextIntentSeq of the absent replicas, so that a replica that is ahead can be recognized later. The result is 0 if the
// catalog would not store the number.
func nextSeqToRecord(tv *catalog.Volume, set judgedSet) uint64 {
	if next := set.nextSeq(); tv.AcceptsNextIntentSeq(next) {
		return next
	}
	return 0
}

// needsRescue tells whether the replica at p is ahead or has diverged, and is not rescued yet.
func (s *snapshotManager) needsRescue(tv *catalog.Volume, p catalog.Place) bool {
	if s.hasDiverged(tv, p) {
		return s.isUnrescued(tv, p)
	}
	return s.isAhead(tv, p, s.nextSeqOf(tv, p)) && !s.isRescued(tv, p)
}

// isAhead tells whether the replica at p proves that the members have lost writes. The parameter next is the first
// write-intent sequence number that the members did not have when the volume was served without this replica. If the
// replica has recorded that all members once had this number or a higher one, they must have lost it since.
func (s *snapshotManager) isAhead(tv *catalog.Volume, p catalog.Place, next uint64) bool {
	if next == 0 {
		return false
	}
	k, rep, _ := s.core.assessReplica(tv, p)
	return (k == good || k == stale) && uint64(knownDurable(tv, &rep)) >= next
}

// driveRescue does the next step in the rescue of a replica whose snapshot points are known. The rescue keeps the
// replica's last state as a snapshot; that is the snapshot point which every replica makes before a resync. An
// unfinished copy gets no snapshot, because its content is inconsistent.
func (s *snapshotManager) driveRescue(i *inventory, tv *catalog.Volume) {
	p := i.replica.place
	b, _ := tv.StaleReplicaIn(p.Pool)
	point := peer.SnapshotPoint{ID: lastState(tv, p)}
	at := slices.IndexFunc(i.points, func(x peer.SnapshotPoint) bool { return x.ID == point.ID })
	switch {
	case s.hasDiverged(tv, p):
		s.rescueDiverged(i, tv)
	case s.now < i.rescuePause.next:
		s.rescueLater(i)
	case !b.Complete():
		s.proposeForInventory(i, inventoryProposesFind, s.rescueCommand(tv, p, peer.SnapshotPoint{}))
	case catalog.AtSnapshotLimit(s.view.Snapshots[tv.ID]):
		s.rescueFailed(i, fmt.Errorf("the volume has %d snapshots, and can have no more", catalog.MaxSnapshots))
		s.rescueLater(i)
	case at < 0:
		i.settled = ids.ID{}
		s.sendPointCommand(i, peer.Command{Kind: peer.BeginSnapshot, Point: point},
			func(peer.Response) { s.settleRescued(i, point) })
	case i.settled != point.ID:
		s.settleRescued(i, point)
	default:
		s.proposeForInventory(i, inventoryProposesFind, s.rescueCommand(tv, p, i.points[at]))
	}
}

// rescueLater schedules the next step of an inventory for when the back-off after a failed rescue has expired.
func (s *snapshotManager) rescueLater(i *inventory) {
	i.retry.next = max(s.now, i.rescuePause.next)
	s.wakeAt(i.retry.next)
	s.enqueueInventory(i)
}

// rescueFailed is called when a command that lists or changes a replica's snapshot points (a step of its inventory) has
// failed. If the replica waits for its rescue, admins are told once that writes are lost: the rescue may not succeed
// without their help. A lost session is no failure of the rescue.
func (s *snapshotManager) rescueFailed(i *inventory, err error) {
	tv, p := s.byID[i.replica.volume], i.replica.place
	if tv == nil || !s.needsRescue(tv, p) || errors.Is(err, peer.ErrLost) || errors.Is(err, peer.ErrEpoch) {
		return
	}
	if s.hasDiverged(tv, p) {
		s.divergedFailed(i, tv, err)
		return
	}
	if i.rescuePause.wait == 0 {
		s.emit(LogEvent{s.lostWritesEvent(tv, p, event.Args{Case: event.Failed,
			Count: catalog.MaxSnapshots}.With(err))})
	}
	i.rescuePause.increase(s.now, resyncMin, resyncMax)
}

// settleRescued makes the snapshot point of a rescue durable. After that the replica is asked for its points again.
func (s *snapshotManager) settleRescued(i *inventory, point peer.SnapshotPoint) {
	s.sendPointCommand(i, peer.Command{Kind: peer.PersistSnapshot, Point: point}, func(peer.Response) {
		i.settled = point.ID
		i.outdate()
	})
}

// rescueCommand returns the command that rescues the replica at p. If point is zero, no snapshot is kept.
func (s *snapshotManager) rescueCommand(tv *catalog.Volume, p catalog.Place,
	point peer.SnapshotPoint) catalog.RescueReplica {
	r := catalog.RescueReplica{Epoch: s.epoch, Volume: tv.ID, Pool: p.Pool}
	if !point.ID.IsZero() {
		r.Snapshot, r.Size, r.Name = point.ID, point.Size, catalog.RescuedName(point.ID)
		r.Note = "what the replica on node " + s.nodeName(p.Node) + " had when the volume went on without it, from " +
			"an earlier state"
		if s.hasDiverged(tv, p) {
			r.Note = "what the replica on node " + s.nodeName(p.Node) + " had; the volume was forced to another one"
		}
	}
	r.Event = catalog.EntryOf(s.lostWritesEvent(tv, p, event.Args{Snapshot: r.Name}))
	return r
}

// lostWritesEvent returns the event that a volume lacks writes which the replica at p has.
func (s *snapshotManager) lostWritesEvent(tv *catalog.Volume, p catalog.Place, a event.Args) event.Event {
	a.Volume, a.IsShare = tv.Name, tv.Share
	if a.Case == "" && s.hasDiverged(tv, p) {
		a.Case = event.Diverged
	}
	return s.withNames(event.Event{Kind: event.VolumeStale, Volume: tv.ID, Node: p.Node, Args: a})
}

// awaitsRescue tells whether the resync of a replica has to wait, because the replica is not rescued yet.
func (c *Core) awaitsRescue(tv *catalog.Volume, rs *resync, p catalog.Place) bool {
	if c.awaitsDiverged(tv, rs, p) {
		return true
	}
	if !c.snapshots.needsRescue(tv, p) {
		return false
	}
	rs.block(CauseRescue,
		"it has writes that the other replicas have lost, and is not changed before a snapshot keeps them")
	c.current.resync.dueBy(c.now + resyncMin)
	return true
}

// rescueLeaving is called for a replica that is to leave, and needs a rescue first. The rescue is abandoned without a
// snapshot if the replica has answered only with errors for a long time, or if an admin has discarded its writes. The
// catalog must record that the rescue was abandoned before the replica leaves. Otherwise the leader would take the
// replica for an unrescued former replica, and list it again by RecallReplica. The result says whether a command was
// proposed.
func (c *Core) rescueLeaving(v *vol, tv *catalog.Volume, p catalog.Place) bool {
	s := c.snapshots
	b, _ := tv.StaleReplicaIn(p.Pool)
	switch i := s.inventories[replicaKey{tv.ID, p}]; {
	case !s.isSilent(i) && (i == nil || !i.isDiscarded):
		return false
	case b.Ahead: // a second Rescue would change nothing
		s.giveUpRescue(tv, p)
		return false
	}
	c.proposeChange(v, nil, s.rescueCommand(tv, p, peer.SnapshotPoint{}))
	return true
}

// rescueFormerReplica does the next step for a former replica that is ahead, instead of deleting it. The catalog lists
// it as a replica again (RecallReplica), until another replica has received its rescue snapshot.
//
// If the catalog has no NextIntentSeq for the former replica, a rescue is impossible, and admins are only told of the
// lost writes.
func (c *Core) rescueFormerReplica(k *retryTask, tv *catalog.Volume, p catalog.Place) {
	if c.snapshots.hasDiverged(tv, p) {
		return // recallDiverged lists it in the catalog again, for its rescue
	}
	if b, _ := tv.StaleReplicaIn(p.Pool); b.NextIntentSeq == 0 {
		c.snapshots.giveUpRescue(tv, p)
		return
	}

	c.recallReplica(k, tv, p)
}
