package mirror

import (
	"errors"

	"github.com/pmsapp/pmsapp/internal/block"
)

// This file chooses the replica from which a reconciliation copies. After a crash any member's bytes are right. But if
// a disk was put back to an earlier state, or has lost what it had flushed, only the bytes of the other members are
// right. DESIGN.md, "The better copy", has the argument.

// rankMembers runs when the mirror opens. For each active region it notes which members may lack the latest writes, so
// that the reconciliation prefers to copy from the others.
func (c *Core) rankMembers() {
	var ahead slotMask // the members that have recorded the highest number
	for i := range c.slots {
		switch {
		case !c.members.has(i):
		case ahead == 0 || c.slots[i].highest > c.slots[lowestSlot(ahead)].highest:
			ahead = bit(i)
		case c.slots[i].highest == c.slots[lowestSlot(ahead)].highest:
			ahead |= bit(i)
		}
	}
	for e := c.backlog.head; e != nil; e = e.next {
		e.lessPreferred = c.members &^ c.bestMembersIn(e, ahead)
	}
}

// bestMembersIn returns the members, from the set among, that are most up to date in an active region, judging by their
// write-intent bits. A member that has already cleared the region's bit has all writes to the region, and ranks first.
// A member that still has the bit ranks second. A member that never set the bit has none of the latest writes, and
// ranks last.
func (c *Core) bestMembersIn(e *region, among slotMask) slotMask {
	var cleared slotMask
	for i := range c.slots {
		if (among &^ e.marked).has(i) && c.slots[i].durable >= e.seq {
			cleared |= bit(i)
		}
	}
	return preferSlots(preferSlots(among, e.marked|cleared), cleared)
}

// preferredSource returns the slot from which a region is best copied, among replicas whose checksums are equally good.
func (e *region) preferredSource(among slotMask) int {
	return lowestSlot(preferSlots(preferSlots(among, e.full), ^e.lessPreferred))
}

// preferSlots returns those slots of m that are in better, or all of m if there are none.
func preferSlots(m, better slotMask) slotMask {
	if m&better != 0 {
		return m & better
	}
	return m
}

// outvoted returns the members whose checksum of block b differs from that of the majority.
func (k *scrubChunk) outvoted(b int) slotMask {
	var all slotMask
	for i, sums := range k.sums {
		if b < len(sums) {
			all |= bit(i)
		}
	}
	for i := range k.sums {
		var same slotMask
		for j := range k.sums {
			if all.has(i) && all.has(j) && k.sums[i][b] == k.sums[j][b] {
				same |= bit(j)
			}
		}
		if 2*countSlots(same) > countSlots(all) {
			return all &^ same
		}
	}
	return 0
}

// catchUpWrite is a write that the mirror makes itself, so that all members record a new sequence number. It rewrites
// the first readable block of the volume with its present content.
type catchUpWrite struct {
	request block.Request
	rs      *resync // the resync that waits for it; nil: it is not under way
}

// isCaughtUp tells whether the members' write-intent sequence numbers are high enough for the resynced replica to join.
// That replica has recorded a number that all members once had (Joiner.Durable). If it joined while a member's number
// is lower, the next leader would take that member for stale. So in this case isCaughtUp returns false, and starts a
// catchUpWrite to raise the members' numbers.
func (c *Core) isCaughtUp(rs *resync) bool {
	if c.durable >= rs.durable {
		return true
	}
	if u := &c.catchUp; u.rs == nil {
		n := min(c.compareBlockSize(), c.p.Volume.Size-rs.catchUpAt)
		u.rs, c.seqPolicy.isDue = rs, true
		u.request = block.Request{Op: block.Update, Off: rs.catchUpAt, Len: n, Data: block.Get(int(n)), FUA: true,
			Modify: func(*block.Request) error { return nil }}
		c.newRequest(&u.request)
	}
	return false
}

// catchUpDone is called when the catchUpWrite has ended. If it has failed, the resync fails, too, unless another block
// can be tried in the place of a bad one.
func (c *Core) catchUpDone(err error) {
	u := &c.catchUp
	block.Put(u.request.Data)

	next, hasNext := c.otherBlock(u.request.Off)
	if hasNext && errors.Is(err, block.ErrMedium) {
		u.rs.catchUpAt, err = next.Off, nil
	}

	u.rs.failure, u.rs = err, nil
}
