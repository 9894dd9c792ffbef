package mirror

import (
	"errors"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// This file keeps corruption from spreading after a crash. If a strict read of a chunk has failed, all replicas say
// which of its blocks differ from their stored checksums. These suspect blocks are replaced by a better version, if
// there is one, before the chunk is compared as usual. DESIGN.md, "Suspect blocks", has the argument.

// blockChecks is the part of a chunkCopy that deals with suspect blocks.
type blockChecks struct {
	isChecked   bool                        // the replicas were asked, so no further read is strict
	checks      [maxSlots]*peer.BlockChecks // the answers, by slot; nil if a replica has given none
	checkFailed bool                        // some replica could not read the chunk from its disk
	corrections []correction                // those that are left; the first one is under way
	isCorrected bool                        // all replicas have answered, and no correction has failed
	hasIntents  bool                        // only for resyncing: the corrections count as a write in the regions
	proof       corruptionProof             // for the first correction, while that is unproved
}

// correction replaces consecutive suspect blocks of one replica by those of another.
type correction struct {
	from, to int   // slots
	at, len  int64 // within the chunk
	kind     correctionKind
}

// correctionKind says what becomes of the suspect bytes in the replica's snapshots.
type correctionKind uint8

const (
	overwrite correctionKind = iota // Copy-on-write saves them.
	repair                          // The snapshots get the new bytes, too.
	unproved                        // It is a repair if a snapshot proves that the suspect bytes are corrupt.
)

// readsStrictly tells whether the reads of a copy from the replica in slot i must fail at a suspect block.
func (k *chunkCopy) readsStrictly(i int) bool {
	// In a narrowed chunk, the reads for the digests have already shown which replicas may be corrupt.
	if k.isChecked || k.narrowed || k.maybeCorrupt.has(i) {
		return false
	}

	return k.kind == reconciling || k.kind == resyncing && !k.rs.empty
}

// beginBlockChecks asks all replicas of a copy about the blocks of its chunk.
func (c *Core) beginBlockChecks(k *chunkCopy) {
	k.blockChecks = blockChecks{isChecked: true}

	for i := range c.slots {
		if k.targets.has(i) {
			c.sendForCorrection(k, i, peer.CheckBlocks, 0, k.len)
		}
	}
}

func (c *Core) sendForCorrection(k *chunkCopy, i int, kind peer.Kind, at, n int64) *call {
	k.inFlight++
	pc := c.send(i, forCorrection, kind)
	pc.copy, pc.Off, pc.Len, pc.Background = k, k.off+at, n, c.inBackground(k)

	return pc
}

// correctionAnswered takes a replica's answer to a CheckBlocks, or to a command of a correction.
func (c *Core) correctionAnswered(pc *call, o outcome) {
	k, i := pc.copy, int(pc.slot)
	k.inFlight--

	switch {
	case o == sessionLost:
		k.lost |= bit(i)
	case pc.Kind == peer.CheckBlocks && o == succeeded:
		k.checks[i] = pc.Checks
	case pc.Kind == peer.CheckBlocks && errors.Is(pc.Err, peer.ErrMedium):
		k.checkFailed = true
	case pc.Kind != peer.CheckBlocks && o == succeeded:
		k.proof.note(pc)
	}

	switch {
	case k.inFlight > 0:
	case k.lost != 0 || !c.hasSameReplicas(k):
		c.repeatCopy(k)
	case pc.Kind == peer.CheckBlocks:
		c.beginCorrections(k)
	case pc.Kind == peer.ListSnapshots:
		c.compareInSnapshot(k)
	case pc.Kind == peer.SnapshotDiff, pc.Kind == peer.ReadSnapshot:
		c.concludeProof(k)
	case pc.Kind == peer.Read:
		c.writeCorrection(k, o)
	default:
		c.correctionWritten(k, o, pc.Err)
	}
}

// hasSameReplicas tells whether the mirror still works with all replicas of a copy.
func (c *Core) hasSameReplicas(k *chunkCopy) bool {
	return !c.ended && k.targets&c.writeTargets() == k.targets && (k.kind == reconciling || k.rs == c.rs)
}

// repeatCopy begins a chunk again whose suspect blocks could not be dealt with. They are still suspect then.
func (c *Core) repeatCopy(k *chunkCopy) {
	c.releaseCorrectionIntents(k)

	if k.kind == reconciling {
		c.copyDone(k, errRetryCopy)
		return
	}

	k.blockChecks, k.maybeCorrupt = blockChecks{}, 0
	c.beginCopy(k)
}

// beginCorrections is called when all replicas have answered CheckBlocks.
func (c *Core) beginCorrections(k *chunkCopy) {
	// A bad sector hides the good blocks around it, so the region is reconciled block by block.
	if k.kind == reconciling && k.checkFailed && k.hasSuspects() && k.len > c.compareBlockSize() {
		k.reg.blockByBlock = true
		c.repeatCopy(k)
		return
	}

	k.corrections = c.planCorrections(k)

	if k.kind == resyncing && len(k.corrections) > 0 && !c.claimForCorrections(k) {
		return
	}

	k.isCorrected = true
	for i := range c.slots {
		k.isCorrected = k.isCorrected && (!k.targets.has(i) || k.checks[i] != nil)
	}

	c.nextCorrection(k)
}

// claimForCorrections lets a resync write to its chunk as a read repair would. If it returns false, the chunk begins
// again when that is possible.
func (c *Core) claimForCorrections(k *chunkCopy) bool {
	changesMember := false
	for _, x := range k.corrections {
		changesMember = changesMember || c.members.has(x.to)
	}

	// A host that reads a suspect block meanwhile would see it change.
	if changesMember && !k.span.exclusive {
		c.lockChunk(&chunkCopy{kind: resyncing, rs: k.rs, off: k.off, len: k.len}, true)
		c.copyDone(k, ErrStopped)

		return false
	}

	if c.point.holdsWrites || !c.markCopy(k) {
		k.blockChecks, k.maybeCorrupt = blockChecks{}, 0
		c.waitingCopies.push(k)

		return false
	}

	k.hasIntents = true
	if k.span.exclusive {
		c.storing++
	}

	return true
}

func (c *Core) releaseCorrectionIntents(k *chunkCopy) {
	if !k.hasIntents {
		return
	}

	k.hasIntents = false
	c.endRegionWrite(k.off, k.len)
	if k.span.exclusive {
		c.storing--
	}
}

// nextCorrection reads the better version for the next correction. After the last one it begins the usual comparison.
func (c *Core) nextCorrection(k *chunkCopy) {
	if len(k.corrections) > 0 {
		if x := k.corrections[0]; x.kind == unproved {
			c.beginProof(k)
		} else {
			c.sendForCorrection(k, x.from, peer.Read, x.at, x.len).Data = k.bufferOf(x.from)[x.at:][:x.len]
		}

		return
	}

	c.releaseCorrectionIntents(k)

	// Otherwise the comparison has to judge the replicas by the whole chunk.
	if k.isCorrected {
		k.maybeCorrupt = 0
	}

	k.read = 0
	c.beginComparison(k, k.targets, true)
}

// writeCorrection is called when the better version was read.
func (c *Core) writeCorrection(k *chunkCopy, o outcome) {
	x := k.corrections[0]
	data := k.bufs[x.from][x.at:][:x.len]

	if o != succeeded || !k.isAsChecked(x, data) {
		c.correctionFailed(k, peer.ErrMedium)
		return
	}

	kind := peer.Write
	if block.IsZero(data) {
		kind, data = peer.Zero, nil
	}

	pc := c.sendForCorrection(k, x.to, kind, x.at, x.len)
	pc.Data, pc.Seq, pc.Durable = data, k.seq, c.durableToStore()
	pc.Repair, pc.Strict = x.kind == repair, x.kind == repair
	pc.KeepReserve = x.to == c.joiner
}

// isAsChecked tells whether data are the bytes by which a correction was chosen.
func (k *chunkCopy) isAsChecked(x correction, data []byte) bool {
	for at := int64(0); at < x.len; at += peer.CheckedBlock {
		b := data[at:min(at+peer.CheckedBlock, x.len)]
		if peer.BlockHash(b) != k.checks[x.to].Blocks[(x.at+at)/peer.CheckedBlock].Hash {
			return false
		}
	}

	return true
}

// correctionWritten is called when a replica has answered the write of a correction.
func (c *Core) correctionWritten(k *chunkCopy, o outcome, err error) {
	x := k.corrections[0]
	notice := Notice{Code: Corrected, Node: c.slots[x.to].node, Off: k.off + x.at, Len: x.len}

	switch {
	case o == succeeded:
		if c.members.has(x.to) {
			c.collectNotice(notice)
		} else if k.kind == resyncing {
			k.rs.copied += x.len
		}

		k.corrections = k.corrections[1:]
		c.nextCorrection(k)

	case o == mediumError && x.from == c.joiner:
		notice.Code, notice.Err = RepairFailed, err
		c.report(notice)
		c.correctionFailed(k, peer.ErrMedium)

	default:
		c.correctionFailed(k, peer.ErrBusy)
	}
}

// correctionFailed leaves a correction to the comparison, which deals with full and failing disks. But that would
// overwrite the only good version if the joiner has it. So the resync then ends with the error why.
func (c *Core) correctionFailed(k *chunkCopy, why error) {
	if k.corrections[0].from == c.joiner && c.abortResync(why) {
		c.repeatCopy(k)
		return
	}

	k.isCorrected = false
	k.corrections = k.corrections[1:]
	c.nextCorrection(k)
}
