package controller

import (
	"errors"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// alignInventory does the next step to make the snapshot points that a replica keeps agree with the catalog. (A point
// is an instant whose content the replica keeps; a snapshot is a point that the catalog lists.) If the replica's points
// are not known, it is asked for them first.
func (s *snapshotManager) alignInventory(i *inventory) {
	tv, p := s.byID[i.replica.volume], i.replica.place
	if tv == nil || !s.core.isServed(tv.ID) || !slices.Contains(tv.Replicas, p) {
		delete(s.inventories, i.replica)
		return
	}
	verdict, rep, _ := s.core.assessReplica(tv, p)
	isForeign := verdict == foreign
	switch {
	case verdict == unfenced:
		return // refreshNode is called when the next session is open, and refreshPool when the pool is fenced later
	case isForeign && s.core.isMisplaced(tv, p):
		return // the replica is asked when it is relocated; until then the catalog keeps its snapshots on record
	case isForeign && s.core.mayBeMisplaced(tv, p): // keep its snapshots in the catalog while it is looked for
		i.retry.increase(s.now, resyncMin, resyncMin)
		s.wakeAt(i.retry.next)
		s.enqueueInventory(i)
		return
	case isForeign && (rep.Spec.Volume.IsZero() || rep.Foreign):
		i.state, i.points = pointsUnreadable, nil
		s.keepFailed(i, ErrUnusable)
	case !i.isKnown():
		s.sendPointCommand(i, peer.Command{Kind: peer.ListSnapshots}, func(a peer.Response) {
			s.notePoints(i,
				a.Points)
		})
		return
	case s.needsRescue(tv, p):
		s.driveRescue(i, tv)
		return
	case s.pendingKeep(i.replica) != nil:
		s.driveKeep(i, s.pendingKeep(i.replica))
		return
	}
	i.rescuePause = backoff{}
	s.alignPoints(i, tv, isForeign)
}

// alignPoints does the next step for a replica whose snapshot points are known. Points that are snapshots get their
// index in the catalog, points that nobody needs are dropped, and the catalog learns which snapshots are complete on
// the replica (invariant 22).
func (s *snapshotManager) alignPoints(i *inventory, tv *catalog.Volume, isForeign bool) {
	v, p := tv.ID, i.replica.place
	i.unlisted = 0
	var whole []ids.ID
	for k := range i.points {
		x := &i.points[k]
		listed, isSnapshot := snapshotIn(s.view, v, x.ID)
		switch {
		case !isSnapshot:
			s.handleUnlistedPoint(i, tv, isForeign, *x)
		case !x.Complete && len(listed.CompleteIn) == 0 && !s.transfers[v].isSendingTo(p):
			s.dropPoint(i, x.ID) // no replica has the rest of the snapshot, so this partial copy only wastes space
		case x.Lineage != s.view.Lineage || x.Index != listed.Index:
			// The catalog was restored from a backup that lists the snapshot. From now on the snapshot belongs to the
			// restored catalog's history. Otherwise, once it is deleted, the replica's snapshot point would look like a
			// snapshot that the backup did not know, and would be listed again. This also holds for a foreign replica,
			// until it is recreated or has left.
			named := peer.SnapshotPoint{ID: x.ID, Lineage: s.view.Lineage, Index: listed.Index}
			s.sendPointCommand(i, peer.Command{Kind: peer.LabelSnapshot, Point: named}, func(peer.Response) {
				x.Lineage, x.Index = named.Lineage, named.Index
			})
		case x.Complete:
			whole = append(whole, x.ID)
		}
		if i.work != inventoryIdle {
			return
		}
	}
	if rs := s.core.resyncTo(v, p.Node); rs != nil && rs.recreating {
		return // the replica is being recreated: it is asked for its snapshot points again when the resync ends
	}
	if slices.ContainsFunc(s.view.Snapshots[v], func(x catalog.Snapshot) bool {
		return slices.Contains(x.CompleteIn, p.Pool) != slices.Contains(whole, x.ID)
	}) {
		s.proposeForInventory(i, inventoryProposesWhole, catalog.SetCompleteSnapshots{Epoch: s.epoch, Volume: v,
			Pool:      p.Pool,
			Snapshots: whole})
		return
	}
	s.missing.dueFor(s.common, v)
	if !i.aligned || isForeign { // a foreign replica is recreated, or leaves, only after its snapshots are listed
		i.aligned = true
		s.core.resyncsDue(i.replica.volume)
		s.core.placesDue(i.replica.volume)
		s.wakeAt(s.now)
	}
}

// handleUnlistedPoint handles a snapshot point that the catalog does not list. Most such points are dropped. Two kinds
// are instead added to the catalog as snapshots, so that admins can decide about them: a snapshot from before a restore
// of the catalog, and the state from before a resync of a replica that volume force has chosen.
func (s *snapshotManager) handleUnlistedPoint(i *inventory, tv *catalog.Volume, isForeign bool, x peer.SnapshotPoint) {
	isOfOtherCatalog := x.Index != 0 && x.Lineage != s.view.Lineage && !s.view.HasListed(x.ID, x.Lineage, x.Index)
	switch {
	case isForeign && !isOfOtherCatalog: // the snapshot point stays until the replica has rejoined, or is recreated
	case s.isLastState(i, tv, x):
		switch {
		// The snapshot point stays until the replica is in sync again.
		case !hasPlaceOn(tv.InSync, i.replica.place.Node):
		case i.settled != x.ID: // volume force has chosen this replica: admins must see its former state
			s.sendPointCommand(i, peer.Command{Kind: peer.PersistSnapshot, Point: peer.SnapshotPoint{ID: x.ID}},
				func(peer.Response) {
					i.settled = x.ID
				})
		default:
			s.proposeFoundSnapshot(i, x)
		}
	case s.mayDropPoint(tv.ID, x):
		s.dropPoint(i, x.ID)
	case isOfOtherCatalog && x.Complete && !s.proposeFoundSnapshot(i, x):
		i.unlisted++
	}
}

// dropPoint tells a replica to delete a snapshot point.
func (s *snapshotManager) dropPoint(i *inventory, id ids.ID) {
	s.sendPointCommand(i, peer.Command{Kind: peer.DropSnapshot, Point: peer.SnapshotPoint{ID: id}},
		func(peer.Response) {
			i.dropped = s.now
			i.points = slices.DeleteFunc(i.points, func(y peer.SnapshotPoint) bool { return y.ID == id })
		})
}

// proposeFoundSnapshot adds to the catalog a snapshot point that a replica has. It returns false if the volume can have
// no more snapshots, or if the catalog has refused this one. The replica then keeps the point, and this is tried again
// when the volume's snapshots change.
func (s *snapshotManager) proposeFoundSnapshot(i *inventory, x peer.SnapshotPoint) bool {
	v := i.replica.volume
	if catalog.AtSnapshotLimit(s.view.Snapshots[v]) || slices.Contains(i.refused, x.ID) {
		return false
	}
	s.proposeForInventory(i, inventoryProposesFind, catalog.AddFoundSnapshot{Epoch: s.epoch, Volume: v, Snapshot: x.ID,
		Size: x.Size,
		Pool: i.replica.place.Pool})
	return true
}

// sendPointCommand sends a replica a command about its snapshot points. The callback done gets the answer, unless the
// answer is an error, or the list of the replica's points is out of date and will be read again anyway.
func (s *snapshotManager) sendPointCommand(i *inventory, c peer.Command, done func(peer.Response)) {
	i.work = inventoryCallsReplica
	s.busy++
	c.Volume = i.replica.volume
	readings := i.readings
	s.core.send(i.replica.place, c, func(ev CommandDone) {
		s.endInventoryStep(i)
		if ev.Err != nil {
			s.pointCommandFailed(i, c.Kind)
			s.rescueFailed(i, ev.Err)
			s.keepFailed(i, ev.Err)
			return
		}
		if c.Kind == peer.DropSnapshot {
			s.noteFreed(i.replica.place)
		}
		if i.readings == readings {
			done(ev.Answer)
		}
		i.retry, i.failingSince = backoff{}, -1
	})
}

// pointCommandFailed is called when a command about snapshot points has failed. The replica is asked for its points
// again after a pause.
func (s *snapshotManager) pointCommandFailed(i *inventory, k peer.Kind) {
	i.outdate()
	if k == peer.ListSnapshots {
		i.state = pointsUnread
	}
	if i.failingSince < 0 {
		i.failingSince = s.now
	}
	if s.isSilent(i) {
		s.core.resyncsDue(i.replica.volume)
		s.core.placesDue(i.replica.volume)
	}
	i.retry.increase(s.now, s.cfg.RetryMin, resyncMax)
}

// endInventoryStep is called when a command or a proposal about a replica's snapshot points has ended. It queues the
// inventory again for its next action.
func (s *snapshotManager) endInventoryStep(i *inventory) {
	s.busy--
	i.work = inventoryIdle
	s.enqueueInventory(i)
}

// notePoints stores the list of snapshot points that a replica has returned. Other replicas may have waited for this
// list before they could be removed or recreated.
func (s *snapshotManager) notePoints(i *inventory, points []peer.SnapshotPoint) {
	isFirst, before := !i.hasListed(), i.corrupt
	i.state, i.points, i.corrupt = pointsCurrent, points, nil
	for _, x := range points {
		if x.Corrupt {
			i.corrupt = append(i.corrupt, x.ID)
		}
	}
	if len(i.corrupt) > 0 && s.corruptRecheckAt == 0 {
		s.corruptRecheckAt = s.now + corruptRecheckInterval
	}
	if isFirst || len(i.corrupt) > 0 || !slices.Equal(before, i.corrupt) {
		s.core.placesDue(i.replica.volume)
		s.core.resyncsDue(i.replica.volume)
	}
}

// proposeForInventory proposes a command about what a replica has: AddFoundSnapshot or SetCompleteSnapshots.
func (s *snapshotManager) proposeForInventory(i *inventory, work inventoryWork, b catalog.Body) {
	i.work = work
	s.busy++
	s.core.propose(b, func(ev Decided) {
		s.endInventoryStep(i)
		if resultOf(ev.Err) == rejected {
			s.rescueFailed(i, ev.Err)
			s.keepFailed(i, ev.Err)
		}
		found, isFind := b.(catalog.AddFoundSnapshot)
		switch {
		case ev.Err == nil:
		case isFind && errors.Is(ev.Err, catalog.ErrRejected): // only this snapshot point is skipped
			i.refused = append(i.refused, found.Snapshot)
		default:
			i.retry.increase(s.now, s.cfg.RetryMin, resyncMax)
		}
	})
}

// isCommitting tells whether the catalog is about to list a new snapshot of a volume. No SetCompleteSnapshots may be
// proposed then. That command replaces the whole list of a replica's snapshots, and would not include the new one. If
// it were committed after the new snapshot, the catalog would wrongly record that the replica lacks this snapshot.
func (s *snapshotManager) isCommitting(v ids.Volume) bool {
	return slices.ContainsFunc(s.jobs, func(t *snapshotJob) bool {
		return (t.state == jobCommitting || t.state == jobProposed) && t.hasVolume(v)
	})
}

// isSettingWhole tells whether a SetCompleteSnapshots for one of the job's volumes is in flight. The job's new
// snapshots are not proposed until that command is decided.
func (s *snapshotManager) isSettingWhole(t *snapshotJob) bool {
	for _, i := range s.inventories {
		if i.work == inventoryProposesWhole && t.hasVolume(i.replica.volume) {
			return true
		}
	}
	return false
}
