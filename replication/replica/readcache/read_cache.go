package readcache

import (
	"fmt"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/replication/peer"
)

const (
	cacheBlock   = peer.CheckedBlock
	cacheGranule = 64 // how many blocks a granule has: they share a shard, and a count of the writes to them
	// cacheGroupBlocks is how many neighbouring blocks share an entry of a shard's index. It divides cacheGranule. A
	// single cached block takes a whole group of memory: 72 bytes, and an entry of a map.
	cacheGroupBlocks = 16
	cacheShards      = 64
	cacheStripes     = 4096
	maxCachedRead    = 1 << 20 // longer reads are not cached: they belong to scans that read everything once
	// The key of a block consists of the replica's number in the cache, and the index of the block in the replica.
	cacheIndexBits = 36
	cacheNumbers   = 1 << (64 - cacheIndexBits)
)

// Cache keeps blocks in memory that were read from this node's replicas, and that passed the checksum test. So a
// block that is read often is read from the disk only once. The size of the cache is limited, and all pools share it. A
// cached block always equals the block on the disk: DESIGN.md argues why. All methods may be called on a nil cache,
// which is always empty.
//
// The key of a block contains a number that its replica gets at each opening. So blocks that were cached before a
// reopening are never found again, and are eventually evicted.
type Cache struct {
	mem     []byte                    // the memory of all shards
	last    atomic.Uint64             // the last number that was given to a replica
	shards  [cacheShards]cacheShard   // by granule
	stripes [cacheStripes]cacheStripe // by granule
}

// cacheShard is a part of the read cache with its own lock. It has the blocks of all granules (runs of cacheGranule
// blocks) that hash to it.
type cacheShard struct {
	mu     sync.Mutex             // guards the fields below
	index  map[uint64]*cacheGroup // the groups by their number: a block's key / cacheGroupBlocks
	slots  []cacheSlot            // all slots that were ever used
	limit  int                    // how many slots there may be
	free   []uint32               // the slots that are not in use
	mem    []byte                 // the bytes of the blocks, in the order of their slots
	missed missFilter             // the long reads that were not admitted
	hand   int                    // the slot at which insert begins to look for one to replace
}

// cacheGroup says where neighbouring blocks are cached, so that a long read finds its blocks with few look-ups. A
// group that has no cached block is removed.
type cacheGroup struct {
	blocks int                      // how many of the blocks are cached
	slots  [cacheGroupBlocks]uint32 // the number of each block's slot + 1; 0: it is not cached
}

// cacheSlot is a place for one block. If the slot is not in use, the shard's index does not lead to it.
type cacheSlot struct {
	key uint64
	hit bool // the block was read since allocSlot last looked at the slot
}

// cacheStripe counts the writes to all granules (runs of cacheGranule blocks) that hash to it. If its two counters
// differ, a write is under way.
type cacheStripe struct{ begun, ended atomic.Uint64 }

// New returns a cache with the given capacity in bytes. It returns nil if there is not even one block for each
// shard. The memory is only taken as blocks are cached.
func New(bytes int64) (*Cache, error) {
	n := int(bytes / cacheBlock / cacheShards)
	if n == 0 {
		return nil, nil
	}
	mem, err := unix.Mmap(-1, 0, n*cacheShards*cacheBlock, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|
		unix.MAP_PRIVATE|unix.MAP_NORESERVE)
	if err != nil {
		return nil, fmt.Errorf("memory for the cache of reads: %w", err)
	}
	c := &Cache{mem: mem}
	for i := range c.shards {
		s := &c.shards[i]
		s.index, s.limit, s.mem = map[uint64]*cacheGroup{}, n, mem[i*n*cacheBlock:(i+1)*n*cacheBlock]
	}
	return c, nil
}

// Close gives the memory back. The caller makes sure that nobody uses the cache any more.
func (c *Cache) Close() error {
	if c == nil {
		return nil
	}
	return unix.Munmap(c.mem)
}

