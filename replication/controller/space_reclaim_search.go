package controller

import (
	"cmp"
	"errors"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// reclaimSearch looks for something in one pool that can be deleted to free space. It looks at one replica or snapshot
// at a time.
type reclaimSearch struct {
	state      searchState
	scope      reclaimScope
	freed      bool // something was freed since the search began
	triedTrash bool // ReclaimTrash was sent
	isMeasured bool // MeasureSnapshots was sent, or is not needed

	usage SnapshotUsage // the answer to MeasureSnapshots

	// The list replicas has the volumes whose replicas in this pool may keep snapshot points that nobody needs. The
	// first one is being looked at.
	replicas []ids.Volume
	// The list receiving has the volumes whose replica in this pool is receiving a missed snapshot. The search skips
	// them, so as not to discard the transfer, unless hosts' writes wait for space: then they move to the list
	// replicas.
	receiving []ids.Volume
	deleted   []ids.ID // if replicas[0] is in the trash: its snapshots that were deleted

	// The list candidates has the snapshots that may be deleted for space and were not looked at yet. It is
	// made only when it is needed (isListed).
	isListed   bool
	candidates []*catalog.Snapshot
	newest     newestSnapshots // of those that were looked at
}

// searchState says what a search is doing.
type searchState uint8

const (
	// searchNext: it is about to look at the next replica, or at the next snapshot if no replica is left.
	searchNext searchState = iota
	// searchDropUnneeded: the replica of replicas[0] deletes the snapshot points that nobody needs, as its inventory
	// decides.
	searchDropUnneeded
	searchTrash         // the same for a replica of a volume in the trash, which has no inventory
	searchNeedsPoolSize // only newest snapshots would free space; the pool's size is needed to decide
	searchBusy          // a command or a proposal is under way
)

// newSearch finds the replicas in a pool that may keep snapshot points that nobody needs.
func (s *snapshotManager) newSearch(m *poolReclaim, scope reclaimScope) *reclaimSearch {
	q := &reclaimSearch{scope: scope, isMeasured: !s.measuresSnapshots}
	for _, tv := range s.volumesIn(m.place) {
		t := s.transfers[tv.ID]
		isTrashed := s.byID[tv.ID] == nil
		switch {
		case !isTrashed && !s.core.isServed(tv.ID) || s.isClean(m, tv.ID):
		case t.isSending() && t.current.to == m.place && len(m.writers) == 0:
			q.receiving = append(q.receiving, tv.ID)
		default:
			q.replicas = append(q.replicas, tv.ID)
		}
	}
	return q
}

// driveReclaims advances the search for space in each full pool, until the search ends or has to wait.
func (s *snapshotManager) driveReclaims() {
	for _, m := range s.reclaims {
		for m.search != nil && m.search.state != searchBusy {
			if s.now < m.retry.next {
				s.wakeAt(m.retry.next)
				break
			}
			if m.search.state == searchDropUnneeded && !s.hasDroppedUnneeded(m) {
				break // driveReclaims is called again when the inventory's step has ended
			}
			if m.search.state == searchNeedsPoolSize && !s.core.knowsSpace() {
				break // likewise when the nodes have answered
			}
			s.stepSearch(m)
		}
	}
}

// stepSearch advances the search for space in a full pool by one action. The search tries, in this order: snapshot
// points that nobody needs, volumes in the trash (if admins allow that), and snapshots that may be deleted for space.
// It ends once something was freed, or nothing is left to try.
func (s *snapshotManager) stepSearch(m *poolReclaim) {
	q := m.search
	switch {
	case !s.core.isFenced(m.place):
		s.endSearch(m, true) // the mirrors wait until the pool is back, or continue without it
	case s.now < m.nothingUntil && (m.nothingForWriters || len(m.writers) == 0):
		s.logNoSpace(m) // this writes an event only if writes wait, which may not have been so before
		s.endSearch(m, false)
	case m.undecided != nil:
		s.repeatDeletion(m)
	case q.state == searchTrash && len(q.deleted) > 0:
		x := q.deleted[0]
		q.deleted = q.deleted[1:]
		s.freePoint(m, q.replicas[0], x, func() { q.state = searchTrash })
	case q.state == searchNeedsPoolSize && !q.freed:
		s.reclaimNewestIfUseful(m)
	case q.state == searchDropUnneeded || q.state == searchTrash:
		s.freeDropped(m)
	case q.freed:
		s.endSearch(m, true) // first the waiting writes are tried again
	case len(q.replicas) > 0:
		s.searchReplica(m)
	case s.presentScope(m) == scopeUnneeded:
		s.endSearch(m, false)
	case s.view.ReclaimTrash && !q.triedTrash && s.presentScope(m) >= scopeHolders:
		s.reclaimTrash(m)
	case !q.isMeasured:
		s.measureSnapshots(m)
	case s.measuresSnapshots && q.usage.Reserve == 0 && len(m.writers) == 0:
		s.endSearch(m, false) // Nothing is urgent, so the next search may find out who has to pay.
	default:
		s.searchSnapshot(m)
	}
}

// searchReplica begins to examine the search's current replica, m.search.replicas[0].
func (s *snapshotManager) searchReplica(m *poolReclaim) {
	q, v := m.search, m.search.replicas[0]
	switch {
	case s.core.isInTrash(v):
		s.sendSearchCommand(m, peer.Command{Kind: peer.ListSnapshots, Volume: v}, func(ev CommandDone) {
			q.state = searchTrash
			for _, x := range ev.Answer.Points {
				_, isListed := snapshotIn(s.view, v, x.ID)
				if x.Index != 0 && !isListed && s.mayDropPoint(v, x) {
					q.deleted = append(q.deleted, x.ID)
				}
			}
		})
	case s.core.isHandingOver():
		s.freeDropped(m) // inventories are not looked at during a hand-over
	default:
		s.dropUnneededPoints(m, v)
	}
}

// dropUnneededPoints makes a replica delete all snapshot points that nobody needs. Its inventory knows which these are.
func (s *snapshotManager) dropUnneededPoints(m *poolReclaim, v ids.Volume) {
	m.search.state = searchDropUnneeded
	i := s.inventories[replicaKey{v, m.place}]
	givesLastState := len(m.writers) > 0 && s.hasLastState(v, m.place)
	if i == nil || !i.isKnown() || givesLastState || s.hasUnusedBase(v, m.place) {
		s.dropBase(v, m.place)
		if givesLastState {
			s.core.giveUpLastState(v, m.place)
		}
		s.refreshReplica(replicaKey{v, m.place})
		s.driveInventories()
	}
}

// hasDroppedUnneeded tells whether the search's current replica has deleted the snapshot points that nobody needs, or
// cannot do so now.
func (s *snapshotManager) hasDroppedUnneeded(m *poolReclaim) bool {
	i := s.inventories[replicaKey{m.search.replicas[0], m.place}]
	return i == nil || i.isDone() || i.retry.wait > 0 || i.rescuePause.wait > 0 || s.core.isHandingOver()
}

// freeDropped makes the search's current replica free the space of all its deleted snapshot points, and removes it from
// m.search.replicas.
func (s *snapshotManager) freeDropped(m *poolReclaim) {
	q := m.search
	v := q.replicas[0]
	q.replicas = q.replicas[1:]
	m.clean[v] = s.now
	s.freePoint(m, v, ids.ID{}, func() { q.state = searchNext })
}

// freePoint deletes a snapshot point of a replica and frees its space. If the parameter point is zero, it frees the
// space of all points that the replica has deleted before. The callback done runs after the answer, unless a lost
// session or a disk error has ended the search.
func (s *snapshotManager) freePoint(m *poolReclaim, v ids.Volume, point ids.ID, done func()) {
	if t := s.transfers[v]; t.isSending() && t.current.to == m.place {
		t.state = transfersDiscard
	}
	s.sendSearchCommand(m, peer.Command{Kind: peer.FreeSnapshot, Volume: v, Point: peer.SnapshotPoint{ID: point}},
		func(ev CommandDone) {
			done()
			if sizeOf(ev.Answer) > 0 {
				m.search.freed = true
				delete(m.clean, v)
			}
		})
}

// sendSearchCommand sends a command for the search to the node of the pool. A lost session, a refused epoch or a disk
// error ends the search. Any other answer goes to the callback answered.
func (s *snapshotManager) sendSearchCommand(m *poolReclaim, c peer.Command, answered func(CommandDone)) {
	m.search.state = searchBusy
	s.core.send(m.place, c, func(ev CommandDone) {
		switch {
		case errors.Is(ev.Err, peer.ErrLost) || errors.Is(ev.Err, peer.ErrEpoch):
			s.endSearch(m, true) // the mirrors wait until the pool is back, or continue without it
		case errors.Is(ev.Err, peer.ErrMedium):
			s.endSearch(m, m.search.freed) // the disk has failed, which the mirrors notice, too
		default:
			answered(ev)
		}
	})
}

// sizeOf returns the number of bytes in an answer to SnapshotSpace or FreeSnapshot.
func sizeOf(a peer.Response) int64 {
	if len(a.Points) != 1 {
		return 0
	}
	return a.Points[0].Size
}

// searchSnapshot asks how much space the deletion of the next candidate would free in this pool. If the deletion would
// free anything, the snapshot is deleted. The newest snapshot of a volume is only noted, and reclaimNewestIfUseful
// decides about it later.
func (s *snapshotManager) searchSnapshot(m *poolReclaim) {
	q := m.search
	x := s.nextCandidate(m)
	if x == nil && q.newest.largest != nil {
		q.state = searchNeedsPoolSize
		return
	}
	if x == nil {
		m.nothingUntil, m.nothingForWriters = s.now+emptySearchAge, len(m.writers) > 0
		s.logNoSpace(m)
		s.endSearch(m, false)
		return
	}
	s.sendSearchCommand(m, peer.Command{Kind: peer.SnapshotSpace, Volume: x.Volume,
		Point: peer.SnapshotPoint{ID: x.ID}},
		func(ev CommandDone) {
			q.state = searchNext
			frees := sizeOf(ev.Answer)
			tv, isThere := s.volumeAt(m.place, x.Volume)
			restoresReserve := q.usage.Reserve > 0 && frees >= q.usage.Reserve

			switch {
			case !isThere:
			case frees == 0 && (ev.Err != nil || !s.blocksSpace(q.usage, tv, x)):
				m.useless[x.ID] = ev.Err == nil
			case s.isNewest(x) && !restoresReserve:
				q.newest.add(x, frees)
			default:
				s.deleteIfReclaimable(m, x)
			}
		})
}

// deleteIfReclaimable deletes a candidate, unless it has gone or got a reader since it was listed, or space is being
// borrowed by now.
func (s *snapshotManager) deleteIfReclaimable(m *poolReclaim, candidate *catalog.Snapshot) {
	x, isListed := snapshotIn(s.view, candidate.Volume, candidate.ID)
	if isListed && !s.isKeptForReader(&x) && s.isInScope(m, x.Volume) {
		s.deleteForSpace(m, x)
	}
}

// repeatDeletion goes on with the deletion whose outcome is unknown. If the snapshot is still there, the present search
// must allow its deletion, too.
func (s *snapshotManager) repeatDeletion(m *poolReclaim) {
	x := m.undecided
	_, isListed := snapshotIn(s.view, x.Volume, x.ID)
	if isListed && !m.search.isMeasured {
		s.measureSnapshots(m)
		return
	}

	m.undecided = nil
	if isListed {
		s.deleteIfReclaimable(m, x)
	} else {
		s.freeDeleted(m, *x)
	}
}

// nextCandidate returns the next snapshot that may be deleted to free space in this pool, or nil.
func (s *snapshotManager) nextCandidate(m *poolReclaim) *catalog.Snapshot {
	q := m.search
	if !q.isListed {
		q.isListed, q.newest = true, newestSnapshots{}
		if q.usage.Reserve > 0 {
			q.candidates = s.holderOrder(m)
		} else {
			q.candidates = s.reclaimCandidates(m)
		}
	}

	for len(q.candidates) > 0 {
		x := q.candidates[0]
		q.candidates = q.candidates[1:]
		if m.useless[x.ID] {
			clear(m.useless) // only such snapshots are left, and they may free something by now
		}
		if _, isListed := snapshotIn(s.view, x.Volume, x.ID); isListed && s.isInScope(m, x.Volume) {
			return x
		}
	}
	return nil
}

// reclaimCandidates lists the snapshots that may be deleted to free space in a pool, the oldest first. Snapshots whose
// deletion would have freed nothing a moment ago, and the newest ones of volumes, come last. That order is used if
// the node does not say what they take.
func (s *snapshotManager) reclaimCandidates(m *poolReclaim) (out []*catalog.Snapshot) {
	now, isLate := s.clockNow(), map[ids.ID]bool{}
	for _, tv := range s.volumesIn(m.place) {
		list := s.view.Snapshots[tv.ID] // never changed in place
		for k := range list {
			if x := &list[k]; s.mayDeleteForSpace(tv, x, now) {
				out, isLate[x.ID] = append(out, x), m.useless[x.ID] || s.isNewest(x)
			}
		}
	}
	slices.SortFunc(out, func(a, b *catalog.Snapshot) int {
		if isLate[a.ID] != isLate[b.ID] {
			if isLate[a.ID] {
				return 1
			}
			return -1
		}
		if first := a.By == catalog.ByStandby; first != (b.By == catalog.ByStandby) {
			if first { // a standby can do without its base
				return -1
			}
			return 1
		}
		return cmp.Or(a.Time.Compare(b.Time), slices.Compare(a.ID[:], b.ID[:]))
	})
	return out
}

// deleteForSpace deletes a snapshot from the catalog, and then tells the full pool to free the snapshot's space. The
// state machine rejects the deletion if the snapshot is locked or in use by then.
func (s *snapshotManager) deleteForSpace(m *poolReclaim, x catalog.Snapshot) {
	m.search.state = searchBusy
	why := reclaimableOrigin(&x)
	// A standby's base is nobody's history.
	isLoss := x.By != catalog.ByStandby
	drop := catalog.DropSnapshot{Epoch: s.epoch, Volume: x.Volume, Snapshot: x.ID, ForSpace: isLoss}
	s.core.propose(drop, func(d Decided) {
		m.search.state = searchNext
		switch {
		case errors.Is(d.Err, catalog.ErrUnknown):
			m.undecided = &x
			m.retry.increase(s.now, s.cfg.RetryMin, s.cfg.RetryMax)
		case d.Err == nil:
			s.logEvent(event.SnapshotReclaimed, x.Volume, m.place.Node, event.Args{Case: why, Snapshot: x.Name})
			s.freeDeleted(m, x)
		}
	})
}

// freeDeleted makes the pool free the space of a snapshot that was deleted. After that the waiting writes are tried
// again, even if little was freed.
func (s *snapshotManager) freeDeleted(m *poolReclaim, x catalog.Snapshot) {
	m.retry = backoff{}
	for _, y := range s.view.Snapshots[x.Volume] { // the space may belong to another snapshot now
		delete(m.useless, y.ID)
	}
	q := m.search
	s.freePoint(m, x.Volume, x.ID, func() { q.state, q.freed = searchNext, true })
}

// endSearch ends a search, and tells the mirrors that hold writes whether space was freed.
func (s *snapshotManager) endSearch(m *poolReclaim, isMade bool) {
	m.search = nil
	s.answerWriters(m, isMade)
}
