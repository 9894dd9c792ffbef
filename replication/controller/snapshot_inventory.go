package controller

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// inventory is what this leader knows of the snapshot points that one replica keeps. (A point is an instant whose
// content the replica keeps.) The catalog says which points are snapshots. Every leader compares the replica's points
// with the catalog's snapshots, and corrects whichever is wrong. That cleans up after any operation that was
// interrupted (DESIGN.md, "Snapshots").
type inventory struct {
	replica  replicaKey
	isQueued bool // it is in snapshotManager.queue, to be processed once it is idle
	work     inventoryWork
	state    inventoryState
	points   []peer.SnapshotPoint // the snapshot points that the replica has, according to its last answer
	corrupt  []ids.ID             // those snapshot points of which the replica has lost some bytes
	// The field readings counts how many times the list of points was invalidated, to be read again. The answer to a
	// command that was sent before the last invalidation is ignored.
	readings int

	// The field aligned says that in this epoch the catalog and the replica have agreed on the snapshot points at least
	// once.
	aligned bool
	// The field settled is the id of an unnamed snapshot point that the replica has made durable, in preparation for
	// listing it in the catalog as a snapshot.
	settled ids.ID
	refused []ids.ID // snapshot points that the catalog refused to list; cleared when the points are read again
	// The field unlisted is the number of snapshot points that the catalog cannot list because the volume has too many
	// snapshots.
	unlisted int
	dropped  time.Duration // when the replica last dropped a snapshot point; below 0: never in this epoch

	retry backoff // the pause after a command or a proposal has failed
	// rescuePause is the pause after a rescue has failed. Unlike retry, it is not reset when another command to the
	// replica succeeds.
	rescuePause backoff
	rescueErr   string // why the rescue of a diverged replica has failed last, and what helps
	isDiscarded bool   // an admin has removed the replica after a failed rescue: skip the rescue
	// failingSince is the time since which all commands in this session of the node have failed; below 0: the last one
	// succeeded.
	failingSince time.Duration
}

// inventoryWork says which peer command or Raft proposal about a replica's snapshot points is in flight.
type inventoryWork uint8

const (
	inventoryIdle         inventoryWork = iota // nothing
	inventoryCallsReplica                      // a command to the replica is under way
	// inventoryProposesFind: an AddFoundSnapshot is proposed, so that the catalog lists a snapshot point.
	inventoryProposesFind
	// inventoryProposesWhole: a SetCompleteSnapshots is proposed, so that the catalog knows which snapshots the replica
	// has.
	inventoryProposesWhole
)

// inventoryState says how much the leader knows about the snapshot points of a replica.
type inventoryState uint8

const (
	pointsUnread inventoryState = iota // the replica has not listed its snapshot points in this session of its node
	// pointsOutdated: the replica has listed its snapshot points, but they may have changed since.
	pointsOutdated
	pointsCurrent    // the list is what the replica has
	pointsUnreadable // the replica is corrupt or missing, so nobody can read any snapshot point of it
)

const (
	// corruptRecheckInterval is the time after which a replica with corrupt snapshots is asked for its snapshot points
	// again. Its disk may work again by then, and other replicas may need what it has.
	corruptRecheckInterval = 5 * time.Minute
	// maxInventories bounds how many commands and proposals about inventories are under way at the same time.
	maxInventories = 8
	// silentAfter is how long a replica may answer only with errors before the leader assumes that it will never list
	// its snapshot points. Until then, a resync may have to wait for this list. If the disk just cannot read some undo
	// logs, the replica itself reports them as corrupt sooner (replication/undo).
	silentAfter = 15 * time.Minute
)

// isDone tells whether nothing is under way for an inventory, and no step is queued.
func (i *inventory) isDone() bool { return i.work == inventoryIdle && !i.isQueued }

// isKnown tells whether the leader knows the present snapshot points of the replica.
func (i *inventory) isKnown() bool { return i.state == pointsCurrent || i.state == pointsUnreadable }

// hasListed tells whether the replica has listed its snapshot points in the present session with its node. If so, the
// field corrupt says which points are corrupt.
func (i *inventory) hasListed() bool { return i.state == pointsCurrent || i.state == pointsOutdated }

// isSilent tells whether the replica has answered only with errors for so long that its snapshot points are not waited
// for any more.
func (s *snapshotManager) isSilent(i *inventory) bool {
	return i != nil && i.failingSince >= 0 && s.now >= i.failingSince+silentAfter
}

// isAligned tells whether the catalog has recorded which snapshots a replica keeps, or whether that can never be
// found out. The latter is assumed only after the replica has answered with errors for silentAfter. That wait is long
// because a true result allows the caller to recreate the replica, which destroys its snapshots.
func (s *snapshotManager) isAligned(v ids.Volume, p catalog.Place) bool {
	i := s.inventories[replicaKey{v, p}]
	return i != nil && (i.aligned && i.isDone() || s.isSilent(i))
}

// refreshVolume reads the snapshot points of all replicas of a volume again.
func (s *snapshotManager) refreshVolume(v ids.Volume) {
	if tv := s.byID[v]; tv != nil {
		for _, p := range tv.Replicas {
			s.refreshReplica(replicaKey{v, p})
		}
	}
}