// NewReplicaNumber returns a new number under which the blocks of a replica are cached. It returns 0 if the numbers are
// used up; then nothing of that replica is cached.
func (c *Cache) NewReplicaNumber() uint64 {
	if c == nil {
		return 0
	}
	if n := c.last.Add(1); n < cacheNumbers {
		return n
	}
	c.last.Store(cacheNumbers)
	return 0
}

func granuleHash(number uint64, granule int64) uint64 {
	x := (number<<40 ^ uint64(granule)) * 0x9e3779b97f4a7c15
	return x ^ x>>29
}

func (c *Cache) shard(number uint64, granule int64) *cacheShard {
	return &c.shards[granuleHash(number, granule)>>8%cacheShards]
}

func (c *Cache) stripe(number uint64, granule int64) *cacheStripe {
	return &c.stripes[granuleHash(number, granule)>>16%cacheStripes]
}

// eachGranule splits a range of bytes into granules (runs of cacheGranule blocks). It calls fn for each, with the
// indexes [first, end) of the range's blocks in that granule. It stops when fn returns false.
func eachGranule(off, n int64, fn func(granule, first, end int64) bool) bool {
	first, end := off/cacheBlock, (off+n+cacheBlock-1)/cacheBlock
	for first < end {
		g := first / cacheGranule
		to := min(end, (g+1)*cacheGranule)
		if !fn(g, first, to) {
			return false
		}
		first = to
	}
	return true
}

func (c *Cache) isCacheable(number uint64, off, n int64) bool {
	return c != nil && number != 0 && n > 0 && (off+n)/cacheBlock < 1<<cacheIndexBits
}

// Get fills b with the bytes at off if all of them are cached. Otherwise it returns false, and b may have changed.
func (c *Cache) Get(number uint64, b []byte, off int64) bool {
	if !c.isCacheable(number, off, int64(len(b))) {
		return false
	}
	return eachGranule(off, int64(len(b)), func(g, first, end int64) bool {
		s := c.shard(number, g)
		s.mu.Lock()
		defer s.mu.Unlock()
		var group *cacheGroup
		for i := first; i < end; i++ {
			if i == first || i%cacheGroupBlocks == 0 {
				group = s.group(number<<cacheIndexBits | uint64(i))
			}
			k, ok := group.slot(uint64(i))
			if !ok {
				return false
			}
			s.slots[k].hit = true
			from := max(off, i*cacheBlock)
			copy(b[from-off:], s.block(k)[from-i*cacheBlock:])
		}
		return true
	})
}

func (s *cacheShard) block(k uint32) []byte {
	return s.mem[int(k)*cacheBlock : (int(k)+1)*cacheBlock]
}

// BeginWrite has to be called before a range is written, and EndWrite after that. BeginWrite removes the range's blocks
// from the cache. Until EndWrite, nothing of the range is cached, and a read that began before BeginWrite is never
// cached.
func (c *Cache) BeginWrite(number uint64, off, n int64) {
	if !c.isCacheable(number, off, n) {
		return
	}
	eachGranule(off, n, func(g, first, end int64) bool {
		c.stripe(number, g).begun.Add(1)
		s := c.shard(number, g)
		s.mu.Lock()
		var group *cacheGroup
		for i := first; i < end; i++ {
			if i == first || i%cacheGroupBlocks == 0 {
				group = s.group(number<<cacheIndexBits | uint64(i))
			}
			if k, ok := group.slot(uint64(i)); ok {
				s.evict(number<<cacheIndexBits | uint64(i))
				s.slots[k] = cacheSlot{}
				s.free = append(s.free, k)
			}
		}
		s.mu.Unlock()
		return true
	})
}

func (c *Cache) EndWrite(number uint64, off, n int64) {
	if !c.isCacheable(number, off, n) {
		return
	}
	eachGranule(off, n, func(g, _, _ int64) bool {
		c.stripe(number, g).ended.Add(1)
		return true
	})
}

