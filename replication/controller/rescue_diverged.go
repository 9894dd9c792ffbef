package controller

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// A replica of a former lineage has diverged if it may have acknowledged writes that were dropped when volume force
// chose another replica. It is rescued like one that is ahead (invariant 47; DESIGN.md, "A replica that has diverged").

// errLarger is the reason why a replica that is larger than its volume is not rescued. A snapshot cannot be larger than
// its volume, so it would lack the writes at the end.
var errLarger = errors.New("the replica is larger than the volume")

// nextSeqAtForce returns the write-intent sequence number from which on the replica that volume force has chosen may
// lack writes. Another replica that has reached this number may have diverged. The parameter k describes the chosen
// replica, and rep is what its node has reported about it.
func nextSeqAtForce(k ForceCandidate, rep peer.FencedReplica) uint64 {
	switch {
	case k.mayLackOldWrites() || len(k.Missing) > 0 && !k.InSync: // an unfinished copy has new numbers all the same
		return 1
	case rep.Active == 0 || k.Restored: // the others' records show whether they have gone on without it
		return uint64(rep.LastWrite()) + 1
	}
	// The replica may have recorded a sequence number, and lack a write with that number.
	return uint64(max(1, min(rep.Durable+1, rep.Seq)))
}

// historyOf returns what the report of the replica at p says about its past.
func historyOf(p catalog.Place, rep peer.FencedReplica) catalog.ReplicaHistory {
	return catalog.ReplicaHistory{Pool: p.Pool, Lineage: rep.Spec.Lineage, LastWrite: uint64(rep.LastWrite()),
		InSyncWith: rep.InSync.Pools()}
}

// divergedPoint returns the id of the snapshot point that keeps the content of the replica at p, or zero if that
// replica has not diverged. The id is derived only from the replica itself, so all leaders agree on it, also after
// another force.
func (s *snapshotManager) divergedPoint(tv *catalog.Volume, p catalog.Place) (id ids.ID) {
	if tv.Adopted.NextIntentSeq == 0 || slices.Contains(tv.InSync, p) {
		return id
	}
	rep, isFound := s.core.replicaAt(p, tv.ID)
	if !isFound || rep.Foreign || !tv.Diverged(historyOf(p, rep)) {
		return id
	}
	x := slices.Concat(tv.ID[:], rep.Spec.Lineage[:], p.Pool[:])
	sum := sha256.Sum256(binary.BigEndian.AppendUint64(x, uint64(rep.Seq)))
	copy(id[:], sum[:])
	return id
}

// hasDiverged tells whether the replica at p has diverged, rescued or not.
func (s *snapshotManager) hasDiverged(tv *catalog.Volume, p catalog.Place) bool {
	return !s.divergedPoint(tv, p).IsZero()
}

// isUnrescued tells whether the replica at p has diverged and still needs a rescue. It needs the rescue until some
// replica of the volume keeps its content as a snapshot, or an admin discards that content.
func (s *snapshotManager) isUnrescued(tv *catalog.Volume, p catalog.Place) bool {
	id := s.divergedPoint(tv, p)
	if id.IsZero() || s.absences[replicaKey{tv.ID, p}].isGivenUp {
		return false
	}
	if x, isListed := snapshotIn(s.view, tv.ID, id); isListed {
		isKept := func(q catalog.Place) bool { return slices.Contains(x.CompleteIn, q.Pool) }
		return !x.Hidden && !slices.ContainsFunc(tv.Replicas, isKept)
	}
	b, _ := tv.StaleReplicaIn(p.Pool)
	return !b.Ahead
}

