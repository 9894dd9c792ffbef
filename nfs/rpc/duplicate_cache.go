package rpc

import (
	"errors"
	"hash/maphash"
	"net/netip"
	"sync"
	"unsafe"

	"github.com/pmsapp/pmsapp/internal/xdr"
)

const (
	// maxCachedReplies is how many replies are cached, of all connections together. They take about 20 MiB.
	maxCachedReplies = 1 << 16
	// maxCachedReplySize is the largest reply in bytes that is cached. The replies of all procedures in
	// Program.NonIdempotent are shorter.
	maxCachedReplySize = 1024
	// maxXIDSpread is the largest difference that is assumed between the XIDs of two calls that a client has in
	// progress on one connection. A call whose XID is less than this far behind that of an evicted reply may be a
	// retransmission (errEvicted).
	maxXIDSpread = 1 << 20
)

var (
	// errInProgress means that a call was repeated while the first one is still in progress. The reply to the first
	// one will answer both.
	errInProgress = errors.New("rpc: the call is under way")
	// errEvicted closes a connection if a call may be a retransmission whose reply was already evicted from the cache.
	errEvicted = errors.New("rpc: a call came so late that it may have been done and forgotten")
)

// duplicateCache is the duplicate request cache. It remembers the calls in progress and the newest replies, so that a
// call that is retransmitted on the same connection is not executed twice. nfs/DESIGN.md, "Retries", has the details.
type duplicateCache struct {
	seed maphash.Seed
	max  int // the most entries in order; maxCachedReplies, except in tests

	mu      sync.Mutex
	entries map[callKey]*cacheEntry
	order   []*cacheEntry // answered calls, as a ring; the oldest is at next
	next    int
	clock   agingClock
}

// callKey identifies a call. The XIDs of different connections are independent of each other.
type callKey struct {
	conn uint64
	xid  uint32
}

// cacheEntry is a call that is in progress or was answered.
type cacheEntry struct {
	key     callKey
	sum     uint64       // checksum of the caller and the arguments
	reply   []byte       // nil while the call is in progress
	expiry  int64        // the tick of agingClock at which the reply expires
	evicted *evictedXIDs // the connection's record of evicted replies; nil for a datagram
}

// evictedXIDs says which replies of a connection were evicted from the duplicate request cache. duplicateCache.mu
// guards it.
type evictedXIDs struct {
	expiry int64  // when the last of them would have expired; from then on they do not count
	newest uint32 // the highest XID among them
}

func newDuplicateCache() *duplicateCache {
	return &duplicateCache{seed: maphash.MakeSeed(), max: maxCachedReplies, entries: map[callKey]*cacheEntry{}}
}

// sum returns a checksum that is the same for a call and its retransmission. It leaves out the parts of the credentials
// that a client may change in between.
func (a *duplicateCache) sum(c *Call) uint64 {
	e := xdr.Encoder{B: make([]byte, 0, 128)}
	for _, v := range [...]uint32{c.Prog, c.Vers, c.Proc, c.Cred.Flavor, c.Cred.UID, c.Cred.GID} {
		e.Uint32(v)
	}
	for _, g := range c.Cred.Groups {
		e.Uint32(g)
	}
	head, tail := c.Args.Parts()
	e.Uint64(maphash.Bytes(a.seed, head))
	e.Uint64(a.hashPayload(tail))
	return maphash.Bytes(a.seed, e.B)
}

// hashPayload hashes all bytes with the cache's secret seed. It does so in one call of the runtime's hash function,
// which maphash.Bytes calls for each 128 bytes, at a fraction of the speed.
func (a *duplicateCache) hashPayload(b []byte) uint64 {
	return maphash.Comparable(a.seed, unsafe.String(unsafe.SliceData(b), len(b)))
}

// keyOf returns the key of a call. For datagrams, the client's address and port stand for the connection.
func (a *duplicateCache) keyOf(c *Call) callKey {
	if c.Conn != 0 {
		return callKey{c.Conn, c.XID}
	}
	return callKey{1<<63 | maphash.Comparable(a.seed, [2]netip.AddrPort{c.Client, c.Server}), c.XID}
}

// begin registers a call before it is carried out. The argument once says that the procedure is not idempotent; only
// the replies of such procedures are cached.
//
// There are four outcomes. For a new call, the result k is set, and has to be passed to the method end afterwards. If a
// different call with the same XID is in progress, k is nil, and the call is executed without being cached. If the call
// was already answered, the result answer is the cached reply. In the remaining cases err is errInProgress or
// errEvicted.
func (a *duplicateCache) begin(c *Call, once bool) (k *cacheEntry, answer []byte, err error) {
	key, sum := a.keyOf(c), a.sum(c)
	a.mu.Lock()
	defer a.mu.Unlock()
	old := a.entries[key]
	switch {
	case old == nil:
		if once && c.evicted != nil && !a.isExpired(c.evicted.expiry) && c.evicted.newest-key.xid < maxXIDSpread {
			return nil, nil, errEvicted
		}
	case old.sum != sum && old.reply == nil:
		return nil, nil, nil
	case old.sum != sum: // The client has used the XID for a new call, so it has got the old reply.
	case old.reply == nil:
		return nil, nil, errInProgress
	case a.isExpired(old.expiry): // The client's XIDs have come round.
	default:
		return nil, old.reply, nil
	}
	k = &cacheEntry{key: key, sum: sum, evicted: c.evicted}
	a.entries[key] = k
	return k, nil, nil
}

// end is called when a call has ended, and caches its reply, the parameter answer. That parameter is nil if there was
// no reply, or if the procedure is idempotent; the call's entry is then deleted.
func (a *duplicateCache) end(k *cacheEntry, answer []byte) {
	if k == nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case answer == nil:
		delete(a.entries, k.key)
		return
	case len(answer) > maxCachedReplySize:
		k.reply, k.expiry = []byte{}, a.newExpiry()
		a.evict(k)
		return
	}
	k.reply = append(make([]byte, 0, len(answer)), answer...)
	k.expiry = a.newExpiry()
	if len(a.order) < a.max {
		a.order = append(a.order, k)
		return
	}
	a.evict(a.order[a.next])
	a.order[a.next] = k
	a.next = (a.next + 1) % a.max
}

// evict removes a reply, and records that in the connection's evictedXIDs. Called with mu.
func (a *duplicateCache) evict(k *cacheEntry) {
	if a.entries[k.key] != k {
		return // The entry belongs to a newer call with the same XID.
	}
	delete(a.entries, k.key)

	evicted := k.evicted
	if evicted == nil {
		return
	}

	if a.isExpired(evicted.expiry) || int32(k.key.xid-evicted.newest) > 0 {
		evicted.newest = k.key.xid
	}
	evicted.expiry = max(evicted.expiry, k.expiry)
}
