package replica

import (
	"fmt"
	"maps"
	"slices"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/checksum"
	"github.com/pmsapp/pmsapp/replication/replica/intent"
)

// This file keeps track of the checksums that are only hints, because the replica was not closed in order
// (checksum/DESIGN.md, "Hints").

// hintedRegion is an active region with hints.
type hintedRegion struct {
	isDue bool // it waits to be read
	// wasRefused says that a leader has asked to clear its bit while no replica was absent. A comparison follows.
	wasRefused bool
	isAgreed   bool // the leader has asked a second time, so all replicas agree on its bytes
}

// addHints makes hints of all checksums that the last user of the files may have left out of date. The parameter found
// is the write-intent bitmap on the disk.
func (r *replica) addHints(sums *checksum.Table, spec peer.Spec, found *intent.Bitmap) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.hints = map[uint32]hintedRegion{}

	var run peer.Extent // Adjacent parts are added together, because whole leaves take less memory.
	for _, x := range found.ActiveRegions() {
		if found.KnowsGrains(x.Region) { // A stop record vouches for it.
			continue
		}

		for _, written := range r.writtenParts(x.Region, spec) {
			if written.Off != run.End() {
				sums.AddHints(run.Off, run.End())
				run = peer.Extent{Off: written.Off}
			}

			run.Len += written.Len
			r.hints[x.Region] = hintedRegion{isDue: true}
		}
	}

	sums.AddHints(run.Off, run.End())
}

// writtenParts returns the parts of an active region that may have been written since it was clean. Only a process that
// reopens the replica knows more than the region. The caller holds mu.
func (r *replica) writtenParts(region uint32, spec peer.Spec) []peer.Extent {
	whole := regionExtent(region, spec)
	if r.intents == nil || !r.intents.KnowsGrains(region) {
		return []peer.Extent{whole}
	}

	parts := r.intents.WrittenIn(region).AppendExtents(nil, whole.Off, whole.End(), intent.GrainSize(spec.Region))
	if r.spec.Source.IsZero() {
		return parts
	}

	for i, x := range parts { // A clone writes whole chunks.
		off := x.Off / peer.CloneChunk * peer.CloneChunk
		end := (x.End() + peer.CloneChunk - 1) / peer.CloneChunk * peer.CloneChunk
		parts[i] = peer.Extent{Off: off, Len: min(end, whole.End()) - off}
	}

	return parts
}

func regionExtent(region uint32, spec peer.Spec) peer.Extent {
	off := int64(region) * spec.Region

	return peer.Extent{Off: off, Len: min(spec.Region, spec.Size-off)}
}

// knownChecksums is what a process knows about the checksums of a replica beyond its files.
type knownChecksums struct {
	sums  *checksum.Table
	hints map[uint32]hintedRegion
}

// knownChecksums returns what inheritChecksums needs. The caller holds the use lock exclusively.
func (r *replica) knownChecksums() knownChecksums {
	r.mu.Lock()
	defer r.mu.Unlock()

	return knownChecksums{r.sums, maps.Clone(r.hints)}
}

// inheritChecksums restores that knowledge after the replica was reopened without a failure, or gives it to its copy.
// Nobody else uses the replica yet.
func (r *replica) inheritChecksums(known knownChecksums) {
	if known.sums == nil || !r.sums.Inherit(known.sums) {
		return
	}

	r.mu.Lock()
	defer r.mu.Unlock()

	r.hints = known.hints
	for region, hinted := range r.hints { // The verifier may have been interrupted.
		hinted.isDue = true
		r.hints[region] = hinted
	}
}

// unwrittenBlocks is checksum.Table.Unwritten. The caller holds the use lock.
func (r *replica) unwrittenBlocks(blocks []peer.Extent) []peer.Extent {
	logs := r.snapshots.logs.Load()
	if logs == nil {
		return nil
	}

	// What a clone still reads from its source is written without copy-on-write, before it is allocated.
	blocks = slices.DeleteFunc(blocks, func(x peer.Extent) bool {
		return r.allocation != nil && !r.allocation.holdsRange(x.Off, x.Len)
	})

	return logs.Unwritten(blocks)
}

// checkBlocks answers peer.CheckBlocks.
func (r *replica) checkBlocks(c *peer.Call) error {
	if !r.sums.IsWholeBlocks(c.Off, c.Len) || c.Len > maxChecksumsRange {
		return fmt.Errorf("a check of %d bytes at %d: %w", c.Len, c.Off, peer.ErrInvalid)
	}

	checks := &peer.BlockChecks{AreHintsDurable: r.sums.AreHintsDurable()}

	b := block.Get(int(c.Len))
	defer block.Put(b)

	for off, end := c.Off, c.Off+c.Len; off < end; {
		to, isOwn := end, true
		if r.allocation != nil {
			to, isOwn = r.allocation.runEnd(off, end)
		}

		part := b[:to-off]
		if isOwn {
			if err := r.data.ReadAt(part, off); err != nil {
				return diskError("reading", err)
			}
			checks.Blocks = append(checks.Blocks, r.sums.Describe(off/sumBlock, part)...)
		} else {
			checks.Blocks = append(checks.Blocks, r.checkSource(part, off)...)
		}

		off = to
	}

	c.Checks = checks

	return nil
}

// checkSource describes blocks that a clone reads from its source. If one cannot be read, all count as corrupt.
func (r *replica) checkSource(b []byte, off int64) (out []peer.BlockCheck) {
	state := peer.BlockIntact
	if r.readSource(b, off, sourceReader.ReadAt) != nil {
		state = peer.BlockCorrupt
	}

	for part := range slices.Chunk(b, sumBlock) {
		check := peer.CheckOf(part)
		check.State = state
		out = append(out, check)
	}

	return out
}

// checkCorrection refuses a correction whose bytes do not match the stored checksums any more, because a reader has
// accepted the suspect bytes. The mirror's locks do not keep out the readers of snapshots.
func (r *replica) checkCorrection(c *peer.Call) error {
	data := c.Data
	if c.Kind == peer.Zero {
		data = make([]byte, min(c.Len, maxChecksumsRange))
	}

	if !r.sums.IsWholeBlocks(c.Off, c.Len) || int64(len(data)) != c.Len {
		return fmt.Errorf("a correction of %d bytes at %d: %w", c.Len, c.Off, peer.ErrInvalid)
	}

	for _, check := range r.sums.Describe(c.Off/sumBlock, data) {
		if check.State != peer.BlockIntact {
			return fmt.Errorf("a suspect block was read meanwhile: %w", peer.ErrBusy)
		}
	}

	return nil
}

// hasOtherMember reports whether another replica is in the in-sync set, as far as this one has it on record.
func (r *replica) hasOtherMember() bool {
	r.mu.Lock()
	defer r.mu.Unlock()

	return slices.ContainsFunc(r.others.Others, isPresent)
}

func isPresent(e intent.OtherEntry) bool { return !e.Absent }
