package mirror

import (
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// resyncPhase says how far a resync has come.
type resyncPhase uint8

const (
	readingIntents resyncPhase = iota + 1 // the joiner is asked which regions are active there
	recording                             // records of absent replicas are completed, on the members and on the joiner
	waitSent                              // waiting for the earlier writes that were not sent to the joiner
	readingBitmaps                        // the out-of-sync bitmaps are read, to learn what is to be copied
	// While scanning, the regions that the joiner may lack are compared and copied, chunk by chunk.
	scanning
	waitAcked   // waiting for the writes that may be acknowledged without the joiner
	writingSeal // the seal is written: one block, with which the joiner records a new sequence number
	joining     // the joiner is up to date: the catalog is asked to make it a member
)

// resync brings a replica, the joiner, back into the in-sync set (invariant 15).
type resync struct {
	node       ids.Node
	slot       int
	empty      bool // the joiner was empty at the beginning: it has only what was written to it since then
	linked     bool // the joiner reads the source of the clone wherever it has no bytes of its own
	rejoins    bool // Joiner.Rejoins
	unpruned   bool // Joiner.Unpruned
	isRefused  bool // the joiner had no space for a write: the resync records no more checkpoints, and will fail
	phase      resyncPhase
	oldIntents []peer.RegionSeq // the regions that were active on the joiner when the resync began
	oldRegions map[uint32]bool  // their numbers

	replica  peer.ReplicaID    // the joiner
	accepted []peer.EpochRange // the epochs that the joiner's pool had accepted before this leader's
	highest  peer.Seq          // the highest sequence number that it is known to have recorded
	durable  peer.Seq          // Joiner.Durable
	// The field ahead says that the joiner has writes that the members have lost. No out-of-sync bitmap records those
	// writes, so the whole volume has to be compared.
	ahead      bool
	failure    error // why the catchUpWrite has failed (reconcile_best_copy.go)
	catchUpAt  int64 // the offset of its block
	relay      int   // the member whose out-of-sync bitmaps of absent replicas the joiner takes over
	bitmapScan bitmapScan
	// The field want is the bitmap of the regions that are still to be copied. It is built from the out-of-sync bitmaps
	// of the members and of the joiner itself. If it is nil, everything is copied.
	want    []uint64
	dropAt  time.Duration // when the members are next told what the joiner has received
	total   int64         // bytes to compare or copy; it shrinks as holes and unwritten blocks are found
	scanned int64         // how many of these bytes were copied or compared, or are being copied
	blocks  missedBlocks  // which blocks of the next regions in want may differ
	// The field lastChunkEqual says that the last chunk of full length was equal. The next one then probably is.
	lastChunkEqual bool

	cursor     int64   // offset in the volume: everything before it is equal on the joiner, or is being copied
	window     *window // the window of the volume that is being copied; nil before the first
	nextWindow *window // the window after it; nil until its extents are asked for
	active     []*chunkCopy

	singleBlocks []block.Extent   // blocks of chunks that no member could read as a whole; copied one by one
	unreadable   unreadableBlocks // blocks that could not be copied, because no member can read them
	unkept       []block.Extent   // ResyncStatus.Unkept
	unread       []block.Extent   // ResyncStatus.Unread
	stillLost    []block.Extent   // lost blocks that were not repaired on all members; verified after the join
	mayPoison    bool             // Joiner.MayPoison
	isNew        bool             // Joiner.IsNew
	keptIn       []KeptSnapshot   // Joiner.KeptIn
	badSectors   []block.Extent   // Joiner.BadSectors
	copied       int64            // bytes written to the joiner
	began        time.Duration
	estimator    etaEstimator
	lag          joinerLag
}

// Joiner describes a replica that is to enter the in-sync set.
type Joiner struct {
	catalog.Place
	// Empty says that the replica was created or reset by this leader, under its present epoch, and reads as zeros.
	Empty    bool              `json:"Empty"`
	Linked   bool              `json:"Linked"`   // it reads a clone's source where it has no bytes of its own
	Accepted []peer.EpochRange `json:"Accepted"` // the epochs that its pool has accepted (peer.FencedPool.Accepted)
	// Durable is the highest sequence number that, according to the replica, all members had recorded.
	Durable peer.Seq `json:"Durable,omitempty"`
	// Ahead says that the replica has writes that the members have lost. The resync then compares the whole volume.
	Ahead bool `json:"Ahead,omitempty"`
	// Rejoins says that the replica comes from a former lineage. Its node may have had another identity there.
	Rejoins bool `json:"Rejoins,omitempty"`
	// Unpruned says that the replica has missed a rollback in place. What a resync restores there lets a pruning free
	// space, so the resync goes on after a write has found none, and fails only at its end.
	Unpruned bool `json:"Unpruned,omitempty"`
	// MayPoison says that the replica may join with blocks that no member can read. They become unreadable there, too,
	// if it has no version of them, or if one of the snapshots in KeptIn has that version.
	MayPoison bool           `json:"MayPoison,omitempty"`
	KeptIn    []KeptSnapshot `json:"KeptIn,omitempty"`
	// BadSectors has the ranges at which the replica's disk has failed for so long that it counts as having no version.
	BadSectors []block.Extent `json:"BadSectors,omitempty"`
	// IsNew says that the replica has never been in sync. So its zeros are no version of a block.
	IsNew bool `json:"New,omitempty"`
}

// KeptSnapshot is a snapshot that keeps a version of some lost blocks. It may have the bytes of other blocks, too, but
// it does not stay for them, and no admin is offered them.
type KeptSnapshot struct {
	ID     ids.ID         `json:"ID"`
	Ranges []block.Extent `json:"Ranges"`
}

// StartResync begins to bring a replica into the in-sync set. The caller has made sure that there is a session with
// the replica's node. The effect ResyncDone reports the end.
func (c *Core) StartResync(j Joiner) error {
	node := j.Node
	i := c.slotOf(node)
	switch {
	case i >= 0 && c.members.has(i):
		return ErrMember
	case c.ended || c.draining || !c.opened || c.rs != nil:
		return ErrBusy
	case i > 0 || i == 0 && !c.slots[0].up:
		return ErrBusy
	}
	if s := &c.slots[0]; i == 0 && (s.out > 1 || s.out == 1 && !s.inFlight) {
		return ErrBusy // calls to the former replica on the mirror's own node are still under way
	}
	for k := range c.slots {
		if c.slots[k].used && c.slots[k].node == node && c.slots[k].gone {
			return ErrBusy // the node has left the set, and calls to it from before that are still under way
		}
	}
	if i < 0 {
		if i = c.newSlot(node); i < 0 {
			return ErrBusy
		}
	}
	c.joiner = i
	c.notePlace(i, j.Place)
	c.slots[i].linked = j.Linked
	c.rs = &resync{node: node, slot: i, empty: j.Empty, linked: j.Linked, phase: readingIntents, began: c.now,
		accepted: j.Accepted, relay: lowestSlot(c.members), durable: j.Durable, ahead: j.Ahead || j.Durable > c.durable,
		lag: joinerLag{window: firstJoinBytes}, rejoins: j.Rejoins, unpruned: j.Unpruned, mayPoison: j.MayPoison,
		isNew: j.IsNew, keptIn: j.KeptIn, badSectors: j.BadSectors}
	c.seq = max(c.seq, j.Durable)
	if from := c.readableSlots(c.members); from != 0 {
		c.rs.relay = lowestSlot(from)
	}
	c.report(Notice{Code: ResyncBegun, Node: node})
	first := c.send(i, forMap, peer.ReadIntents)
	first.rs, first.RecordZeroed = c.rs, true
	c.runPending()
	return nil
}

// StopResync stops the resync of a node, unless the catalog was already asked to make it a member. ResyncDone reports
// the end.
func (c *Core) StopResync(node ids.Node) {
	if c.rs != nil && c.rs.node == node {
		c.abortResync(ErrStopped)
	}
	c.runPending()
}

// BudgetGranted is the throttle's answer to a RequestBudget effect: the resync, scrub or flatten that has asked may
// begin one more chunk.
func (c *Core) BudgetGranted(to BudgetUser) {
	c.budgetRequested[to], c.budgetGranted[to] = false, true
	c.runPending()
}

// budgetAllows tells whether a copy of n bytes in the background may begin. If not, it asks for permission, unless it
// has done so already. A granted permission goes to the next copy, even if it was requested by an earlier resync.
func (c *Core) budgetAllows(who BudgetUser, n int64) bool {
	switch {
	case !c.p.Tunables.Budgeted:
	case c.budgetGranted[who]:
		c.budgetGranted[who] = false
	case c.budgetRequested[who]:
		return false
	default:
		c.budgetRequested[who] = true
		c.emit(Effect{Kind: RequestBudget, BudgetUser: who, Bytes: n})
		return false
	}
	return true
}

// abortResync ends the resync, if there is one, and tells whether it has ended one. Once AddMember was proposed, the
// joiner may already be a member. Then abortResync does nothing: the joiner can leave only like a member, by a
// committed removal (invariant 1).
func (c *Core) abortResync(why error) bool {
	if c.rs == nil {
		return false
	}
	if c.prop.active && c.prop.add {
		return false
	}
	c.endResync(why)
	return true
}

// endResync ends the resync before the joiner has become a member. ResyncDone reports why.
func (c *Core) endResync(why error) {
	rs, st := c.rs, c.resyncStatus()
	c.rs, c.joiner, c.joinerRequired = nil, -1, false
	if why == &rs.unreadable {
		st.Unkept, st.Unread = rs.unkept, rs.unread
	}
	c.emit(Effect{Kind: ResyncDone, Node: rs.node, Resync: *st, Err: why})
	c.report(Notice{Code: ResyncAborted, Node: rs.node, Err: why})
	c.detachReplica(rs.slot)
	c.findStaleRecords()
	c.evalWrites()
	c.rescan = true // copies of the resync that wait are looked at again, and end
}

// admitJoiner makes the joiner a member, because the catalog has added it to the in-sync set.
func (c *Core) admitJoiner() {
	rs, st := c.rs, c.resyncStatus()
	s := &c.slots[rs.slot]
	c.members |= bit(rs.slot)
	c.discards.deferUntil = 0
	s.bitmapRead, s.reachedAtSeq = true, c.seq
	for _, e := range c.regions {
		e.intentUneven = true
	}
	c.rs, c.joiner, c.joinerRequired = nil, -1, false
	c.emit(Effect{Kind: ResyncDone, Node: rs.node, Resync: *st})
	c.report(Notice{Code: MemberAdded, Node: rs.node})
	c.queueVerification(rs.stillLost)
	for i, r := range rs.oldIntents {
		if c.regions[r.Region] == nil { // this resync may have marked it, too
			rs.oldIntents[i].Seq = c.seq
		}
	}
	// These ClearIntents commands remove the write-intent bits that the joiner had before the resync. If a region was
	// marked again since then, its intent bit has a higher number than the ClearIntents, so the intent bit stays.
	for old := rs.oldIntents; len(old) > 0; {
		n := min(len(old), maxClear)
		k := c.send(rs.slot, forClear, peer.ClearIntents)
		k.rs, k.Regions, k.Durable = rs, old[:n], c.durableToStore()
		old = old[n:]
	}
}

// clearableRegions returns the regions in list whose write-intent bits may be cleared on the joiner: those that were
// not active there when the resync began. Until the joiner is a member, its old intent bits are the only record of
// writes that it has and the members lack.
func (rs *resync) clearableRegions(list []peer.RegionSeq) (out []peer.RegionSeq) {
	for _, r := range list {
		if rs.phase > readingIntents && !rs.oldRegions[r.Region] {
			out = append(out, r)
		}
	}
	return out
}

// joinerBitmapAnswered takes the write-intent bitmap of the replica being resynced (its answer to ReadIntents). It
// notes the regions that are active there, and moves the resync to the phase recording.
func (c *Core) joinerBitmapAnswered(k *call, o outcome) {
	rs := k.rs
	if rs != c.rs {
		return
	}
	if o != succeeded {
		c.abortResync(k.Err)
		return
	}
	rs.oldIntents = append(rs.oldIntents, k.Active...)
	rs.oldRegions = make(map[uint32]bool, len(rs.oldIntents))
	for _, r := range rs.oldIntents {
		rs.oldRegions[r.Region] = true
		// New writes to the region must get a write-intent bit with a higher number.
		c.seq = max(c.seq, r.Seq)
	}
	// New writes must raise the joiner's number, too, or a later revert of its disk would not show (invariant 15).
	c.seq = max(c.seq, k.HighestSeq)
	c.slots[rs.slot].inc = k.Incarnation
	c.noteReplica(rs.slot, &k.Response)
	rs.replica, rs.highest = c.slots[rs.slot].record.id, k.HighestSeq
	if k.HighestSeq != 0 {
		rs.empty = false // its disk was put back since it was created or reset, so it may have data
	}
	rs.phase = recording
}

// pumpResync continues the resync, if there is one. It starts more work of the present resyncPhase, or enters the next
// phase once the conditions for that hold.
func (c *Core) pumpResync() {
	rs := c.rs
	if rs == nil || !c.opened {
		return
	}
	switch rs.phase {
	case recording:
		if c.recordsCurrent() {
			rs.phase = waitSent
			c.setWriteBarrier()
			c.pumpResync()
		}
	case waitSent:
		// Wait until the members are equal, and the writes that were not sent to the joiner have finished. Every later
		// write goes to the joiner, too. So the holes and missed regions that the resync then looks up cannot be
		// outdated by a write that the joiner lacks.
		if c.writesBeforeBarrier == 0 && c.demand.n+c.backlog.n == 0 && c.recordsCurrent() {
			c.beginBitmapScan(rs)
			c.pumpBitmapScan(rs)
		}
	case readingBitmaps:
		c.pumpBitmapScan(rs)
	case scanning:
		c.scanVolume(rs)
		c.pumpDropMissed(rs)
	case waitAcked:
		if rs.failure != nil {
			c.abortResync(rs.failure)
		} else if c.writesBeforeBarrier == 0 && c.isCaughtUp(rs) {
			rs.phase = writingSeal
			c.copyChunk(rs, sealing, 0, min(c.compareBlockSize(), c.p.Volume.Size))
		}
	}
}

// isBeingCopied tells whether a copy of a resync, or a read of a scrub, is under way in a region. The reconciliation of
// the region has to wait until that I/O has ended.
func (c *Core) isBeingCopied(e *region) bool {
	if c.scrub != nil && c.scrub.chunk != nil && c.scrub.chunk.inFlight > 0 {
		k := c.scrub.chunk
		if first, last := c.regionRange(k.off, k.len); first <= e.idx && e.idx <= last {
			return true
		}
	}
	if c.rs == nil {
		return false
	}
	for _, k := range c.rs.active {
		if first, last := c.regionRange(k.off, k.len); first <= e.idx && e.idx <= last && k.inFlight > 0 {
			return true
		}
	}
	return false
}

// resyncStatus describes the progress of the resync, or returns nil if there is none.
func (c *Core) resyncStatus() *ResyncStatus {
	rs := c.rs
	if rs == nil {
		return nil
	}
	st := &ResyncStatus{Node: rs.node, Done: rs.scanned, Total: rs.total, Copied: rs.copied,
		Seconds: (c.now - rs.began).Seconds(), ETA: -1}
	if rs.phase >= scanning {
		st.ETA = rs.estimator.eta(c.now, rs.scanned, rs.total)
		st.Expected = rs.estimator.guess
	}
	return st
}

// chunkCopyQueue is a FIFO queue of copies that cannot begin now.
type chunkCopyQueue struct{ head, tail *chunkCopy }

func (l *chunkCopyQueue) push(k *chunkCopy) {
	k.next = nil
	if l.tail == nil {
		l.head = k
	} else {
		l.tail.next = k
	}
	l.tail = k
}

func (l *chunkCopyQueue) pop() *chunkCopy {
	k := l.head
	if l.head = k.next; l.head == nil {
		l.tail = nil
	}
	k.next = nil
	return k
}
