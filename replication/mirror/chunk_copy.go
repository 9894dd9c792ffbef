package mirror

import (
	"bytes"
	"errors"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// copyKind says what a chunkCopy is for.
type copyKind uint8

const (
	reconciling copyKind = iota + 1 // a chunk of a dirty region: it is read from all replicas, and made equal on them
	resyncing                       // a chunk for the joiner: it is compared first, unless the joiner was empty
	// sealing copies one block to the joiner even if it is equal, so that the joiner records a new sequence number.
	sealing
)

// chunkCopy makes one chunk equal on several replicas. It finds out in which blocks they differ (chunk_compare.go),
// reads these, and writes them. The joiner is the replica that a resync brings back into the in-sync set.
type chunkCopy struct {
	kind         copyKind
	reg          *region   // only for reconciling: the dirty region
	rs           *resync   // only for resyncing and sealing: the resync
	span         rangeLock // only for resyncing and sealing: it locks the range
	off, len     int64     // bytes
	targets      slotMask  // replicas that are read or written
	seq          peer.Seq
	bufs         [maxSlots][]byte // what was read, by slot
	read         slotMask         // replicas that were read
	readFailed   slotMask         // replicas that could not be read
	maybeCorrupt slotMask         // replicas whose strict read has failed, so that their bytes may be corrupt
	lost         slotMask         // replicas that were lost
	writeFailed  slotMask         // replicas that could not be written
	full         slotMask         // replicas whose pool had no space
	stuck        bool             // a write has just shown that a replica has no space to change some block
	writing      bool             // the chunk was read, and is being written
	reserved     bool             // only for resyncing: the joiner may have reserved space for the chunk
	inFlight     int              // calls under way
	copied       int64            // bytes written
	next         *chunkCopy       // in Core.waitingCopies

	ofBacklog bool          // only for reconciling: no request waited for the region when the chunk began
	began     time.Duration // only for reconciling

	comparison
	blockChecks
	lostBlock *lostBlock // only for resyncing, while a block is dealt with that no member can read
}

// errRetryCopy says that a copy has to be made again, for example because a session was lost.
var errRetryCopy = errors.New("copy again")

// readCopies asks each replica in the set from for what the present stage of the comparison needs.
func (c *Core) readCopies(k *chunkCopy, from slotMask) {
	for i := range c.slots {
		if from.has(i) {
			c.copyRead(k, i)
		}
	}
}

// copyRead asks one replica for the digests of the chunk, or for the blocks that are not known to be equal.
func (c *Core) copyRead(k *chunkCopy, i int) {
	ask := func(kind peer.Kind, from, to int64) *call {
		k.inFlight++
		pc := c.send(i, forCopy, kind)
		pc.copy, pc.Off, pc.Len, pc.Background = k, k.off+from, to-from, c.inBackground(k)
		pc.Strict, pc.Resyncs = k.readsStrictly(i), k.kind == resyncing
		return pc
	}
	if k.stage != askingBytes {
		ask(peer.Digests, 0, k.len).Grain = c.digestGrain(k)
		return
	}
	buf := k.bufferOf(i)
	for from, to := range k.unequalRuns(c.compareBlockSize()) {
		ask(peer.Read, from, to).Data = buf[from:to]
	}
}

// bufferOf returns the buffer for the bytes of the replica in slot i.
func (k *chunkCopy) bufferOf(i int) []byte {
	if k.bufs[i] == nil {
		k.bufs[i] = block.Get(int(k.len))
	}

	return k.bufs[i]
}

// inBackground tells whether the nodes may throttle the commands of a copy as background I/O. They may for a resync,
// and for the reconciliation of a region that no request of a host waits for.
func (c *Core) inBackground(k *chunkCopy) bool {
	return k.kind == resyncing || k.kind == reconciling && k.reg.list != &c.demand
}

// copyAnswered takes a replica's answer to a read or write of a chunkCopy. After the last answer it starts the next
// stage of the chunk's reconciliation or resync.
func (c *Core) copyAnswered(pc *call, o outcome) {
	k, m := pc.copy, bit(int(pc.slot))
	k.inFlight--
	switch {
	case o == sessionLost:
		k.lost |= m
	case o == succeeded && !k.writing:
		k.read |= m
		k.digests[pc.slot] = pc.Digests
	case o == succeeded:
		k.copied += pc.Len
	case !k.writing && pc.Strict && !c.ended: // perhaps a checksum mismatch: the blocks are checked one by one next
		k.maybeCorrupt |= m
	case !k.writing:
		k.readFailed |= m
		c.report(Notice{Code: MediumError, Node: c.slots[pc.slot].node, Off: pc.Off, Len: pc.Len, Err: pc.Err})
		if k.kind != reconciling { // a reconciliation replaces the bad bytes anyway
			c.queueRepair(int(pc.slot), pc.Off, pc.Len)
		}
	case o == poolFull:
		k.full |= m
		if k.kind == reconciling && k.reg.inUndoChunks && c.noteStuck(k.reg, int(pc.slot), pc.Off, pc.Len) {
			k.stuck = true
		}
	default:
		k.writeFailed |= m
	}
	if k.inFlight > 0 {
		return
	}
	if !k.writing {
		k.read &^= k.lost | k.readFailed // a replica may have answered only some of its reads
	}
	switch {
	case c.ended:
		c.copyDone(k, block.ErrEnded)
	case k.maybeCorrupt != 0 && !k.isChecked && (k.lost != 0 || !c.hasSameReplicas(k)):
		c.repeatCopy(k)
	case k.maybeCorrupt != 0 && !k.isChecked:
		c.beginBlockChecks(k)
	case k.kind == reconciling && k.writing:
		c.reconcileWritten(k)
	case k.kind == reconciling:
		c.reconcileRead(k)
	case k.writing:
		c.resyncWritten(k)
	default:
		c.resyncRead(k)
	}
}

// copyDone ends a copy, and frees its buffers.
func (c *Core) copyDone(k *chunkCopy, err error) {
	for i := range k.bufs {
		block.Put(k.bufs[i])
		k.bufs[i] = nil
	}
	if k.kind == reconciling {
		if k.ofBacklog {
			c.backlogChunkDone(c.now - k.began)
		}
		c.reconcileChunkDone(k.reg, err)
		return
	}
	c.endResyncChunk(k, err)
}

// reconcileRead is called when a chunk of a dirty region was read from all replicas. It chooses one replica to copy
// from, and writes that replica's bytes to the others wherever they differ.
func (c *Core) reconcileRead(k *chunkCopy) {
	k.targets &= c.writeTargets() // replicas that have left meanwhile do not matter
	if k.lost&k.targets != 0 {
		c.copyDone(k, errRetryCopy)
		return
	}
	if c.joiner >= 0 && k.readFailed.has(c.joiner) && c.abortResync(peer.ErrMedium) {
		k.targets &= c.writeTargets()
	}
	sources := k.read & k.targets & c.members
	if sources == 0 {
		if c.writeTargets().isSingle() {
			c.copyDone(k, errRetryCopy) // there is no other replica to compare with any more
			return
		}
		c.reconcileChunkUnreadable(k)
		return
	}
	if k.stage != askingBytes {
		c.digestsAnswered(k, k.targets, k.targets)
		return
	}
	// A full pool on the joiner (the replica being resynced) aborts the resync, unless its addition to the in-sync set
	// was already proposed. So a joiner that is still here with a full pool has every acknowledged write, and may be
	// copied from like a member.
	sources |= k.read & k.targets & k.reg.full
	// Choose the replica to copy from. Any member's bytes are valid unless they are corrupt: they come from the last
	// acknowledged write, or from a later write that was never acknowledged. After a crash, corruption cannot be told
	// from a torn write. So a replica with a checksum mismatch is chosen only if there is no other.
	//
	// Among the remaining replicas, one whose pool is full is preferred, because the chosen replica is only read, and
	// so needs no space. (If a possibly corrupt replica has a full pool, the region waits for space instead.) A replica
	// whose disk may have been reverted to an earlier state comes last.
	from := preferSlots(sources, ^k.maybeCorrupt)
	src := k.reg.preferredSource(from)
	if k.reg.zerosWin {
		c.mergeZerosFirst(k, src, from)
	}
	k.writing = true
	want := k.bufs[src]
	for i := range c.slots {
		if i != src && k.targets.has(i) {
			c.writeDiffering(k, i, want, k.bufs[i], k.read.has(i))
		}
	}
	if k.inFlight == 0 {
		c.copyDone(k, nil)
	}
}

// mergeZerosFirst reconciles a chunk without allocating space, which is necessary when several pools are full. Each
// block that is zeros on any member becomes zeros on all of them. So each write of the reconciliation either frees
// space, or overwrites blocks that are allocated on all members (invariant 16).
//
// There is one exception. A member may be unable to change a block at all, because it has no space for the
// copy-on-write that a snapshot needs. The block then stays as it is on that member, and is copied from there to the
// others.
func (c *Core) mergeZerosFirst(k *chunkCopy, src int, sources slotMask) {
	step := c.compareBlockSize()
	want := k.bufs[src]
	was := block.Get(len(want))
	copy(was, want)
	for at := int64(0); at < k.len; at += step {
		end := min(at+step, k.len)
		if k.isEqualAt(at, step) {
			continue
		}
		if i := k.reg.stuckAt(k.off+at, sources); i >= 0 {
			copy(want[at:end], k.bufs[i][at:end])
			continue
		}
		for i := range c.slots {
			if sources.has(i) && block.IsZero(k.bufs[i][at:end]) {
				clear(want[at:end])
				break
			}
		}
	}
	c.writeDiffering(k, src, want, was, true)
	block.Put(was)
}

// compareBlockSize is the size of the blocks in which replicas are compared, in bytes.
func (c *Core) compareBlockSize() int64 { return max(int64(c.p.Physical), 4096) }

// writeDiffering writes to the replica in slot i the blocks in which the buffer want (the correct bytes) differs from
// the buffer have (the replica's present bytes). If the parameter known is false, have is not used. Blocks whose
// digests are equal were not read, and are never written.
func (c *Core) writeDiffering(k *chunkCopy, i int, want, have []byte, known bool) {
	step := int(c.compareBlockSize())
	differs := func(at int) bool {
		end := min(at+step, len(want))
		return !k.isEqualAt(int64(at), int64(step)) && (!known || !bytes.Equal(want[at:end], have[at:end]))
	}
	for at := 0; at < len(want); at += step {
		if !differs(at) {
			continue
		}
		from, zero := at, block.IsZero(want[at:min(at+step, len(want))])
		for at+step < len(want) && differs(at+step) && block.IsZero(want[at+step:min(at+2*step, len(want))]) == zero &&
			(k.kind != reconciling || !k.reg.inUndoChunks || (k.off+int64(at+step))%undoChunkSize != 0) {
			at += step
		}
		c.copyWrite(k, i, int64(from), want[from:min(at+step, len(want))], zero)
	}
}

// copyWrite writes consecutive blocks of a chunk to the replica in slot i. The parameter from is their offset in the
// chunk. If the parameter zero is set, it sends a Zero command instead of the data.
func (c *Core) copyWrite(k *chunkCopy, i int, from int64, data []byte, zero bool) {
	kind := peer.Write
	if zero {
		kind = peer.Zero
	}
	k.inFlight++
	pc := c.send(i, forCopy, kind)
	pc.copy, pc.Off, pc.Len, pc.Seq, pc.Durable = k, k.off+from, int64(len(data)), k.seq, c.durableToStore()
	// A resync leaves the last 5 % of a pool to hosts. Only the seal (the last block that a resync copies) may use this
	// reserve.
	pc.KeepReserve, pc.Background = k.kind == resyncing, c.inBackground(k)
	if !zero {
		pc.Data = data
	}
}

// reconcileWritten is called when the replicas have answered all writes of a chunk. It decides whether the chunk is
// done, or has to be done again.
func (c *Core) reconcileWritten(k *chunkCopy) {
	joining := slotMask(0)
	if c.joiner >= 0 {
		joining = bit(c.joiner)
	}
	if joining&(k.writeFailed|k.full) != 0 {
		err := peer.ErrMedium
		if joining&k.full != 0 {
			err = peer.ErrNoSpace
		}
		if c.abortResync(err) {
			joining = 0
		}
	}
	k.targets &= c.writeTargets()
	for i := range c.slots {
		if (k.writeFailed & k.targets).has(i) {
			c.failMember(i, peer.ErrMedium)
		}
	}
	switch {
	case k.full&k.targets != 0 && k.reg.inUndoChunks && !k.stuck:
		k.reg.full |= k.full & c.ackSet()
		c.copyDone(k, block.ErrNoSpace)
	case k.full&k.targets != 0:
		k.reg.inUndoChunks = k.reg.zerosWin
		k.reg.zerosWin = true
		k.reg.full |= k.full & c.ackSet()
		c.copyDone(k, errRetryCopy)
	case (k.lost|k.writeFailed)&k.targets != 0:
		c.copyDone(k, errRetryCopy)
	default:
		c.copyDone(k, nil)
	}
}
