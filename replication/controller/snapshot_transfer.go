package controller

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// transferQueue sends the snapshots of one volume to members that have missed them, one at a time, the newest first.
// See "Snapshots that replicas have missed" in DESIGN.md.
type transferQueue struct {
	volume  ids.Volume
	state   transfersState
	current transfer // the transfer under way, if state says that there is one
	last    transfer // the one before it, if it succeeded
	// The list failed has the transfers that were set aside after they failed. They are tried again when all other
	// snapshots have arrived, after longBackoff. Their field base is zero.
	failed []transfer
	// The field base is the temporary snapshot point with which the newest snapshot is compared, so that only the
	// difference is sent.
	base        temporaryPoint
	full        catalog.Place // the place where the last transfer found no space; zero: it found space
	err         string        // why the last transfer failed, for admins; empty: it succeeded
	retry       backoff
	longBackoff backoff   // the pause without a temporary snapshot point, after transfers have failed again and again
	spaceWait   spaceWait // delays transfers after one has found a pool full
	// baseSpaceWait delays the next temporary snapshot point until there is free space. The wait begins when such a
	// point could not be made for lack of space, or was deleted to free space.
	baseSpaceWait spaceWait
}

// transfersState says what a volume's leader does at present to send snapshots to replicas that missed them.
type transfersState uint8

const (
	transfersIdle transfersState = iota // no snapshot is being sent
	transfersBase                       // a temporaryPoint is being made, to compare the next snapshot with
	transfersSend                       // the snapshot in transferQueue.current is being sent
	// transfersDiscard: a snapshot is being sent, but what has arrived was deleted, because hosts' writes needed the
	// space.
	transfersDiscard
)

// transfer is a snapshot that is sent to a replica.
type transfer struct {
	snapshot ids.ID
	to       catalog.Place
	base     ids.ID // a snapshot point that sender and receiver both have; only the difference is sent
}

// temporaryPrefix begins the id of each temporaryPoint, so that no later leader takes one for a state that admins need.
const temporaryPrefix = "base"

// temporaryPoint is a snapshot point that the catalog never lists. It is the base for the incremental transfer of a
// snapshot, if no newer snapshot can serve as the base.
type temporaryPoint struct {
	id    ids.ID // zero: there is none
	pools []ids.Pool
}

const (
	// maxTransfers is how many snapshots are sent at the same time, each of another volume. It is also how many
	// volumes may have a temporary snapshot point for that.
	maxTransfers = 4
	// transferMin and transferMax bound the pause after a failed transfer. When the pause has reached transferMax, or
	// if there was no space, the temporary snapshot point is deleted, because its copy-on-write costs hosts as much as
	// that of a snapshot. The pause then goes on doubling, up to maxCopyBackoff.
	transferMin, transferMax = time.Second, time.Minute
)

// isSending tells whether a snapshot is being sent.
func (t *transferQueue) isSending() bool {
	return t != nil && (t.state == transfersSend || t.state == transfersDiscard)
}

// isSendingTo tells whether a snapshot is being sent to the replica at p.
func (t *transferQueue) isSendingTo(p catalog.Place) bool { return t.isSending() && t.current.to == p }

// mayFill tells whether a transfer may be what fills the pool at p: a snapshot is being sent to the replica there, or
// the last transfer has found the pool full.
func (t *transferQueue) mayFill(p catalog.Place) bool {
	return t != nil && (t.isSending() && t.current.to == p || t.full == p)
}

// hasBaseIn reports whether a pool has the temporary snapshot point of the transfers.
func (t *transferQueue) hasBaseIn(pool ids.Pool) bool {
	return t != nil && slices.Contains(t.base.pools, pool)
}

// waitsForSpace tells whether the next transfer waits until a pool has space.
func (t *transferQueue) waitsForSpace() bool {
	return t != nil && t.state == transfersIdle && (t.spaceWait.isWaiting() || t.baseSpaceWait.isWaiting())
}

