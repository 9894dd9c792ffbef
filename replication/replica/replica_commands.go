package replica

import (
	"fmt"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/checksum"
)

// execute carries out a command of a session, and returns when that is done.
func (r *replica) execute(c *peer.Call, s *Session) (err error) {
	for err = errExclusiveWanted; err == errExclusiveWanted; {
		err = r.executeOnce(c, s)
	}
	return err
}

func (r *replica) executeOnce(c *peer.Call, s *Session) error {
	if r.brokenErr() != nil && r.reopenIfBroken(true) {
		s.node.logReopened()
	}
	r.use.RLock()
	defer r.use.RUnlock()
	if err := r.checkUsable(c, s); err != nil {
		return err
	}
	switch c.Kind {
	case peer.Flush:
		return r.sync()
	case peer.ClearIntents:
		return r.clearIntents(c.Regions, c.Durable)
	case peer.ReadIntents:
		if c.RecordZeroed {
			r.noteZeroed(wholeReplica())
		}
		if err := r.flushVolatile(); err != nil {
			return err
		}
		r.mu.Lock()
		c.Active = r.intents.ActiveRegions()
		c.Incarnation = r.incarnation
		c.Birth, c.Recorded = r.others.Birth, r.others.List()
		c.HighestSeq, _ = r.intents.Highest()
		r.mu.Unlock()
		return nil
	case peer.SetOthers:
		return r.setOthers(c.Others)
	case peer.AddMissed, peer.DropMissed:
		return r.changeMissed(c)
	case peer.PrepareSnapshot, peer.BeginSnapshot, peer.PersistSnapshot, peer.LabelSnapshot, peer.DropSnapshot,
		peer.ListSnapshots, peer.ReadSnapshot,
		peer.SnapshotExtents, peer.SnapshotDiff, peer.BeginSnapshotCopy, peer.FillSnapshotCopy, peer.EndSnapshotCopy,
		peer.SnapshotSpace, peer.FreeSnapshot,
		peer.SnapshotChecksums, peer.RepairSnapshot, peer.PoisonSnapshotCopy, peer.SnapshotDigests,
		peer.PatchSnapshotCopy, peer.ContinueSnapshotCopy, peer.Prune, peer.EstimateRollback:
		return r.executeCloneSnapshot(c, s)
	}
	if err := r.validate(c); err != nil {
		return err
	}
	if c.Kind == peer.Zero || c.RecordZeroed {
		r.noteZeroed(peer.Extent{Off: c.Off, Len: c.Len})
	}
	switch c.Kind { // these commands have a range
	case peer.ReadMissed:
		return r.readMissed(c)
	case peer.ReadMissedBlocks:
		return r.readMissedBlocks(c)
	case peer.Digests:
		return r.readDigests(c)
	case peer.Read:
		if c.Cacheable {
			return diskError("reading", r.readCached(c.Data, c.Off))
		}
		if c.Repair {
			return diskError("reading", r.readForRepair(c.Data, c.Off))
		}
		return diskError("reading", r.read(c.Data, c.Off, purposeOf(c, checksum.Accept)))
	case peer.CheckBlocks:
		if c.Repair {
			return r.checkBlocksForRepair(c)
		}
		return r.checkBlocks(c)
	case peer.Checksums:
		return r.readChecksums(c)
	case peer.Extents:
		if c.Discard != block.NoDiscard {
			return r.readDiscardCost(c)
		}
		var err error
		c.Extents, err = r.extents(c.Off, c.Off+c.Len, c.Grain, c.MaxExtents)
		return diskError("looking for data", err)
	case peer.AllocatedExtents:
		if c.Strict {
			if err := r.allocateHoles([]block.Extent{{Off: c.Off, Len: c.Len}}, r.dataExtents, nil); err != nil {
				return err
			}
		}
		c.Extents = r.allocatedExtents(c.Off, c.Off+c.Len, c.MaxExtents, c.Strict)
		return nil
	case peer.Write, peer.Zero:
		return r.writeAlone(job{s: s, c: c})
	case peer.Poison:
		return r.poison(c)
	case peer.Reserve:
		if r.almostFull() {
			return fmt.Errorf("reserving: %w", peer.ErrNoSpace)
		}
		return diskError("reserving", r.data.Reserve(c.Off, c.Len))
	}
	return fmt.Errorf("command %d: %w", c.Kind, peer.ErrInvalid)
}

// purposeOf returns the purpose of a command's read, which is the usual one unless the command is strict.
func purposeOf(c *peer.Call, usual checksum.Purpose) checksum.Purpose {
	if c.Strict {
		return checksum.Strict
	}

	return usual
}