// refreshNode reads the snapshot points of all replicas on a node again. It is called when a new session with the node
// is open, because the node may have restarted.
func (s *snapshotManager) refreshNode(n ids.Node) {
	for k := range s.view.Volumes {
		tv := &s.view.Volumes[k]
		p := placeOf(tv, n)
		if p.Pool.IsZero() {
			continue
		}
		if t := s.transfers[tv.ID]; t != nil {
			t.retry, t.spaceWait, t.baseSpaceWait = backoff{}, spaceWait{}, spaceWait{}
		}
		i := s.refreshReplica(replicaKey{tv.ID, p})
		i.state, i.failingSince = pointsUnread, -1
	}
}

// refreshPool reads the snapshot points of all replicas in a pool. It is called when the pool was fenced later than its
// node, because it was absent or busy before.
func (s *snapshotManager) refreshPool(p catalog.Place) {
	for k := range s.view.Volumes {
		if tv := &s.view.Volumes[k]; slices.Contains(tv.Replicas, p) {
			s.refreshReplica(replicaKey{tv.ID, p})
		}
	}
}

// refreshChangedReplicas invalidates what is known of the replicas that have joined the in-sync set, or have left the
// volume, since the view was. One that joins may have listed its last state while Core still took that as needed. One
// that leaves may be followed by an empty replica in the same pool.
func (s *snapshotManager) refreshChangedReplicas(was *catalog.View, id ids.Volume) {
	tv := s.byID[id]

	before, _ := volumeIn(was, id)
	if before.Lineage != tv.Lineage {
		return // The points of a forced volume are read when it is served.
	}

	for _, p := range before.Replicas {
		hasJoined := slices.Contains(tv.InSync, p) && !slices.Contains(before.InSync, p)
		hasLeft := !slices.Contains(tv.Replicas, p)

		if i := s.inventories[replicaKey{id, p}]; i != nil && (hasLeft || hasJoined && i.isKnown()) {
			s.refreshReplica(i.replica)
		}
	}
}

// refreshReplica reads the snapshot points of one replica again.
func (s *snapshotManager) refreshReplica(key replicaKey) *inventory {
	i := s.inventories[key]
	if i == nil {
		i = &inventory{replica: key, dropped: -1, failingSince: -1}
		s.inventories[key] = i
	}
	i.readings++
	i.refused = nil
	i.outdate()
	s.enqueueInventory(i)
	return i
}

// outdate records that the replica's snapshot points may have changed.
func (i *inventory) outdate() {
	switch i.state {
	case pointsCurrent:
		i.state = pointsOutdated
	case pointsUnreadable:
		i.state = pointsUnread
	}
}

// enqueueInventory adds an inventory to the queue, so that its next step is done.
func (s *snapshotManager) enqueueInventory(i *inventory) {
	if !i.isQueued {
		i.isQueued = true
		s.queue = append(s.queue, i)
	}
}

// driveInventories goes through the queued replicas, and starts for each the next action that makes its snapshot points
// agree with the catalog. At most maxInventories such actions are in flight.
func (s *snapshotManager) driveInventories() {
	if s.core.isHandingOver() {
		return
	}
	s.refreshCorrupt()
	queue := s.queue
	s.queue = nil
	for k, i := range queue {
		switch {
		case s.busy >= maxInventories && len(s.queue) <= k: // the rest may be long, so it stays where it is
			from := k - len(s.queue)
			copy(queue[from:], s.queue)
			s.queue = queue[from:]
			return
		case s.busy >= maxInventories:
			s.queue = append(s.queue, queue[k:]...)
			return
		case i.work != inventoryIdle, i.isKnown() && s.isCommitting(i.replica.volume):
			s.queue = append(s.queue, i)
		case s.now < i.retry.next:
			s.wakeAt(i.retry.next)
			s.queue = append(s.queue, i)
		default:
			i.isQueued = false
			s.alignInventory(i)
		}
	}
}

// refreshCorrupt reads the points of replicas with corrupt snapshots again, every corruptRecheckInterval.
func (s *snapshotManager) refreshCorrupt() {
	switch {
	case s.corruptRecheckAt == 0:
		return
	case s.now < s.corruptRecheckAt:
		s.wakeAt(s.corruptRecheckAt)
		return
	}
	s.corruptRecheckAt = 0
	for k := range s.view.Volumes {
		tv := &s.view.Volumes[k]
		for _, p := range tv.Replicas {
			if i := s.inventories[replicaKey{tv.ID, p}]; i != nil && len(i.corrupt) > 0 {
				s.refreshReplica(i.replica)
			}
		}
	}
}

// corruptPools returns, for each corrupt snapshot of a volume, the pools in which it is corrupt, as far as the replicas
// have told.
func (s *snapshotManager) corruptPools(tv *catalog.Volume) (out map[ids.ID][]ids.Pool) {
	for _, p := range tv.Replicas {
		i := s.inventories[replicaKey{tv.ID, p}]
		if i == nil {
			continue
		}
		for _, id := range i.corrupt {
			if out == nil {
				out = map[ids.ID][]ids.Pool{}
			}
			out[id] = append(out[id], p.Pool)
		}
	}
	return out
}

// intactPools lists the pools that have the complete snapshot, according to the catalog, and in which it is not
// corrupt.
func intactPools(x *catalog.Snapshot, damage map[ids.ID][]ids.Pool) []ids.Pool {
	if len(damage) == 0 {
		return x.CompleteIn // the usual case is fast, since all snapshots are looked at often
	}
	bad := damage[x.ID]
	return slices.DeleteFunc(slices.Clone(x.CompleteIn), func(p ids.Pool) bool { return slices.Contains(bad, p) })
}
