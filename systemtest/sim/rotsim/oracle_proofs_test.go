package rotsim

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file decides what can be proved about a corrupt block, and so which answers are excused (DESIGN.md).

// faultKind is what a disk has done to a block.
type faultKind string

const (
	rot          faultKind = "rotten blocks"
	badSector    faultKind = "unreadable sectors"
	formerBytes  faultKind = "blocks that have got their former bytes"
	lostWrite    faultKind = "lost writes"
	lostChecksum faultKind = "lost writes of a checksum"
)

// These statistics show that the runs reach the cases in which the oracle is strict.
const (
	statProvedCorrupt = "crashes after which a snapshot proves that a block is corrupt"
	statProvedCopy    = "returns of a replica that has a proved copy of a corrupt block"
	statUnprovedCopy  = "returns of a replica whose copy of a corrupt block is not proved"
)

// fault is the corruption of one block on one replica.
type fault struct {
	kind  faultKind
	node  ids.Node
	block int

	judgedAt   time.Time // when it was injected, or when all replicas were last seen in sync
	unprovedAt time.Time // since when it looks like an unfinished write; zero if it never has
	crashedAt  time.Time // the crash that is the cause of that
	isLost     bool      // the other replicas have returned, and their copy was not proved
	lacksHash  bool      // its checksum was lost, or a write to a part of it has left none that is right
	wasServed  bool      // a reader has got its wrong bytes
}

// anyHost stands in history.writtenAt for hosts and rollbacks, whichever replicas their writes have reached.
var anyHost ids.Node

// history has what the site's goroutine cannot see by itself.
type history struct {
	mu         sync.Mutex // guards the fields below
	alone      ids.Node   // the only member, or zero
	aloneUntil map[ids.Node]time.Time
	writtenAt  map[ids.Node]*[blocks]time.Time // when a replica last got a write other than a repair
	// aheadAt has the last time at which a replica may have saved a block ahead, and pointAt that of its last point.
	aheadAt map[ids.Node][blocks]time.Time
	pointAt map[ids.Node]time.Time
}

func newHistory() *history {
	return &history{aloneUntil: map[ids.Node]time.Time{}, writtenAt: map[ids.Node]*[blocks]time.Time{},
		aheadAt: map[ids.Node][blocks]time.Time{}, pointAt: map[ids.Node]time.Time{}}
}

func (h *history) noteMembers(members []catalog.Place) {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.aloneUntil[h.alone], h.alone = time.Now(), ids.Node{}
	if len(members) == 1 {
		h.alone = members[0].Node
	}
}

func (h *history) wasAloneSince(n ids.Node, since time.Time) bool {
	h.mu.Lock()
	defer h.mu.Unlock()

	return h.alone == n || h.aloneUntil[n].After(since)
}

func (h *history) noteWriteTo(n ids.Node, off, length int64) {
	h.mu.Lock()
	defer h.mu.Unlock()

	if h.writtenAt[n] == nil {
		h.writtenAt[n] = new([blocks]time.Time)
	}

	for b := off / blockSize; b*blockSize < off+length; b++ {
		h.writtenAt[n][b] = time.Now()
	}
}

// wasWrittenSince tells whether a replica has got a write to the aligned range of a length that has the block b. A
// chunk also counts if it may have been saved ahead.
func (h *history) wasWrittenSince(n ids.Node, b, length int, since time.Time) bool {
	h.mu.Lock()
	defer h.mu.Unlock()

	count := length / blockSize
	isLater := func(t time.Time) bool { return t.After(since) }

	if length == chunkSize && isLater(h.aheadAt[n][b]) {
		return true
	}

	return slices.ContainsFunc(h.writtenAt[n][b/count*count:][:count], isLater)
}

// noteFault is called when a disk has corrupted a block.
func (o *oracle) noteFault(kind faultKind, n ids.Node, b int) {
	f := &fault{kind: kind, node: n, block: b, judgedAt: time.Now(), lacksHash: kind == lostChecksum}
	o.faults, o.live.faults[b] = append(o.faults, f), f
	o.stats[string(kind)]++

	for _, x := range o.snapshots { // They may share the block with the volume.
		x.faults[b] = cmp.Or(x.faults[b], f)
	}

	o.reviewProofs()
}