// rescueDiverged advances the rescue of a diverged replica whose snapshot points are known. Successive calls create a
// snapshot point of its content, make the point durable, and list it in the catalog as a snapshot.
func (s *snapshotManager) rescueDiverged(i *inventory, tv *catalog.Volume) {
	p := i.replica.place
	rep, _ := s.core.replicaAt(p, tv.ID)
	point := peer.SnapshotPoint{ID: s.divergedPoint(tv, p)}
	_, isListed := snapshotIn(s.view, tv.ID, point.ID)
	at := slices.IndexFunc(i.points, func(x peer.SnapshotPoint) bool { return x.ID == point.ID })
	switch {
	case s.now < i.rescuePause.next:
		s.rescueLater(i)
	case rep.Spec.Size > tv.Size:
		s.rescueFailed(i, errLarger)
		s.rescueLater(i)
	case !isListed && catalog.AtSnapshotLimit(s.view.Snapshots[tv.ID]):
		s.rescueFailed(i, catalog.ErrLimit)
		s.rescueLater(i)
	case at < 0:
		i.settled = ids.ID{}
		s.sendPointCommand(i, peer.Command{Kind: peer.BeginSnapshot, Point: point},
			func(peer.Response) { s.settleRescued(i, point) })
	case i.settled != point.ID:
		s.settleRescued(i, point)
	case isListed: // the snapshot was lost before it had reached a member, or with that member
		s.alignPoints(i, tv, true)
	default:
		s.proposeForInventory(i, inventoryProposesFind, s.rescueCommand(tv, p, i.points[at]))
	}
}

// divergedFailed handles a failed attempt to keep a diverged replica's content as a snapshot. It stores the error with
// advice for admins, logs an event after the first failure, and increases the backoff.
func (s *snapshotManager) divergedFailed(i *inventory, tv *catalog.Volume, err error) {
	p := i.replica.place
	if errors.Is(err, peer.ErrNoReplica) && hasPlaceOn(tv.Retired, p.Node) {
		return // the node executes commands again when its other, former replica is deleted
	}
	i.rescueErr = fmt.Sprintf("%s, or discard these writes with pmsapp volume replica remove %s --node %s",
		s.rescueObstacle(tv, p, err), tv.Name, s.nodeName(p.Node))
	if i.rescuePause.wait == 0 {
		s.emit(LogEvent{s.lostWritesEvent(tv, p, event.Args{Case: event.NotRescued, Why: i.rescueErr})})
	}
	i.rescuePause.increase(s.now, resyncMin, resyncMax)
	s.core.resyncsDue(tv.ID) // for the status
	s.wakeAt(s.now)
}

// rescueObstacle says why a rescue has failed with err, and what helps.
func (s *snapshotManager) rescueObstacle(tv *catalog.Volume, p catalog.Place, err error) string {
	switch {
	case errors.Is(err, errLarger):
		rep, _ := s.core.replicaAt(p, tv.ID)
		kind := map[bool]string{false: "volume", true: "share"}[tv.Share]
		return fmt.Sprintf("%v. Run pmsapp %s resize %s %d", err, kind, tv.Name, rep.Spec.Size)
	case errors.Is(err, catalog.ErrLimit):
		return fmt.Sprintf("the volume has %d snapshots. Delete one with pmsapp snapshot delete", catalog.MaxSnapshots)
	case errors.Is(err, peer.ErrNoSpace):
		return "the replica's pool is full. Free some space there"
	}
	return fault.ShortMessage(err) + ". Check the replica's disk"
}

// awaitsDiverged tells whether the resync to p has to wait for the rescue of a diverged replica on its node.
func (c *Core) awaitsDiverged(tv *catalog.Volume, rs *resync, p catalog.Place) bool {
	const waits = "it has writes from before the volume was forced, and is not changed before a snapshot keeps them"
	switch others := c.unrescuedOnSameNode(tv, p); {
	case len(others) > 0:
		rs.err = c.describeSecondReplica(tv, others[0])
	case !c.snapshots.isUnrescued(tv, p):
		return false
	default:
		rs.err = waits
		if i := c.snapshots.inventories[replicaKey{tv.ID, p}]; i != nil && i.rescuePause.wait > 0 {
			rs.err += ": " + i.rescueErr
		}
	}
	rs.block(CauseRescue, "")
	c.current.resync.dueBy(c.now + resyncMin)
	return true
}

// discardDiverged is called when an admin removes the replica on a node. If its rescue has failed, and this was
// reported, the replica leaves without a rescue.
func (s *snapshotManager) discardDiverged(tv *catalog.Volume, n ids.Node) {
	p := placeOf(tv, n)
	if i := s.inventories[replicaKey{tv.ID, p}]; i != nil && i.rescuePause.wait > 0 && s.isUnrescued(tv, p) {
		i.isDiscarded = true
		s.core.placesDue(tv.ID)
	}
}
