package mirror

import (
	"bytes"
	"slices"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// This file takes a resync past a lost block, which is one that no member can read. The joiner's version repairs it if
// that is proved to be current (resync_lost_proof.go). Otherwise the block is poisoned on the joiner, once a snapshot
// keeps that version. DESIGN.md, "Lost blocks", has the argument.

// lostBlock is the part of a chunkCopy that deals with a lost block.
type lostBlock struct {
	step     lostStep
	answers  [maxSlots]*peer.BlockChecks // by slot; nil if a replica has given none
	joiners  []byte                      // what the joiner reads there; nil if it cannot
	snapshot []byte                      // what it reads in the snapshot that was asked last; nil if it cannot
	// isMismatch says that the joiner's disk has returned bytes, and that they differ from their checksum.
	isMismatch bool
	// isUnwritten says that a member's record of written grains has no write to the block since the joiner left.
	isUnwritten bool
	isUnchanged bool // a member's undo log has no write to it since that snapshot
	points      [maxSlots][]peer.SnapshotPoint
	keptIn      []ids.ID // the snapshots that keep this block, and were not asked yet
	isRepaired  bool     // no member has failed the repair
}

// lostStep says what the replicas are asked about a lost block.
type lostStep uint8

const (
	askingRecords   lostStep = iota // their checksums and written grains, and the joiner's bytes
	askingPoints                    // their snapshots
	askingUndoLogs                  // what has changed since a snapshot that they share
	askingKeptBytes                 // what a snapshot keeps of the joiner's bytes
	settlingBlock                   // the repair or the poison is written
)

// beginLostBlock is called when every member has failed to read the single block of a copy.
func (c *Core) beginLostBlock(k *chunkCopy) {
	rs := k.rs

	if !k.span.exclusive { // A repair changes the members.
		c.lockChunk(&chunkCopy{kind: resyncing, rs: rs, off: k.off, len: k.len, readFailed: k.readFailed}, true)
		c.copyDone(k, ErrStopped)

		return
	}

	if c.reachableSlots(c.members) != c.members || !c.passRegionGate(k.off, k.len) {
		c.waitingCopies.push(k)
		return
	}

	k.lostBlock = &lostBlock{keptIn: snapshotsThatKeep(rs.keptIn, k)}
	k.lost, k.targets = 0, c.membersAndJoiner()

	for i := range c.slots {
		if k.targets.has(i) {
			c.sendForLostBlock(k, i, peer.CheckBlocks).Repair = true
		}

		if c.members.has(i) && rs.want != nil && !rs.empty {
			missed := c.sendForLostBlock(k, i, peer.ReadMissedBlocks)
			missed.Off = k.off / c.p.Volume.Region * c.p.Volume.Region
			missed.Len, missed.Others = k.off+k.len-missed.Off, []peer.OtherReplica{{ID: rs.replica}}
		}
	}

	if !rs.empty {
		read := c.sendForLostBlock(k, rs.slot, peer.Read)
		read.Data, read.Strict = make([]byte, k.len), true
	}

	if !rs.empty && rs.mayPoison { // Without Repair, this fails if the disk does.
		c.sendForLostBlock(k, rs.slot, peer.CheckBlocks)
	}
}

func snapshotsThatKeep(all []KeptSnapshot, k *chunkCopy) (list []ids.ID) {
	for _, x := range all {
		if k.isWithin(x.Ranges) {
			list = append(list, x.ID)
		}
	}

	return list
}

func (k *chunkCopy) isWithin(ranges []block.Extent) bool {
	return len(block.Subtract([]block.Extent{{Off: k.off, Len: k.len}}, ranges)) == 0
}

func (c *Core) sendForLostBlock(k *chunkCopy, i int, kind peer.Kind) *call {
	k.inFlight++
	pc := c.send(i, forLostBlock, kind)
	pc.copy, pc.Off, pc.Len = k, k.off, k.len

	return pc
}

// lostBlockAnswered takes a replica's answer about a lost block. After the last one it does the next step.
func (c *Core) lostBlockAnswered(pc *call, o outcome) {
	k, b := pc.copy, pc.copy.lostBlock
	k.inFlight--

	switch {
	case b.step == settlingBlock:
		c.noteSettled(pc, o)
	case o == sessionLost:
		k.lost |= bit(int(pc.slot))
	case o == succeeded:
		b.note(pc)
	}

	switch {
	case k.inFlight > 0:
	case b.step == settlingBlock:
		c.endLostBlock(k)
	case k.lost.has(k.rs.slot) && k.rs == c.rs && c.abortResync(peer.ErrLost):
		c.copyDone(k, ErrStopped)
	case k.lost != 0 || !c.hasSameReplicas(k):
		c.repeatLostBlock(k)
	case b.step == askingKeptBytes && bytes.Equal(b.snapshot, b.joiners):
		c.poisonOnJoiner(k)
	case b.step == askingKeptBytes:
		c.askKeptBytes(k)
	default:
		c.continueProof(k)
	}
}

// repeatLostBlock begins the copy of the block again, as soon as that is possible.
func (c *Core) repeatLostBlock(k *chunkCopy) {
	k.lostBlock = nil
	c.beginCopy(k)
}

// giveUpProof is called when the joiner's version of a lost block cannot be proved to be current.
func (c *Core) giveUpProof(k *chunkCopy) {
	rs, b := k.rs, k.lostBlock
	own := b.answers[rs.slot]

	switch {
	case !rs.mayPoison || !c.isLostOnAllMembers(k):
		c.leaveOutBlock(k)
	case rs.empty:
		c.poisonOnJoiner(k)
	case own == nil || b.joiners == nil && isIntact(own): // It may have bytes that are worth keeping.
		c.leaveOutBlock(k)
	case b.joiners == nil && b.isUnwritten && !hasSuspect(own): // It is as good as the members', and its fault may end.
		c.listAndMark(k.off, k.len)
		rs.stillLost = appendRange(rs.stillLost, block.Extent{Off: k.off, Len: k.len})
		c.copyDone(k, nil)
	case b.joiners == nil && !b.isMismatch && !k.isWithin(rs.badSectors): // Its disk may return the bytes later.
		rs.unread = appendRange(rs.unread, block.Extent{Off: k.off, Len: k.len})
		c.leaveOutBlock(k)
	case b.joiners == nil, rs.isNew && (block.IsZero(b.joiners) || isInSource(own)):
		c.poisonOnJoiner(k)
	default:
		c.askKeptBytes(k)
	}
}

// isLostOnAllMembers tells whether each member has confirmed that the block is bad. A read also fails for reasons that
// say nothing about the block.
func (c *Core) isLostOnAllMembers(k *chunkCopy) bool {
	for i, checks := range k.lostBlock.answers {
		if c.members.has(i) && (checks == nil || isIntact(checks)) {
			return false
		}
	}

	return true
}

// askKeptBytes reads the block from the next snapshot that may keep the joiner's version. If none does, the resync will
// fail, and name the block to the controller.
func (c *Core) askKeptBytes(k *chunkCopy) {
	rs, b := k.rs, k.lostBlock

	if len(b.keptIn) == 0 {
		rs.unkept = appendRange(rs.unkept, block.Extent{Off: k.off, Len: k.len})
		c.leaveOutBlock(k)

		return
	}

	b.step = askingKeptBytes
	c.readJoinersSnapshot(k, b.keptIn[0])
	b.keptIn = b.keptIn[1:]
}

func (c *Core) readJoinersSnapshot(k *chunkCopy, point ids.ID) {
	k.lostBlock.snapshot = nil

	read := c.sendForLostBlock(k, k.rs.slot, peer.ReadSnapshot)
	read.Point.ID, read.Data = point, make([]byte, k.len)
}

// claimLostBlock lets a copy write to its block as a read repair would. If it returns false, the copy begins again when
// that is possible.
func (c *Core) claimLostBlock(k *chunkCopy) bool {
	if c.point.holdsWrites || !c.markCopy(k) {
		k.lostBlock = nil
		c.waitingCopies.push(k)

		return false
	}

	c.storing++
	k.lostBlock.step = settlingBlock

	return true
}

// repairFromJoiner writes the proved bytes to the members, and to the joiner if it has others.
func (c *Core) repairFromJoiner(k *chunkCopy, proved []byte) {
	b := k.lostBlock
	if !c.claimLostBlock(k) {
		return
	}

	kind, data := peer.Write, proved
	if block.IsZero(proved) {
		kind, data = peer.Zero, nil
	}

	b.isRepaired = true
	for i := range c.slots {
		if c.members.has(i) || i == c.joiner && !bytes.Equal(b.joiners, proved) {
			pc := c.sendForLostBlock(k, i, kind)
			pc.Data, pc.Seq, pc.Durable = data, k.seq, c.durableToStore()
			pc.Repair, pc.KeepReserve = i != c.joiner, i == c.joiner
		}
	}
}

// poisonOnJoiner makes the block unreadable on the joiner, too.
func (c *Core) poisonOnJoiner(k *chunkCopy) {
	if !c.claimLostBlock(k) {
		return
	}

	c.listAndMark(k.off, k.len)

	pc := c.sendForLostBlock(k, k.rs.slot, peer.Poison)
	pc.Seq, pc.Durable = k.seq, c.durableToStore()
}

// noteSettled takes the answer to a repair or to a poison.
func (c *Core) noteSettled(pc *call, o outcome) {
	k, i := pc.copy, int(pc.slot)
	notice := Notice{Code: Repaired, Node: c.slots[i].node, Off: k.off, Len: k.len}

	switch {
	case i != k.rs.slot && o == succeeded:
		c.report(notice)
	case i != k.rs.slot: // The joiner has the block, so it joins all the same.
		k.lostBlock.isRepaired = false
		notice.Code, notice.Err = RepairFailed, pc.Err
		c.report(notice)
	case o == succeeded:
		k.copied += k.len
	case o == sessionLost:
		k.lost |= bit(i)
	case o == poolFull:
		k.full |= bit(i)
	default:
		k.writeFailed |= bit(i)
	}
}

// endLostBlock is called when all replicas have answered the repair or the poison.
func (c *Core) endLostBlock(k *chunkCopy) {
	c.storing--

	if k.lostBlock.isRepaired {
		c.noteRewritten(k.off, k.len)
		c.unlistReadable(k.off, k.len)
	} else {
		k.rs.stillLost = appendRange(k.rs.stillLost, block.Extent{Off: k.off, Len: k.len})
	}

	c.resyncWritten(k)
}

func isIntact(checks *peer.BlockChecks) bool {
	return !slices.ContainsFunc(checks.Blocks, func(x peer.BlockCheck) bool { return x.State != peer.BlockIntact })
}

func hasSuspect(checks *peer.BlockChecks) bool {
	return slices.ContainsFunc(checks.Blocks, peer.BlockCheck.IsSuspect)
}

func isInSource(checks *peer.BlockChecks) bool {
	return !slices.ContainsFunc(checks.Blocks, func(x peer.BlockCheck) bool { return !x.IsInSource })
}
