package controller

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// A resync overwrites a stale replica piece by piece, so its content is inconsistent until the resync ends. Before the
// resync, a replica that was once in sync therefore keeps its content as a snapshot point, which this package calls its
// last state. So even during the resync, the replica holds a consistent image of one moment (invariant 24). The point
// has no name, and is deleted when the replica is in sync again.

// lastState returns the id of the snapshot point that keeps the last state of a replica. It differs for each absence of
// the replica. It is zero if the replica is new, or is in sync now.
func lastState(tv *catalog.Volume, p catalog.Place) ids.ID {
	b, _ := tv.StaleReplicaIn(p.Pool)
	if !b.Synced && !b.Rejoins {
		return ids.ID{}
	}

	return lastStateID(tv, p)
}

// lastStateID derives the id of a replica's last state, whether or not the catalog says that it has one.
func lastStateID(tv *catalog.Volume, p catalog.Place) (id ids.ID) {
	b, _ := tv.StaleReplicaIn(p.Pool)
	x := append(tv.Lineage[:], p.Pool[:]...)
	x = binary.BigEndian.AppendUint64(x, b.Epoch)
	x = binary.BigEndian.AppendUint64(x, uint64(b.Time.UnixNano()))
	sum := sha256.Sum256(x)
	copy(id[:], sum[:])
	copy(id[:], lastStatePrefix(tv.Lineage, p.Pool))
	return id
}

// lastStatePrefix returns the first bytes of the ids of all last states that a replica has in one lineage of the
// volume. After a force to the replica, the catalog does not know any more when the replica left the set, so the full
// id cannot be calculated. But any leader can recognize the replica's last states by this prefix.
func lastStatePrefix(l ids.Lineage, p ids.Pool) []byte {
	sum := sha256.Sum256(append(l[:], p[:]...))
	return sum[:8]
}

// hasLastState tells whether a replica may have a snapshot point that keeps its last state.
func (s *snapshotManager) hasLastState(v ids.Volume, p catalog.Place) bool {
	tv := s.byID[v]
	return tv != nil && !lastState(tv, p).IsZero()
}

// isLastState tells whether a snapshot point without a name has to stay because it keeps the last state of its replica.
// If volume force has chosen the replica, the point's full id cannot be calculated any more, so it is recognized by
// lastStatePrefix. After several forces even the prefix may differ. So any complete unnamed point counts that the
// replica has when its volume is first served after the force, except the temporary point of a transfer.
func (s *snapshotManager) isLastState(i *inventory, tv *catalog.Volume, x peer.SnapshotPoint) bool {
	p := i.replica.place
	if x.Index != 0 || bytes.HasPrefix(x.ID[:], []byte(temporaryPrefix)) {
		return false
	}
	// Without a known prefix, the point may come from an attempt to make a snapshot.
	if hasPlaceOn(tv.InSync, p.Node) {
		return tv.Adopted.Pool == p.Pool && x.Complete &&
			(bytes.HasPrefix(x.ID[:], lastStatePrefix(tv.Adopted.Lineage, p.Pool)) ||
				s.core.isFirstServed(tv.ID) && !i.aligned && s.mayDropPoint(tv.ID, x))
	}
	rs := s.core.resyncTo(tv.ID, p.Node)
	// If the force has interrupted a resync, the replica's only consistent state is from before that resync.
	isFromBeforeForce := bytes.HasPrefix(x.ID[:], lastStatePrefix(tv.Adopted.Previous, p.Pool))

	yieldsSpace := rs != nil && rs.fullFailures >= maxFull && s.mayDropLastState(tv)

	return (x.ID == lastState(tv, p) || isFromBeforeForce) && !yieldsSpace
}

// keepLastState tells a replica to keep its last state, durably. That happens before the catalog records that the
// replica is being copied to. It returns false if there is nothing to keep. That includes a replica for which the
// catalog has recorded an earlier resync attempt. Its content may be inconsistent by now, so either it has the snapshot
// point already, or it is too late to make one.
func (c *Core) keepLastState(v *vol, tv *catalog.Volume, rs *resync, p catalog.Place) bool {
	verdict, _, _ := c.assessReplica(tv, p)
	hasState := c.canRejoin(tv, p) || (verdict != foreign && !lastState(tv, p).IsZero())
	if !hasState || rs.fullFailures >= maxFull {
		return false
	}

	mayContinue := func() bool { return c.mayContinueResync(v, rs, p) }
	c.persistPoint(replicaKey{v.id, p}, lastStateID(tv, p), mayContinue, func(err error) {
		c.lastStateKept(v, rs, p, err)
	})

	return true
}

// persistPoint has a replica that gets no writes keep its content as a durable snapshot point. It stops early if the
// function mayContinue returns false.
func (c *Core) persistPoint(replica replicaKey, id ids.ID, mayContinue func() bool, end func(error)) {
	point := peer.Command{Kind: peer.BeginSnapshot, Volume: replica.volume, Point: peer.SnapshotPoint{ID: id}}
	c.send(replica.place, point, func(ev CommandDone) {
		// ErrInvalid means that the snapshot point was begun before.
		isBegun := ev.Err == nil || errors.Is(ev.Err, peer.ErrInvalid)
		if !isBegun || !mayContinue() {
			end(ev.Err)
			return
		}

		point.Kind = peer.PersistSnapshot
		c.send(replica.place, point, func(ev CommandDone) { end(ev.Err) })
	})
}

// lastStateKept is called with the outcome of making the snapshot point that preserves a replica's content before its
// resync. The resync continues if the point was made, or if there was no space for it. Any other error ends this
// attempt; after maxFull counted failures the point is skipped.
func (c *Core) lastStateKept(v *vol, rs *resync, p catalog.Place, err error) {
	switch {
	case !c.mayContinueResync(v, rs, p):
		c.endResync(v, rs, mirror.ErrStopped)
	case err == nil || errors.Is(err, peer.ErrNoSpace):
		c.proposeCopy(v, rs, p)
	default:
		if !errors.Is(err, peer.ErrLost) && !errors.Is(err, peer.ErrEpoch) {
			rs.fullFailures++
		}
		c.endResync(v, rs, err)
	}
}

// giveUpOtherLastStates frees the space that the interrupted resyncs of other volumes hold in the pool at p, because
// the resync of one volume has found that pool full.
func (c *Core) giveUpOtherLastStates(id ids.Volume, p catalog.Place) {
	for _, tv := range c.snapshots.volumesIn(p) {
		b, _ := tv.StaleReplicaIn(p.Pool)
		if b.Copying && tv.ID != id && c.isServed(tv.ID) {
			c.giveUpLastState(tv.ID, p)
			c.snapshots.refreshReplica(replicaKey{tv.ID, p})
		}
	}
}

// giveUpLastState makes a replica delete the snapshot point that keeps its last state, because the pool is full and
// hosts' writes or a resync wait for the space.
func (c *Core) giveUpLastState(id ids.Volume, p catalog.Place) {
	if !c.snapshots.hasLastState(id, p) {
		return
	}
	v := c.current.vols[id]
	rs := v.resyncOf(p.Node)
	if rs == nil {
		rs = &resync{node: p.Node}
		v.resyncs = append(v.resyncs, rs)
	}
	rs.fullFailures = max(rs.fullFailures, maxFull)
}
