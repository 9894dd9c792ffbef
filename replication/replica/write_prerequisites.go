package replica

import "github.com/pmsapp/pmsapp/replication/peer"

// prerequisites says what a write needs besides its data. It may take the fast path only if it needs nothing.
type prerequisites struct {
	// These have to be durable before the write changes any byte that can be read.
	intentBits bool // the write-intent bits of its regions (invariant 12)
	oldBytes   bool // the bytes that a snapshot needs (invariant 23)
	chunks     bool // a clone's whole chunks, whose other bytes come from its source (invariant 30)
	logRemoval bool // the removal of the checksum log, which would lack a volatile write (invariant 16)

	// sequence says that its bits are durable, but not with its Seq. That has to be durable before the response
	// (invariant 14).
	sequence bool

	// zeroClaim says that zeros are being written ahead to its range. They must have completed before it goes on.
	zeroClaim bool
}

// prerequisitesOf is the only function that decides what must be durable before a write. The caller holds the use lock
// in shared mode, and mu. The answer stays true only if the write has begun (beginWrite), or begins under the same
// lock: otherwise a ClearIntents or a snapshot point could come in between.
func (r *replica) prerequisitesOf(c *peer.Call) (p prerequisites) {
	first, last := r.regions(c)
	if !r.intents.IsDurableAt(first, last, c.Seq) {
		// A volatile write has no flush that its Seq could share. A repair must not wait for the bitmap while it keeps
		// the undo logs from reading.
		p.sequence = r.intents.IsMarked(first, last) && !c.Volatile && !c.Repair
		p.intentBits = !p.sequence
	}

	// A Flatten changes no byte, and snapshots get the right bytes of a repair, too.
	p.oldBytes = c.Kind != peer.Flatten && !c.Repair && !r.isOldSaved(c)
	p.chunks = r.readsSource(c)
	p.logRemoval = c.Volatile && r.sums.HasLog()
	p.zeroClaim = r.ahead.zeroing.covers(c)

	return p
}

// readsSource reports whether the replica is a clone's, and a part of a command's range is still in its source.
func (r *replica) readsSource(c *peer.Call) bool {
	return r.allocation != nil && !r.allocation.holdsRange(c.Off, c.Len)
}

func (p prerequisites) union(o prerequisites) prerequisites {
	return prerequisites{p.intentBits || o.intentBits, p.oldBytes || o.oldBytes, p.chunks || o.chunks,
		p.logRemoval || o.logRemoval, p.sequence || o.sequence, p.zeroClaim || o.zeroClaim}
}

func (p prerequisites) needsFirstFlush() bool { return p.intentBits || p.oldBytes || p.chunks }