// driveTransfers sends members the snapshots that they lack (invariant 24).
func (s *snapshotManager) driveTransfers() {
	if s.core.isHandingOver() {
		return
	}
	volumes, isFull := s.missing.beginAny(s.common)
	if volumes == nil {
		return
	}
	if isFull {
		maps.DeleteFunc(s.transfers, func(id ids.Volume, t *transferQueue) bool {
			return s.byID[id] == nil && !t.isSending()
		})
	}
	s.countTransfers()
	before := len(s.jobs)
	for tv := range volumes {
		t := s.transfers[tv.ID]
		if t == nil && len(s.view.Snapshots[tv.ID]) > 0 {
			t = &transferQueue{volume: tv.ID}
			s.transfers[tv.ID] = t
		}
		if t != nil && t.state == transfersIdle && s.core.isServed(tv.ID) {
			s.transferNext(t, tv)
		}
	}
	s.wakeAt(s.missing.at)
	if len(s.jobs) > before {
		s.driveSnapshotJobs()
	}
}

// countTransfers counts the transfers that are under way, and the temporary snapshot points.
func (s *snapshotManager) countTransfers() {
	s.active = slices.DeleteFunc(s.active, func(t *transferQueue) bool {
		return s.transfers[t.volume] != t || t.state == transfersIdle && t.base.id.IsZero()
	})
	s.sending, s.bases = 0, 0
	for _, t := range s.active {
		if t.isSending() {
			s.sending++
		}
		if s.byID[t.volume] != nil && (t.state == transfersBase || !t.base.id.IsZero() &&
			!s.core.isResyncing(t.volume)) {
			s.bases++
		}
	}
}

// activate changes the state of an idle transferQueue, and has countTransfers count it.
func (s *snapshotManager) activate(t *transferQueue, state transfersState) {
	if t.state = state; !slices.Contains(s.active, t) {
		s.active = append(s.active, t)
	}
}

// transferNext begins the next transfer of a volume, if that is possible now. Live data is copied first: no snapshot
// is sent while a replica is being brought back into the in-sync set.
func (s *snapshotManager) transferNext(t *transferQueue, tv *catalog.Volume) {
	if tv.Rollback != nil && tv.Rollback.Discard && !t.base.id.IsZero() { // the point would keep the discarded state
		t.base = temporaryPoint{}
		s.refreshVolume(tv.ID)
	}
	if s.core.isGrowing(tv.ID) || s.core.isResyncing(tv.ID) || tv.Rollback != nil {
		return // transfers are checked again when the resize, resync or rollback ends
	}
	i, to, isCurrent := s.nextMissing(tv, t.failed)
	if i < 0 && len(t.failed) > 0 { // all others have arrived
		t.failed = nil
		i, to, isCurrent = s.nextMissing(tv, nil)
		if i >= 0 {
			s.beginLongBackoff(t)
			s.missing.dueBy(t.retry.next)
			s.refreshVolume(tv.ID)
			return
		}
	}
	switch {
	case i < 0:
		t.err, t.full, t.longBackoff, t.spaceWait, t.baseSpaceWait = "", catalog.Place{}, backoff{}, spaceWait{},
			spaceWait{}
		if !t.base.id.IsZero() {
			t.base = temporaryPoint{}
			s.refreshVolume(tv.ID) // the replicas then delete the temporary snapshot point
		}
		return
	case !isCurrent:
		return // when the replica has answered, missing.dueFor is called
	case s.now < t.retry.next:
		s.missing.dueBy(t.retry.next)
		return
	case s.sending >= maxTransfers:
		s.missing.wait(ids.Node{}, tv.ID)
		return
	case !s.core.hasSpaceAgain(&t.spaceWait, s.missing.dueBy):
		return
	}
	x := s.view.Snapshots[tv.ID][i]
	base := s.baseFor(t, tv, i, to)
	if base.IsZero() {
		s.makeBase(t, x.ID)
		return
	}
	s.activate(t, transfersSend)
	t.current = transfer{x.ID, to, base}
	s.sending++
	s.emit(TransferSnapshot{Epoch: s.epoch, Snapshot: x, Base: base, From: s.sourcesFor(tv, &x, to), To: to.Node,
		Older: s.newestBefore(tv, i, to)})
}

