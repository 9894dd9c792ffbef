package controller

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// ErrOnlyCopy is returned when a replica is to be removed that is the only one with some snapshots (invariant 27).
var ErrOnlyCopy = fault.New(fault.Conflict, "the replica is the only one with some snapshots",
	"pmsapp snapshot show shows whether they are on their way to another one: try again later, or delete them")

// errOnlyCopyInTrash is returned when a node is to be removed that has the only copy of some snapshots of a volume in
// the trash. The snapshots of such a volume are never sent to another replica.
var errOnlyCopyInTrash = fault.New(fault.Conflict,
	"the replica is the only one with some snapshots of a volume in the trash",
	"pmsapp volume restore brings the volume back, and another node gets them, or pmsapp volume purge gives it up")

// errCorruptSnapshots is returned when an admin wants to remove a replica that has corrupt snapshots, and no other
// replica has a complete copy of them.
var errCorruptSnapshots = fault.New(fault.Conflict, "only this replica has what can still be read of corrupt snapshots",
	"pmsapp snapshot read saves that; pmsapp snapshot delete gives it up")

// defaultLostAfter is how long a replica may be out of reach, if Config.ReplaceAfter is 0, before it is given up with
// its snapshots. It is long enough that no snapshot is lost because a node restarts or a session ends for a moment.
const defaultLostAfter = 10 * time.Minute

// removalKind says why a replica is to be removed or recreated. It decides how certain the leader must be that other
// replicas have its snapshots.
type removalKind uint8

const (
	// removalPlanned: the removal is only being considered, and is checked again before the replica goes. The other
	// replicas must be in reach.
	removalPlanned removalKind = iota
	// removalDue: the replica is removed now. The other replicas must have told this leader which snapshots they
	// have, and which of these are corrupt.
	removalDue
	// removalOfNode: the replica's whole node is removed now. The other replicas must have reported their snapshots, as
	// for removalDue.
	removalOfNode
	// removalForReset: the replica is recreated for a resync, which must not be delayed for long. So if another replica
	// is offline, or has not answered for a long time, the leader trusts the catalog's list of that replica's
	// snapshots.
	removalForReset
	// removalOfLost: the replica is lost, or no replica can be asked. Only the catalog's lists count.
	removalOfLost
)

// mayRelyOn tells whether another replica, at p, may be relied on to have the snapshots that the catalog lists for it.
func (s *snapshotManager) mayRelyOn(tv *catalog.Volume, p catalog.Place, on removalKind) bool {
	i, isThere := s.inventories[replicaKey{tv.ID, p}], s.core.isFenced(p)
	// If a volume is not served, its replicas are not asked for their snapshot points.
	// Until the catalog has been compared with a replica's answer, it may list snapshots that the replica has lost.
	hasReported := isThere && (!s.core.isServed(tv.ID) || i != nil && i.hasListed() && i.aligned)
	switch on {
	case removalPlanned:
		return isThere
	case removalDue, removalOfNode:
		return hasReported
	case removalForReset:
		return !isThere || hasReported || s.isSilent(i)
	}
	return true
}

// isElsewhere tells whether a snapshot is complete and intact on another replica that is to stay.
func (s *snapshotManager) isElsewhere(tv *catalog.Volume, x *catalog.Snapshot, not ids.Pool,
	damage map[ids.ID][]ids.Pool,
	on removalKind) bool {
	has := intactPools(x, damage)
	return slices.ContainsFunc(tv.Replicas, func(p catalog.Place) bool {
		return p.Pool != not && !tv.Leaves(p.Node) && !s.core.isRemoving(p.Node) && slices.Contains(has, p.Pool) &&
			s.mayRelyOn(tv, p, on)
	})
}

// snapshotsOnlyAt returns the names of the snapshots that only the replica at p has, apart from replicas that are
// leaving. Those that are corrupt on the replica at p are returned separately, in the result damaged, because they
// cannot be sent to another replica.
func (s *snapshotManager) snapshotsOnlyAt(tv *catalog.Volume, p catalog.Place, on removalKind) (names,
	damaged []string) {
	damage, list := s.corruptPools(tv), s.view.Snapshots[tv.ID]
	for i := range list {
		x := &list[i]
		switch {
		case !slices.Contains(x.CompleteIn, p.Pool) || s.isElsewhere(tv, x, p.Pool, damage, on):
		case s.isCorrupt(tv.ID, p, x.ID) && x.Hidden: // only clones read it, and their pools retain its data for them
		case s.isCorrupt(tv.ID, p, x.ID):
			damaged = append(damaged, x.Name)
		default:
			names = append(names, s.snapshotLabel(x))
		}
	}
	return names, damaged
}

// snapshotLabel returns the name of a snapshot for admins. If admins have deleted the snapshot and it is kept only
// because clones read it, the label says so.
func (s *snapshotManager) snapshotLabel(x *catalog.Snapshot) string {
	if x.Hidden {
		return x.Name + " (deleted, but clones read it)"
	}
	return x.Name
}

// isCorrupt tells whether a replica has lost some bytes of a snapshot, according to its last answer. While its snapshot
// points are being read again the result is false, since it may have received the snapshot again.
func (s *snapshotManager) isCorrupt(v ids.Volume, p catalog.Place, x ids.ID) bool {
	i := s.inventories[replicaKey{v, p}]
	return i != nil && i.isKnown() && slices.Contains(i.corrupt, x)
}