// checkUsable returns the reason why a command of a session cannot be carried out, or nil if it can. The caller holds
// the use lock in shared mode.
func (r *replica) checkUsable(c *peer.Call, s *Session) error {
	if r.gone || r.foreign != nil || r.isSealed() {
		return fmt.Errorf("volume %s: %w", c.Volume, peer.ErrNoReplica)
	}
	if err := r.brokenErr(); err != nil {
		if readsOldBytes(c.Kind) {
			return unavailableError(err)
		}
		return brokenError(err)
	}
	if !c.Kind.IgnoresIncarnation() && !s.matchesIncarnation(c, r.incarnation) {
		return fmt.Errorf("volume %s: what was written to it before it was durable may be lost: %w", c.Volume,
			peer.ErrNoReplica)
	}
	return nil
}

// validate checks that the range of a command is aligned and inside the replica, that its data has the right length,
// and that a write has a sequence number. The caller holds the use lock in shared mode.
func (r *replica) validate(c *peer.Call) error {
	if c.Off < 0 || c.Len <= 0 || c.Off%512 != 0 || c.Len%512 != 0 || c.Off > r.spec.Size || c.Len > r.spec.Size-c.Off {
		return fmt.Errorf("%d bytes at %d of %d: %w", c.Len, c.Off, r.spec.Size, peer.ErrInvalid)
	}
	if c.Kind.HasData() && int64(len(c.Data)) != c.Len {
		return fmt.Errorf("%d bytes of data for %d: %w", len(c.Data), c.Len, peer.ErrInvalid)
	}
	if c.Kind.ChangesData() && c.Seq == 0 {
		return fmt.Errorf("a write without a Seq: %w", peer.ErrInvalid)
	}
	return nil
}

// regions returns the first and the last region that a write touches.
func (r *replica) regions(c *peer.Call) (first, last uint32) {
	return uint32(c.Off / r.spec.Region), uint32((c.Off + c.Len - 1) / r.spec.Region)
}

// beginWrite notes that a write is about to happen. It sets the write-intent bits in memory. The caller holds mu.
func (r *replica) beginWrite(c *peer.Call) {
	first, last := r.regions(c)
	r.intents.NoteWritten(c.Off, c.Len, r.spec.Region)
	r.intents.Begin(first, last, c.Seq, c.Durable)
	r.isWriteThrough = !c.OfMemoryVolume
	r.ahead.addWrite(c)
	r.noteStreamWrite(c)
	if c.Volatile {
		r.volatile = true
		r.volatileTotal++
		r.volatileInFlight++
	}
	for x := first; x <= last && len(r.clearing) > 0; x++ {
		delete(r.clearing, x)
	}
}

// endWrite notes that a write has ended, whether or not it has failed. The caller holds mu.
func (r *replica) endWrite(c *peer.Call) {
	r.intents.End(r.regions(c))
	r.ahead.removeWrite(c)
	if c.Volatile {
		r.volatileInFlight--
	}
}

// flushVolatile flushes the writes that were acknowledged without a flush (peer.Command.Volatile), perhaps under a
// former leader. A new leader compares the replica's bytes with those of other replicas, and the result must still hold
// after a power loss.
func (r *replica) flushVolatile() error {
	r.mu.Lock()
	volatile := r.volatile
	r.mu.Unlock()
	if !volatile {
		return nil
	}
	return r.sync()
}

// sync makes all completed writes durable.
func (r *replica) sync() error {
	if err := r.flush.Do(); err != nil {
		return brokenError(err)
	}
	return nil
}

// clearIntents removes the write-intent bits of regions. Before that, it makes their checksums durable (invariant 16),
// and which of their grains the absent replicas have missed.
func (r *replica) clearIntents(list []peer.RegionSeq, durable peer.Seq) error {
	settled, id, err := r.persistChecksums(list)
	r.othersMu.Lock()
	stamps := r.storeMissedGrains(settled)
	r.mu.Lock()
	flush := r.intents.Clear(r.withoutRewritten(settled, id), durable)
	for _, s := range stamps {
		flush = r.intents.SetStamp(s.k, s.sector, s.stamp) || flush
	}
	r.mu.Unlock()
	r.othersMu.Unlock()
	if !flush {
		return err
	}
	if err := r.commit.Do(); err != nil {
		return brokenError(err)
	}
	return err
}

// brokenError is the error after a failed flush, or if the write-intent bitmap cannot be written. It is ErrMedium even
// if the disk reports that it is full: after such a failure it is unknown what the disk stores, and the replica has to
// be reopened.
func brokenError(err error) error { return fmt.Errorf("%w: %w", peer.ErrMedium, err) }