// newestBefore returns the newest snapshot before the i-th one that the replica at p has, or zero.
func (s *snapshotManager) newestBefore(tv *catalog.Volume, i int, p catalog.Place) ids.ID {
	for _, x := range slices.Backward(s.view.Snapshots[tv.ID][:i]) {
		if slices.Contains(x.CompleteIn, p.Pool) {
			return x.ID
		}
	}
	return ids.ID{}
}

// makeBase queues a job that makes a temporary snapshot point, to serve as the base for the incremental transfer of a
// snapshot.
func (s *snapshotManager) makeBase(t *transferQueue, snapshot ids.ID) {
	if !s.core.hasSpaceAgain(&t.baseSpaceWait, s.missing.dueBy) {
		return
	}
	if s.bases >= maxTransfers && t.base.id.IsZero() {
		s.missing.wait(ids.Node{}, t.volume) // until another volume does not need its temporary snapshot point any more
		return
	}
	s.bases++
	s.activate(t, transfersBase)
	s.jobs = append(s.jobs, &snapshotJob{base: t, arrivedAt: s.now, request: Snapshot{Volumes: []ids.Volume{t.volume},
		Template: catalog.TakeSnapshot{Group: snapshot}}})
}

// endBase is called when a temporary snapshot point was made, or could not be made.
func (s *snapshotManager) endBase(k *snapshotJob, err error) {
	t := k.base
	k.base, t.state = nil, transfersIdle
	switch {
	case err == nil:
		t.base = temporaryPoint{k.points[0].ID, k.points[0].Settled}
	case errors.Is(err, peer.ErrNoSpace) && s.byID[t.volume] != nil:
		t.err = fault.ShortMessage(err)
		t.baseSpaceWait.begin(s.now, poolsOf(s.byID[t.volume].InSync), 0)
	default:
		t.err = fault.ShortMessage(err)
		t.retry.increase(s.now, transferMin, transferMax)
	}
	s.missing.dueFor(s.common, t.volume)
}

// sourcesFor lists the nodes from which a snapshot can be sent to a replica, this node first. Nodes on which the
// snapshot is corrupt are left out. A node that is offline is listed, because it may have bytes that the others cannot
// read.
func (s *snapshotManager) sourcesFor(tv *catalog.Volume, x *catalog.Snapshot, to catalog.Place) (out []ids.Node) {
	has := intactPools(x, s.corruptPools(tv))
	for _, p := range tv.Replicas {
		switch {
		case p == to || !slices.Contains(has, p.Pool):
		case p.Node == s.self:
			out = slices.Insert(out, 0, p.Node)
		default:
			out = append(out, p.Node)
		}
	}
	return out
}

// nextMissing finds the newest snapshot that a member lacks and can get. It skips the transfers in the parameter
// without. The result i is the index of the snapshot in the volume's list, or -1 if there is none. The result isCurrent
// is false while the member is being asked for its snapshot points, because it may have the snapshot by now.
func (s *snapshotManager) nextMissing(tv *catalog.Volume, without []transfer) (i int, to catalog.Place,
	isCurrent bool) {
	list, damage := s.view.Snapshots[tv.ID], s.corruptPools(tv)
	find := func(isWanted func(*catalog.Snapshot) bool) (int, catalog.Place, bool) {
		for i := len(list) - 1; i >= 0; i-- {
			if !isWanted(&list[i]) {
				continue
			}
			for _, p := range s.membersLacking(tv, &list[i], damage) {
				if s.core.isFenced(p) && !slices.Contains(without, transfer{snapshot: list[i].ID, to: p}) {
					k := s.inventories[replicaKey{tv.ID, p}]
					return i, p, k != nil && k.isKnown() && k.isDone()
				}
			}
		}
		return -1, to, true
	}
	// New replicas of clones wait for the snapshots that they read, so these are sent first.
	if s.cloneSources != nil {
		if i, to, isCurrent := find(func(x *catalog.Snapshot) bool { return s.cloneSources[x.ID] }); i >= 0 {
			return i, to, isCurrent
		}
	}
	return find(func(*catalog.Snapshot) bool { return true })
}