// mayRemove returns nil if a replica may be removed or recreated without the loss of snapshots. Otherwise the error
// is ErrOnlyCopy, with the names of the snapshots that would be lost. The parameter why is the reason that the catalog
// will record, such as catalog.WhyAsked.
//
// If the replica is out of reach, it may not be removed until it counts as lost. That is no consent: admins' calls
// ask package lastcopy first. Corrupt snapshots cannot be sent to another replica, so no removal waits for them. But an
// admin who asks for the removal of the replica, or of its node, gets an errCorruptSnapshots, and can first save what
// can still be read.
func (s *snapshotManager) mayRemove(tv *catalog.Volume, n ids.Node, why string, on removalKind) error {
	p := placeOf(tv, n)
	isAway := !s.core.isFenced(p)
	names, _ := s.snapshotsOnlyAt(tv, p, on)
	if len(names) > 0 && !(isAway && (why == catalog.WhyLost || s.isGivenUp(tv, p))) {
		err := s.withSnapshotNames(ErrOnlyCopy, tv, n, names)
		if isAway && s.epoch != 0 {
			err = fmt.Errorf("%w; the node is out of reach, and its replica counts as lost after %v", err,
				s.lostAfter())
		}
		return err
	}
	if on != removalOfNode && !(on == removalPlanned && why == catalog.WhyAsked) {
		return nil
	}
	if _, damaged := s.snapshotsOnlyAt(tv, p, removalOfLost); len(damaged) > 0 && !s.isGivenUp(tv, p) {
		return s.withSnapshotNames(errCorruptSnapshots, tv, n, damaged)
	}
	return nil
}

// isGivenUp tells whether no removal waits for the replica at p to come back.
func (s *snapshotManager) isGivenUp(tv *catalog.Volume, p catalog.Place) bool {
	return s.core.countsAsLost(p) || s.core.isLossAccepted(tv.ID, p)
}

// withSnapshotNames adds to an error the names of the snapshots that it is about.
func (s *snapshotManager) withSnapshotNames(err error, tv *catalog.Volume, n ids.Node, names []string) error {
	return fmt.Errorf("%w: %s of volume %s, on node %s", err, formatFewNames(names), tv.Name, s.nodeName(n))
}

// mayRemoveNode returns nil if a node may be removed from the cluster without the loss of snapshots. The error is
// catalog.ErrInUse if a replica on the node is in an in-sync set. The catalog also rejects that case, but leaving the
// check to it would be a race: the replica could leave the in-sync set just before the removal is applied, and the node
// would then be removed although nobody has checked its snapshots.
func (s *snapshotManager) mayRemoveNode(n ids.Node) error {
	on := removalOfNode
	if s.epoch == 0 {
		on = removalForReset // no replica can be asked
	}
	for i := range s.view.Volumes {
		tv := &s.view.Volumes[i]
		if !hasPlaceOn(tv.Replicas, n) {
			continue
		}
		if hasPlaceOn(tv.InSync, n) {
			return fault.Because(catalog.ErrInUse, "a replica of %s on %s is in its in-sync set", tv.Name,
				s.nodeName(n))
		}
		if err := s.mayRemove(tv, n, "", on); err != nil {
			return err
		}
	}
	for i := range s.view.Trashed { // replicas of these volumes are neither asked nor sent snapshots
		tv := &s.view.Trashed[i]
		p := placeOf(tv, n)
		if names, _ := s.snapshotsOnlyAt(tv, p, removalOfLost); len(names) > 0 && !s.isGivenUp(tv, p) {
			return s.withSnapshotNames(errOnlyCopyInTrash, tv, n, names)
		}
	}
	return nil
}

// wouldLose tells whether at least one of the given snapshots would be lost if the replica at p were recreated.
func (s *snapshotManager) wouldLose(tv *catalog.Volume, p catalog.Place, some []ids.ID) bool {
	damage := s.corruptPools(tv)
	return slices.ContainsFunc(s.view.Snapshots[tv.ID], func(x catalog.Snapshot) bool {
		return slices.Contains(some, x.ID) && !s.isElsewhere(tv, &x, p.Pool, damage, removalForReset)
	})
}

// wholeIn lists the snapshots of a volume that are complete in a pool, according to the catalog.
func (s *snapshotManager) wholeIn(tv *catalog.Volume, p ids.Pool) (out []ids.ID) {
	for _, x := range s.view.Snapshots[tv.ID] {
		if slices.Contains(x.CompleteIn, p) {
			out = append(out, x.ID)
		}
	}
	return out
}

// lostAfter is how long a replica may be out of reach before it counts as lost, with everything that only it has.
func (s *snapshotManager) lostAfter() time.Duration {
	return cmp.Or(s.cfg.ReplaceAfter, defaultLostAfter)
}

// lostSnapshotArgs returns the arguments that name the snapshots which are lost with a replica.
func (s *snapshotManager) lostSnapshotArgs(tv *catalog.Volume, n ids.Node) (a event.Args) {
	a.Snapshots, a.Damaged = s.snapshotsOnlyAt(tv, placeOf(tv, n), removalOfLost)
	return a
}

// logLostSnapshots writes an event for each snapshot that no replica has any more.
func (s *snapshotManager) logLostSnapshots(was, now []catalog.Snapshot) {
	for _, x := range now {
		if len(x.CompleteIn) == 0 && slices.ContainsFunc(was, func(o catalog.Snapshot) bool {
			return o.ID == x.ID && len(o.CompleteIn) > 0
		}) {
			s.logEvent(event.Unreadable, x.Volume, ids.Node{}, event.Args{Case: event.WholeSnapshot, Snapshot: x.Name})
		}
	}
}