// group returns the group with the block of a key, or nil if there is none. The caller holds mu.
func (s *cacheShard) group(key uint64) *cacheGroup { return s.index[key/cacheGroupBlocks] }

// slot returns the slot of a block, and whether the block is cached. The caller holds the shard's mu.
func (g *cacheGroup) slot(key uint64) (k uint32, ok bool) {
	if g == nil || g.slots[key%cacheGroupBlocks] == 0 {
		return 0, false
	}
	return g.slots[key%cacheGroupBlocks] - 1, true
}

// evict removes a cached block from the index. The caller holds mu.
func (s *cacheShard) evict(key uint64) {
	g := s.group(key)
	g.slots[key%cacheGroupBlocks] = 0
	g.blocks--
	if g.blocks == 0 {
		delete(s.index, key/cacheGroupBlocks)
	}
}

// Ticket records the write counters at the start of a read. The method Fill compares them with the counters at its
// end, to detect a write that raced with the read.
type Ticket struct {
	IsCacheable bool
	begun       [maxCachedRead/cacheBlock/cacheGranule + 1]uint64 // how many writes to each granule had begun
}

// BeginRead has to be called before a read whose result is to be cached. Only reads of whole blocks are cached, and
// only if the method admits agrees.
func (c *Cache) BeginRead(number uint64, off, n int64, t *Ticket) {
	if !c.isCacheable(number, off, n) || n > maxCachedRead || off%cacheBlock != 0 || n%cacheBlock != 0 ||
		!c.admits(number, off, n) {
		return
	}
	at := 0
	t.IsCacheable = eachGranule(off, n, func(g, _, _ int64) bool {
		s := c.stripe(number, g)
		ended := s.ended.Load() // loaded first, so that a write that begins between the two loads is noticed
		t.begun[at] = s.begun.Load()
		at++
		return t.begun[at-1] == ended
	})
}

// Fill caches what was read and verified, unless a write to the same granule has begun since BeginRead.
func (c *Cache) Fill(number uint64, b []byte, off int64, t *Ticket) {
	if !t.IsCacheable {
		return
	}
	at := 0
	eachGranule(off, int64(len(b)), func(g, first, end int64) bool {
		s := c.shard(number, g)
		s.mu.Lock()
		defer s.mu.Unlock()
		// This has to be checked under the lock. A write first counts itself as begun, and then removes its blocks
		// under the same lock. So either the check notices the write, or the write removes what is cached here.
		same := c.stripe(number, g).begun.Load() == t.begun[at]
		at++
		for i := first; i < end && same; i++ {
			s.insert(number<<cacheIndexBits|uint64(i), b[i*cacheBlock-off:][:cacheBlock])
		}
		return true
	})
}

// insert caches a block. If the shard is full, it evicts a block that was not read recently. The caller holds mu.
func (s *cacheShard) insert(key uint64, b []byte) {
	k, ok := s.group(key).slot(key)
	if !ok {
		k = s.allocSlot()
		g := s.group(key) // looked up only now, because allocSlot may have removed the group
		if g == nil {
			g = &cacheGroup{}
			s.index[key/cacheGroupBlocks] = g
		}
		g.blocks++
		g.slots[key%cacheGroupBlocks] = k + 1
		s.slots[k] = cacheSlot{key: key}
	}
	copy(s.block(k), b)
}

func (s *cacheShard) allocSlot() uint32 {
	if n := len(s.free); n > 0 {
		k := s.free[n-1]
		s.free = s.free[:n-1]
		return k
	}
	if len(s.slots) < s.limit {
		s.slots = append(s.slots, cacheSlot{})
		return uint32(len(s.slots) - 1)
	}
	for {
		k := s.hand
		s.hand = (s.hand + 1) % len(s.slots)
		x := &s.slots[k] // all slots are in use, because none is free
		if !x.hit {
			s.evict(x.key)
			return uint32(k)
		}
		x.hit = false
	}
}