// membersLacking lists the members that lack a snapshot and can get it from another replica.
func (s *snapshotManager) membersLacking(tv *catalog.Volume, x *catalog.Snapshot,
	damage map[ids.ID][]ids.Pool) (out []catalog.Place) {
	has := intactPools(x, damage)
	for _, p := range tv.InSync {
		if !slices.Contains(has, p.Pool) && !tv.Leaves(p.Node) && s.hasSource(tv.Replicas, has, p) {
			out = append(out, p)
		}
	}
	return out
}

// isReceiving tells whether the member on a node lacks snapshots that it is going to get. The result is false while
// the volume's transfers fail or wait for space, so that nobody waits for what may never arrive.
func (s *snapshotManager) isReceiving(tv *catalog.Volume, n ids.Node) bool {
	t := s.transfers[tv.ID]
	if n.IsZero() || t != nil && (t.err != "" || t.waitsForSpace()) {
		return false
	}

	damage := s.corruptPools(tv)
	return slices.ContainsFunc(s.view.Snapshots[tv.ID], func(x catalog.Snapshot) bool {
		return hasPlaceOn(s.membersLacking(tv, &x, damage), n)
	})
}

// hasSource tells whether some reachable replica can send a snapshot. The parameter pools lists the pools that have the
// snapshot. The replica at p is not counted, because it is the one that is to get the snapshot.
func (s *snapshotManager) hasSource(replicas []catalog.Place, pools []ids.Pool, p catalog.Place) bool {
	return slices.ContainsFunc(replicas, func(q catalog.Place) bool {
		return q != p && slices.Contains(pools, q.Pool) && s.core.isFenced(q)
	})
}

// baseFor chooses the snapshot point with which the i-th snapshot is compared, so that only the difference is sent to
// p. The best choice is the next newer snapshot that both p and a sending replica have, because it differs least. If
// there is none, it is the temporary point. The result is zero if the temporary point has to be made first.
//
// If no member has the snapshot, it dates from before a volume force. Then the only base that both p and a sending
// replica have may be an older snapshot. An older snapshot cannot be the base if the i-th snapshot is corrupt on p,
// because p reads its older snapshots through the i-th one.
func (s *snapshotManager) baseFor(t *transferQueue, tv *catalog.Volume, i int, p catalog.Place) ids.ID {
	list, damage := s.view.Snapshots[tv.ID], s.corruptPools(tv)
	from := intactPools(&list[i], damage)
	isCommon := func(x *catalog.Snapshot) bool {
		has := intactPools(x, damage)
		both := slices.DeleteFunc(slices.Clone(has), func(q ids.Pool) bool { return !slices.Contains(from, q) })
		return slices.Contains(has, p.Pool) && s.hasSource(tv.Replicas, both, p)
	}
	for j := i + 1; j < len(list); j++ {
		if isCommon(&list[j]) {
			return list[j].ID
		}
	}
	if !slices.Contains(list[i].CompleteIn, p.Pool) && !s.hasSource(tv.InSync, from, p) {
		for j := i - 1; j >= 0; j-- {
			if isCommon(&list[j]) {
				return list[j].ID
			}
		}
	}
	if slices.Contains(t.base.pools, p.Pool) {
		return t.base.id
	}
	return ids.ID{}
}

