package mirror

import (
	"time"

	"github.com/pmsapp/pmsapp/replication/peer"
)

// callPurpose says which part of the mirror has made a call. The answer goes to that part.
type callPurpose uint8

const (
	forPart callPurpose = iota + 1
	forCopy
	forConfirm
	forClear
	forMap
	forExtents
	forRepair
	forScrub
	forRecord
	forMissed
	forMissedBlocks
	forDrop
	forReserve
	forPoint
	forFlatten
	forCorrection
	forRefusedClear
	forLostBlock
)

// call is a peer.Call with what the Core needs when the answer comes. Owner points back to the call itself.
type call struct {
	peer.Call
	slot    uint8 // the node that was called
	purpose callPurpose
	owned   bool          // Data is a copy of the client's data, and belongs to the call
	gen     uint32        // slot.gen when the call was sent: the number of the session
	at      time.Duration // when the call was sent; only for writes of clients
	part    *part         // forPart
	copy    *chunkCopy    // forCopy, forCorrection, forLostBlock
	repair  *readRepair   // forRepair
	scrub   *scrub        // forScrub
	rs      *resync       // calls of a resync
	win     *window       // forExtents
	next    *call         // in the free list

	flatten *flattenChunk // forFlatten: the range that is copied, or asked about
}

// freeLists keeps unused objects for reuse, so that an I/O allocates nothing.
type freeLists struct {
	calls    *call
	requests *request
	parts    *part
	regions  *region
}

// send makes a call to the node of slot i, and emits the effect that sends it. The caller fills in the rest of the
// command through the returned pointer.
func (c *Core) send(i int, u callPurpose, kind peer.Kind) *call {
	k := c.free.calls
	if k == nil {
		k = new(call)
		k.Owner = k
	} else {
		c.free.calls = k.next
		k.next = nil
	}
	s := &c.slots[i]
	k.slot, k.purpose, k.gen = uint8(i), u, s.gen
	k.Kind, k.Volume, k.Generation = kind, c.p.Volume.ID, c.p.Generation
	k.OfMemoryVolume = c.cache.memory && kind.ChangesData()
	s.out++
	c.calls++
	c.emit(Effect{Kind: Send, Node: s.node, Call: &k.Call})
	return k
}

// freeCall returns a call to the free list.
func (c *Core) freeCall(k *call) {
	k.Command, k.Response = peer.Command{}, peer.Response{}
	k.part, k.copy, k.repair, k.scrub, k.rs, k.owned = nil, nil, nil, nil, nil, false
	k.flatten = nil
	k.next = c.free.calls
	c.free.calls = k
}

// slotMask is a set of nodes, as a bit mask of their indexes in Core.slots.
type slotMask uint8

func bit(i int) slotMask          { return 1 << i }
func (m slotMask) has(i int) bool { return m&(1<<i) != 0 }
func (m slotMask) isSingle() bool { return m != 0 && m&(m-1) == 0 }