// noteEnd is called when the process of a node has ended.
func (o *oracle) noteEnd(n ids.Node, isCrash bool) {
	o.hasStopped[n] = true
	if isCrash && o.firstCrashAt[n].IsZero() {
		o.firstCrashAt[n] = time.Now()
	}

	o.reviewProofs()

	for _, f := range o.live.faults {
		if isCrash && f != nil && f.node == n && f.unprovedAt.IsZero() {
			o.stats[statProvedCorrupt]++
		}
	}
}

// reviewProofs finds the corrupt blocks that look like unfinished writes. After a crash all do, unless a snapshot from
// before it shows that their chunk was not written since.
func (o *oracle) reviewProofs() {
	for _, f := range o.live.faults {
		if f == nil || !f.unprovedAt.IsZero() || o.firstCrashAt[f.node].IsZero() {
			continue
		}

		if !o.isUnwrittenSince(f, func(x *content) bool { return x.madeAt.Before(o.firstCrashAt[f.node]) }) {
			f.unprovedAt, f.crashedAt = time.Now(), o.firstCrashAt[f.node]
		}
	}
}

// isUnwrittenSince tells whether the chunk of a corrupt block was not written since some snapshot that qualifies.
func (o *oracle) isUnwrittenSince(f *fault, qualifies func(*content) bool) bool {
	for _, x := range o.snapshots {
		if qualifies(x) && !o.wasWrittenSince(f.node, f.block, chunkSize, x.madeAt) {
			return true
		}
	}

	return false
}

// noteWhole is called when all replicas are in sync. A corrupt block whose replica has been the only member must be
// readable from now on, if the copy of the others is proved.
func (o *oracle) noteWhole(replicas int) {
	for _, f := range o.live.faults {
		switch {
		case f == nil:
			continue
		case f.isLost || !o.wasAloneSince(f.node, f.judgedAt):
		case o.hasProvedCopy(f, replicas):
			o.stats[statProvedCopy]++
		default:
			o.stats[statUnprovedCopy]++
			f.isLost = true
		}

		f.judgedAt = time.Now()
	}
}

// hasProvedCopy tells whether the member's hash is that of the other replicas' bytes, and whether the member can know
// that the block was not written since they left. It knows what it has written since it was at rest, unless it has
// restarted. Its undo logs know what it has written since a snapshot that all replicas have made.
func (o *oracle) hasProvedCopy(f *fault, replicas int) bool {
	if f.lacksHash {
		return false
	}

	isWritten := o.wasWrittenSince(f.node, f.block, blockSize, o.restedAt) ||
		o.wasWrittenSince(anyHost, f.block, blockSize, o.restedAt)
	if !o.hasStopped[f.node] && !isWritten {
		return true
	}

	return o.isUnwrittenSince(f, func(x *content) bool {
		return x.holders == replicas && !o.wasWrittenSince(anyHost, f.block, chunkSize, x.madeAt)
	})
}

// noteRest is called when all replicas are in sync, and no region is active. All checksums are trusted again then.
func (o *oracle) noteRest() {
	o.restedAt = time.Now()
	clear(o.firstCrashAt)
	clear(o.hasStopped)
}

// mayBeWrong tells whether a block may have wrong bytes without an error. That is so if it has looked like an
// unfinished write on the only member. A snapshot from before the crash is never excused.
func (o *oracle) mayBeWrong(c *content, b int) bool {
	f := c.faults[b]
	if f == nil || f.kind == badSector || f.unprovedAt.IsZero() {
		return false
	}

	return o.wasAloneSince(f.node, f.unprovedAt) && (c == &o.live || !c.madeAt.Before(f.crashedAt))
}

// mayFail tells whether the read of a block may end with a medium error.
func (o *oracle) mayFail(c *content, b int) bool {
	isUnreadable := func(f *fault) bool { return f.isLost || o.wasAloneSince(f.node, f.judgedAt) }

	if c == &o.live {
		return c.faults[b] != nil && isUnreadable(c.faults[b])
	}

	// The only copy of a snapshot's block is repaired with the volume, unless copy-on-write has met it before.
	return !c.hadTwoCopies[b] && slices.ContainsFunc(o.faults, func(f *fault) bool {
		return f.block == b && (!o.isScrubbed || isUnreadable(f) || o.wasWrittenSince(f.node, b, chunkSize, c.madeAt))
	})
}