// transferEnded is called when a transfer has ended. The next one begins in the same step.
func (s *snapshotManager) transferEnded(ev SnapshotTransferred) {
	if s.epoch != ev.Epoch {
		return
	}
	s.missing.dueFor(s.common, ev.Volume)
	s.core.placesDue(ev.Volume)
	t := s.transfers[ev.Volume]
	if !t.isSending() {
		return
	}
	x := t.current
	isAgain := t.last == x // the replica said before that the snapshot had arrived, but does not have it
	isFull := errors.Is(ev.Err, peer.ErrNoSpace) || ev.Err != nil && t.state == transfersDiscard
	t.state, t.current, t.last, t.full = transfersIdle, transfer{}, x, catalog.Place{}
	if isFull {
		t.full = x.to
	}
	s.refreshVolume(ev.Volume) // a replica has a new snapshot, or has to delete the incomplete copy of a deleted one
	listed, isListed := snapshotIn(s.view, ev.Volume, x.snapshot)
	if ev.Err == nil && !isAgain || !isListed {
		t.retry, t.spaceWait = backoff{}, spaceWait{}
		if len(t.failed) == 0 {
			t.err = ""
		}
		return
	}
	if ev.Err != nil {
		t.err, t.last = fault.ShortMessage(ev.Err), transfer{}
		if x.base == t.base.id && errors.Is(ev.Err, peer.ErrInvalid) { // the replica does not have the base any more
			t.base = temporaryPoint{}
		}
	}
	if isFull {
		t.base = temporaryPoint{}
		t.spaceWait.begin(s.now, []ids.Pool{x.to.Pool}, cmp.Or(ev.Bytes, listed.Size))
		return
	}
	s.planRetry(t, transfer{snapshot: x.snapshot, to: x.to}, errors.Is(ev.Err, block.ErrMedium))
}

// planRetry decides when a failed transfer is tried again. The parameter isUnreadable says that no sending replica
// could read the snapshot. In that case the transfer is set aside, and older snapshots, which may still be readable,
// are sent first.
func (s *snapshotManager) planRetry(t *transferQueue, x transfer, isUnreadable bool) {
	t.retry.increase(s.now, transferMin, transferMax)
	isLongest := t.retry.wait == transferMax
	if isUnreadable || isLongest {
		t.failed = append(t.failed, x)
	}
	switch {
	case isUnreadable:
		t.retry = backoff{next: s.now + transferMin}
	case isLongest:
		s.beginLongBackoff(t)
	}
}

// beginLongBackoff deletes the temporary snapshot point, and backs off for about as long as transfers have been failing
// so far.
func (s *snapshotManager) beginLongBackoff(t *transferQueue) {
	t.longBackoff.increase(s.now, transferMax, maxCopyBackoff)
	t.base, t.retry.next = temporaryPoint{}, t.longBackoff.next
}

// hasUnusedBase tells whether the replica of a volume at p has a temporary snapshot point that may be deleted to free
// space, because no snapshot is being compared with it at present.
func (s *snapshotManager) hasUnusedBase(v ids.Volume, p catalog.Place) bool {
	t := s.transfers[v]
	return !t.isSending() && t.hasBaseIn(p.Pool)
}

// dropBase frees space in the pool at p by making all replicas of a volume delete the temporary snapshot point that is
// the base of incremental transfers. It does nothing if that pool does not have the point, or if a transfer is running.
// No new temporary point is made until the pool has space again. Transfers that use a snapshot as their base continue
// meanwhile.
func (s *snapshotManager) dropBase(v ids.Volume, p catalog.Place) {
	if s.hasUnusedBase(v, p) {
		t := s.transfers[v]
		t.base = temporaryPoint{}
		t.baseSpaceWait.begin(s.now, []ids.Pool{p.Pool}, 0)
		s.refreshVolume(v)
		s.missing.dueNow()
	}
}
