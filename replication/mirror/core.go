package mirror

import (
	"errors"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/block/writemerge"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// Errors of a resync, and reasons why a mirror ended.
var (
	// ErrBusy is returned when a resync, a scrub or a snapshot point cannot begin now: another one is under way, or the
	// mirror is opening, draining or has ended.
	ErrBusy = errors.New("mirror: busy, draining or ended; try again later")
	// ErrMember is returned when the node is in the in-sync set already.
	ErrMember = errors.New("mirror: the node is a member already")
	// ErrStopped is the error of a resync, scrub or snapshot point that was stopped on request, or because another
	// leader takes over.
	ErrStopped = errors.New("mirror: interrupted on request, or by a change of the leader")
	// ErrClosed is what Mirror.Err returns after a call of Close that gave no other cause.
	ErrClosed = errors.New("mirror: closed")
	// ErrStale is the reason for removing a member whose disk was put back to an earlier state, so that it has lost
	// write-intent bits that it had once stored durably (invariant 14).
	ErrStale = errors.New("mirror: the replica lost marks that it had: its disk was reverted")
	// ErrSet is the cause with which a mirror ends if the catalog's in-sync set has a member that the mirror does not
	// know.
	ErrSet = errors.New("mirror: the in-sync set has an unknown member")
)

// Core is the pure state machine of one open volume. It does nothing itself: its methods decide on effects, such as
// sending a command, and the caller fetches these with Effects after each call and carries them out. Calls and requests
// are identified by their pointers, and are recycled through free lists: once the Core is warm, an I/O allocates
// nothing.
//
// A region is active if members have a write-intent bit for it on disk, and dirty if the members may differ in it. The
// joiner is the replica that a resync brings back into the in-sync set.
type Core struct {
	p       Params
	t       Tunables      // those of p, with defaults filled in
	now     time.Duration // the time of the last Tick
	effects []Effect      // decided, and not yet fetched with Effects

	slots          [maxSlots]slot // the nodes that the mirror works with; slot 0 is its own node
	members        slotMask       // the in-sync set, as the catalog last reported it
	version        uint64         // the version of the in-sync set in the catalog
	opened         bool           // all members have said which regions are active
	joiner         int            // the slot of the joiner; -1: there is no resync
	joinerRequired bool           // writes are acknowledged only when the joiner has answered them, too
	prop           setProposal    // the change of the in-sync set that is under way
	proposals      uint64         // the number of the last proposal
	retiring       retirement     // the member that the controller wants to leave

	eligibility eligibilityGate // holds back answers while an absent replica is eligible (eligible_replicas.go)

	arrival       uint64           // the number of the last request or range lock; they are numbered as they arrive
	reqs          requestList      // all requests, in the order of their deadlines
	live          int              // admitted requests that are not finished; a draining mirror admits none
	burst         readBurst        // the reads that have arrived last, and share their confirmations
	lastRequestAt time.Duration    // when a client's last request arrived
	lastWriter    block.Connection // the connection whose write was acknowledged last (read_lease.go)
	rangeLocks    lockTree         // the range locks
	grantedLocks  lockQueue        // range locks that were granted, and whose owners have not begun yet
	gathering     []*request       // writes that hold their locks, and wait for adjacent ones (request_merge.go)
	mergeHistory  writemerge.History
	parked        parkedList     // parts of requests that cannot start or go on now
	waitingCopies chunkCopyQueue // copies that cannot start now
	rescan        bool           // something has changed: try everything again that is parked or waiting

	seq peer.Seq // the highest sequence number that was given to a write-intent bit
	// The field durable is a write-intent sequence number that every member has reached: each member has recorded this
	// number or a higher one (invariant 14).
	durable peer.Seq
	regions map[uint32]*region // the regions that are active or dirty, by number
	// The list hot has the active regions that are candidates for clearing their write-intent bits, the most recently
	// written first.
	hot               regionList
	demand            regionList     // dirty regions that a request waits for
	backlog           regionList     // the other dirty regions
	clearing          clearBatch     // the ClearIntents command that is under way
	refusedClears     refusedClears  // the ClearIntents commands that have to be repeated
	expiry            intentExpiry   // decides how long a region keeps its write-intent bit after a write
	seqPolicy         seqPolicy      // decides when a write to active regions gets a new sequence number
	catchUp           catchUpWrite   // an internal write that gives the members a new sequence number
	copying           int            // chunks of dirty regions that are being reconciled
	backlogLimit      backlogLimit   // limits those chunks for which no request waits
	suspectNotices    suspectNotices // what became of suspect blocks, and is not reported yet
	unreadable        int            // blocks that no member can read, in regions that are otherwise reconciled
	retryAt           time.Duration  // when to try a region again that could not be reconciled; 0: there is none
	reconcileReported bool           // ReconcileBegun was reported, and ReconcileDone not yet

	writes              int    // parts of writes that were sent, and that some replica has not answered
	storing             int    // parts of writes that were sent and have no outcome: members may differ in their bytes
	barrierSeq          uint32 // counts calls of setWriteBarrier; a part notes it when it is sent
	writesBeforeBarrier int    // how many of the parts in writes were sent before the last barrier

	repairQueue []repairRange // ranges that wait to be repaired
	repair      *readRepair   // the repair under way; nil: none
	repairWaits bool          // the repair cannot start now, for example because its region is being reconciled

	// The field corruption lists the unreadable ranges (unreadable_list.go). It is nil if there never were any.
	corruption *catalog.Corruption
	toVerify   []block.Extent // ranges that wait to be read from a disk, sorted

	scrub      *scrub       // the scrub under way; nil: none
	scrubWaits *scrubChunk  // a chunk of a scrub that waits for its region to be reconciled; nil: none
	scrubWhole []ids.Node   // nodes on which scrubs also read the data that a clone shares with its source
	scrubbed   *ScrubReport // the report of the last scrub that reached the end of the volume

	flatten      *flatten        // the flatten under way; nil: none
	flattenWaits []*flattenChunk // the chunks of a flatten that cannot begin now
	flattening   int             // Flatten commands under way, also those of a flatten that was stopped

	cache writeCache    // what was acknowledged and is only in the members' memory (volatile_write_cache.go)
	point snapshotPoint // the snapshot point that is being made (snapshot_point.go)

	discards discardQueue // the discards that need copy-on-write (request_discard.go)

	tracing tracing // notes what becomes of requests, while somebody traces the volume (request_trace.go)

	slowAt time.Duration // when the members' speeds are compared next

	// Each replica keeps a record of the volume's other replicas: which of them are absent, and what these missed. See
	// out_of_sync_records.go.
	// leaverEvidence has an entry for each member that this mirror has removed: the epoch and sequence number that the
	// replica must show when it returns, as proof that its disk was not reverted.
	leaverEvidence  map[ids.Node]rejoinEvidence
	earlierEvidence rejoinEvidence  // like leaverEvidence, for members that left before this mirror opened
	places          []catalog.Place // where the volume's replicas are, by the catalog
	recordsStale    bool            // the record of some member still says that an absent replica is present
	checkRecords    bool            // the record of some replica may differ from what it should say
	recordRetryAt   time.Duration   // no record is sent before this time: sending one has failed
	dropping        int             // DropMissed commands under way

	budgetRequested [numBudgetUsers]bool // by BudgetUser: a RequestBudget effect has no answer yet
	budgetGranted   [numBudgetUsers]bool // by BudgetUser: budget was granted, and no copy has used it yet
	rs              *resync              // the resync under way; nil: none
	joinBytes       int64                // bytes of clients' data that were copied for writes under way to the joiner
	draining        bool                 // Drain was called
	drained         bool                 // the drain is complete
	ended           bool                 // the mirror serves nothing any more
	cause           error                // why it has ended
	holding         bool                 // admins were told that I/O is held, and were not yet told that it goes on
	reportedLacking bool                 // admins were told that I/O is held because of errLacking
	holdAt          time.Duration        // while holding: when to check whether I/O is still held
	calls           int                  // calls to nodes under way
	free            freeLists
}

// New makes a Core. Its first effects ask the members which regions are active, and requests wait for the answers.
func New(p Params) (*Core, error) {
	p.Tunables = p.Tunables.withDefaults()
	if err := p.validate(); err != nil {
		return nil, err
	}
	c := &Core{
		p: p, t: p.Tunables, version: p.Volume.Version, joiner: -1,
		regions: make(map[uint32]*region), leaverEvidence: make(map[ids.Node]rejoinEvidence),
		places:     slices.Clone(p.Volume.Replicas),
		corruption: p.Volume.Corruption,
		rangeLocks: lockTree{seed: 0x9e3779b97f4a7c15},
	}
	c.expiry.minPause, c.expiry.maxPause, c.expiry.pause = c.t.IntentExpiry, c.t.MaxIntentExpiry, c.t.IntentExpiry
	c.slots[0] = slot{node: p.Self, used: true, up: true}
	c.lastRequestAt = -idleAfter
	for i, m := range p.Members {
		s := 0
		if m.Node != p.Self {
			s = c.newSlot(m.Node)
		}
		c.members |= bit(s)
		for _, pl := range p.Volume.InSync {
			if pl.Node == m.Node {
				c.notePlace(s, pl)
			}
		}
		c.slots[s].inc, c.slots[s].linked = m.Incarnation, m.Linked
		c.slots[s].highest, c.slots[s].durable = m.Seq, m.Durable
		c.earlierEvidence = rejoinEvidence{epoch: p.Prior, seq: max(c.earlierEvidence.seq, m.Durable)}
		c.seq = max(c.seq, m.Seq, m.Durable)
		if i == 0 {
			c.durable = m.Seq
		}
		// Each member has recorded this sequence number or a higher one.
		c.durable = min(c.durable, m.Seq)
	}
	if !p.Volume.Memory { // A member that has lost unflushed writes is not in Volume.Volatile after its removal.
		c.earlierEvidence.firstMissed = c.beginAbsence()
	}
	if len(p.Members) < len(p.Volume.Replicas) {
		c.discards.deferUntil = maxCopyDeferral
	}
	for _, absent := range p.Volume.StaleReplicas {
		if absent.Eligible {
			c.noteEligibleReplica(peer.Seq(absent.MinSeq))
		}
	}
	c.openCache()
	for i := range c.slots {
		if c.members.has(i) {
			c.slots[i].reachedAtSeq = c.seq
			c.readIntentBitmap(i)
		}
	}
	return c, nil
}

// Resize says that the volume has grown. The caller has already enlarged the replica of every member, and committed
// the new size to the catalog.
func (c *Core) Resize(size int64) {
	if size > c.p.Volume.Size && !c.ended {
		// Abort a running resync, because it may cover only the old size of the volume.
		c.abortResync(ErrStopped)
		c.p.Volume.Size = size
	}
	c.runPending()
}

// Geometry returns the volume's size, block sizes and longest request, as clients see them.
func (c *Core) Geometry() block.Geometry { return c.p.geometry(c.t) }

// Effects appends to buf the effects that were decided since the last call of Effects, in the order of the decisions.
func (c *Core) Effects(buf []Effect) []Effect {
	buf = append(buf, c.effects...)
	clear(c.effects)
	c.effects = c.effects[:0]
	return buf
}

func (c *Core) emit(e Effect) { c.effects = append(c.effects, e) }

func (c *Core) report(n Notice) { c.emit(Effect{Kind: Report, Node: n.Node, Notice: &n}) }

// runPending starts all work that the last event has unblocked. Every public method calls it as its last step. When the
// end of one request unblocks another, the second request is started here, and never by the code that has ended the
// first: that code may be iterating over a list.
func (c *Core) runPending() {
	for {
		if s := c.grantedLocks.pop(); s != nil {
			s.queued = false
			switch {
			case s.req != nil:
				if !c.mergeGranted(s.req) {
					c.beginRequest(s.req)
				}
			case s.repair != nil:
				c.beginRepair(s.repair)
			case s.scrub != nil:
				c.beginScrub(s.scrub)
			case s.flatten != nil:
				c.beginFlatten(s.flatten)
			default:
				c.beginCopy(s.copy)
			}
			continue
		}
		if c.rescan {
			c.rescan = false
			c.unpark()
			continue
		}
		if c.ended {
			c.pumpPoint() // the caller of StepSnapshotPoint learns that the mirror has ended
			return
		}
		c.pumpMerges()
		c.adjustInSyncSet()
		c.pumpRecords()
		c.pumpRefusedClears()
		c.pumpReconcile()
		c.pumpResync()
		c.pumpSuspectNotices()
		c.pumpVerification()
		c.pumpRepair()
		c.pumpScrub()
		c.pumpFlatten()
		c.pumpClear()
		c.pumpVolatileList()
		c.pumpFlush()
		c.pumpEligibility()
		c.pumpPoint()
		c.pumpDrain()
		if c.grantedLocks.head == nil && !c.rescan {
			return
		}
	}
}

// Answered takes a node's answer to a command that was sent for a Send effect. It passes the answer to the part of the
// mirror that issued the command, such as a request, the resync or the scrub.
func (c *Core) Answered(pc *peer.Call) {
	k := pc.Owner.(*call)
	s := &c.slots[k.slot]
	s.out--
	c.calls--
	o := outcomeOf(pc.Err)
	if o == succeeded && c.rs != nil && int(k.slot) == c.rs.slot && pc.Kind.ChangesData() && pc.Kind != peer.Flatten {
		c.rs.highest = max(c.rs.highest, pc.Seq)
	}
	switch {
	case o == epochOver:
		c.end(pc.Err, true)
		o = sessionLost
	case o == sessionLost && s.up && k.gen == s.gen:
		c.noteUnreachable(int(k.slot), pc.Err)
	}
	switch k.purpose {
	case forPart:
		c.partAnswered(k, o)
	case forCopy:
		c.copyAnswered(k, o)
	case forConfirm:
		c.confirmAnswered(k, o)
	case forClear:
		c.noteIfClearRefused(k)
		c.clearAnswered(k)
	case forRefusedClear:
		c.noteIfClearRefused(k)
	case forCorrection:
		c.correctionAnswered(k, o)
	case forLostBlock:
		c.lostBlockAnswered(k, o)
	case forMap:
		c.intentBitmapAnswered(k, o)
	case forExtents:
		c.extentsAnswered(k, o)
	case forRepair:
		c.repairAnswered(k, o)
	case forScrub:
		c.scrubAnswered(k, o)
	case forRecord:
		c.recordAnswered(k, o)
	case forMissed:
		c.missedAnswered(k, o)
	case forMissedBlocks:
		c.missedBlocksAnswered(k, o)
	case forReserve: // a hint only: its outcome does not matter
	case forDrop:
		c.dropMissedAnswered(k, o)
	case forPoint:
		c.pointAnswered(k, o)
	case forFlatten:
		c.flattenAnswered(k, o)
	}
	c.freeCall(k)
	c.freeSlot(s)
	c.runPending()
}

// outcome is what the error of an answer means to the mirror.
type outcome uint8

const (
	succeeded   outcome = iota // the command was executed
	sessionLost                // it may have been executed or not: the session has ended, or there is no replica
	mediumError                // the disk failed
	poolFull                   // the pool has no space
	epochOver                  // the node has accepted a higher epoch: another leader has taken over
)

func outcomeOf(err error) outcome {
	switch {
	case err == nil:
		return succeeded
	case errors.Is(err, peer.ErrEpoch):
		return epochOver
	case errors.Is(err, peer.ErrLost), errors.Is(err, peer.ErrNoReplica):
		return sessionLost
	case errors.Is(err, peer.ErrNoSpace):
		return poolFull
	}
	return mediumError
}

// Drain prepares a hand-over to another leader. Requests that arrive from now on wait, and end with
// block.ErrNotBegun at Close. Earlier requests are finished, a resync is stopped, and the write-intent bits of written
// regions are cleared. A dirty region (one in which members may differ) is reconciled only if a request waits for it.
// Other dirty regions keep their intent bits, and the next leader reconciles them. The effect Drained reports the end.
// Drain has no timeout: the caller has to apply one.
func (c *Core) Drain() {
	if !c.draining && !c.ended {
		// Setting rescan retries all waiting work, so that a waiting read repair notices the drain and ends.
		c.draining, c.rescan = true, true
		c.voidPoint(ErrStopped)
		c.abortResync(ErrStopped)
	}
	c.runPending()
}

func (c *Core) pumpDrain() {
	if !c.draining || c.drained || c.live > 0 || c.rs != nil || c.prop.active || c.copying > 0 || c.repair != nil ||
		c.scrub != nil || c.flatten != nil || c.clearing.inFlight > 0 || c.hot.n > 0 || c.hasUnflushed() ||
		c.cache.list.active {
		return
	}
	c.drained = true
	c.emit(Effect{Kind: Drained})
}

// Close ends the mirror. Every request ends with block.ErrEnded: at once or, if calls are under way for it, when the
// last of them has been answered. A caller who does not want to wait for these calls closes the sessions, which belong
// to the caller. Idle tells whether nothing is under way any more.
func (c *Core) Close(cause error) {
	if cause == nil {
		cause = ErrClosed
	}
	c.end(cause, false)
	c.runPending()
}

// end shuts the mirror down: it fails all requests, and stops the resync, scrub, flatten and snapshot point. The
// parameter notify is set if the mirror ends by itself and not by Close; an Ended effect then reports the cause.
func (c *Core) end(cause error, notify bool) {
	if c.ended {
		return
	}
	if notify {
		c.emit(Effect{Kind: Ended, Err: cause})
	}
	c.ended, c.cause = true, cause
	c.reportSuspectNotices()
	if c.rs != nil {
		c.endResync(cause)
	}
	c.endScrub(cause)
	c.endFlatten(cause)
	c.voidPoint(cause)
	for p := c.parked.head; p != nil; p = c.parked.head {
		c.failPart(p, block.ErrEnded)
	}
	for q := c.reqs.head; q != nil; {
		next := q.next
		c.endRequest(q, block.ErrEnded)
		q = next
	}
	c.rescan = true // so that copies that wait are looked at again, and end
}

// Idle tells whether no request, call or proposal is under way.
func (c *Core) Idle() bool {
	return c.reqs.head == nil && c.calls == 0 && !c.prop.sent && !c.cache.list.sent && !c.eligibility.sent
}

// Status returns the state of the members, the numbers of requests and regions, and the progress of background work.
func (c *Core) Status() Status {
	st := Status{
		Version: c.version, Requests: c.reqs.n, Active: len(c.regions), Dirty: c.demand.n + c.backlog.n,
		Lost: c.unreadable, Durable: c.durable,
		Changing: c.prop.active, Draining: c.draining, Holding: c.holding, Opened: c.opened,
	}
	for i := range c.slots {
		if s := &c.slots[i]; c.members.has(i) {
			st.Members = append(st.Members, MemberStatus{Node: s.node, Reached: s.up, Failed: s.failed || s.stale})
		}
	}
	if c.point.holdsWrites {
		st.HoldingForPoint = c.point.id
	}
	if err := c.holdReason(); err != nil {
		st.HoldCause = err.Error()
	}
	st.Resync = c.resyncStatus()
	st.Scrub, st.Scrubbed = c.scrubStatus(), c.scrubbed
	st.Flatten = c.flattenStatus()
	st.Corruption = c.corruption
	return st
}

// slotOf returns the index of a node in Core.slots. It returns -1 if the node has no slot, or keeps one only for calls
// that are still under way.
func (c *Core) slotOf(n ids.Node) int {
	for i := range c.slots {
		if s := &c.slots[i]; s.used && !s.gone && s.node == n {
			return i
		}
	}
	return -1
}
