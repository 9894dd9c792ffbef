package controller

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// A resync may meet blocks that no member can read, and of which the joiner has a version that nothing proves to be
// current. This file keeps that version in a snapshot, so that the next attempt can join (DESIGN.md, "Kept blocks").

// maxKeeps bounds the snapshots that are made for one replica. A host that keeps writing to a part of a lost block
// changes the replica's version after each of them.
const maxKeeps = 3

// keeping is the part of a resync that keeps blocks.
type keeping struct {
	point  ids.ID         // the snapshot point that is to keep them; zero: none is being made
	ranges []block.Extent // the blocks
	count  int            // how many snapshots were made
	err    string         // why the last one could not be made
}

// beginKeep is called when an attempt has copied all but some blocks, whose version on the replica has to be kept.
func (c *Core) beginKeep(tv *catalog.Volume, rs *resync, ranges []block.Extent) {
	p := placeOf(tv, rs.node)

	switch {
	case len(ranges) == 0 || rs.keep.count >= maxKeeps || p.Pool.IsZero():
		return
	case catalog.AtSnapshotLimit(c.view.Snapshots[tv.ID]):
		rs.keep.err = "the volume has too many snapshots"
		return
	}

	seed := binary.BigEndian.AppendUint64(slices.Concat(tv.ID[:], p.Pool[:], c.view.Lineage[:]), c.current.epoch)
	sum := sha256.Sum256(binary.BigEndian.AppendUint64(seed, uint64(c.now)))

	rs.keep.point, rs.keep.ranges = ids.ID(sum[:len(ids.ID{})]), ranges
}

// awaitsKeep tells whether the next attempt of a resync has to wait, because its snapshot is not listed yet.
func (c *Core) awaitsKeep(tv *catalog.Volume, rs *resync) bool {
	if rs.keep.isPending(c.view, tv.ID) {
		rs.block(CauseUnreadable, "")
		c.current.resync.dueBy(c.now + resyncMin)

		return true
	}

	if !rs.keep.point.IsZero() {
		rs.keep = keeping{count: rs.keep.count + 1}
	}

	return false
}

func (k *keeping) isPending(view *catalog.View, v ids.Volume) bool {
	if k.point.IsZero() {
		return false
	}

	_, isListed := snapshotIn(view, v, k.point)

	return !isListed
}

// pendingKeep returns the keeping that waits for the inventory of a replica, or nil.
func (s *snapshotManager) pendingKeep(key replicaKey) *keeping {
	if !s.core.isServed(key.volume) {
		return nil
	}

	rs := s.core.resyncTo(key.volume, key.place.Node)
	if rs == nil || !rs.keep.isPending(s.view, key.volume) {
		return nil
	}

	return &rs.keep
}

// driveKeep does the next step for a replica whose snapshot points are known: it makes the point, makes it durable, or
// lists it in the catalog.
func (s *snapshotManager) driveKeep(i *inventory, k *keeping) {
	point := peer.SnapshotPoint{ID: k.point}
	at := slices.IndexFunc(i.points, func(x peer.SnapshotPoint) bool { return x.ID == point.ID })

	switch p := i.replica.place; {
	case at < 0:
		i.settled = ids.ID{}
		s.sendPointCommand(i, peer.Command{Kind: peer.BeginSnapshot, Point: point},
			func(peer.Response) { s.settleRescued(i, point) })
	case i.settled != point.ID:
		s.settleRescued(i, point)
	default:
		s.proposeForInventory(i, inventoryProposesFind, catalog.KeepBlocks{Epoch: s.epoch, Volume: i.replica.volume,
			Pool: p.Pool, Snapshot: point.ID, Size: i.points[at].Size, Ranges: k.ranges,
			Note: "has the version that node " + s.nodeName(p.Node) + " had of blocks that no replica can read"})
	}
}

// keepFailed is called when a step of an inventory has definitely failed. The resync is then tried again, because a
// host may have overwritten the blocks. If it still needs a snapshot, it asks for another one.
func (s *snapshotManager) keepFailed(i *inventory, err error) {
	if k := s.pendingKeep(i.replica); k != nil {
		*k = keeping{count: k.count, err: fault.ShortMessage(err)}
	}
}

// keptSnapshots returns the snapshots that keep blocks, and that the replica at p has.
func (c *Core) keptSnapshots(tv *catalog.Volume, p catalog.Place) (list []mirror.KeptSnapshot) {
	for _, x := range catalog.KeptSnapshots(c.view.Snapshots[tv.ID], []block.Extent{{Len: tv.Size}}) {
		if slices.Contains(x.CompleteIn, p.Pool) {
			list = append(list, mirror.KeptSnapshot{ID: x.ID, Ranges: x.KeptBlocks})
		}
	}

	return list
}

// mayPoison tells whether the next attempt of a resync may join with blocks that no member can read. A member that
// leaves right after the join is kept only for ranges that the catalog lists, and that list lags. So an earlier attempt
// must have found them.
func (c *Core) mayPoison(tv *catalog.Volume, rs *resync) bool {
	isMember := func(l catalog.LeavingReplica) bool { return hasPlaceOn(tv.InSync, l.Node) }
	isListed := rs.isCompared && len(tv.Corruption.OrNone().Unreadable) > 0

	return c.view.MayKeepBlocks && (!slices.ContainsFunc(tv.Leaving, isMember) || isListed)
}

// maxUnreadAttempts is how many attempts wait for a replica's disk to return its version of a lost block. With their
// pauses they take about two minutes.
const maxUnreadAttempts = 8

// unreadBlocks has the lost blocks at which the disk of a replica has failed during its resync.
type unreadBlocks struct {
	ranges   []block.Extent
	attempts int // how many have failed there since the last range was added
}

// note takes the ranges that an attempt could not read.
func (u *unreadBlocks) note(ranges []block.Extent) {
	switch {
	case len(block.Subtract(ranges, u.ranges)) > 0:
		u.ranges, u.attempts = block.Union(slices.Concat(u.ranges, ranges)), 1
	case len(ranges) > 0:
		u.attempts++
	}
}

// badSectors returns the ranges that no further attempt waits for.
func (u *unreadBlocks) badSectors() []block.Extent {
	if u.attempts < maxUnreadAttempts {
		return nil
	}

	return u.ranges
}
