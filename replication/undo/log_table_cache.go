package undo

import (
	"cmp"
	"encoding/binary"
	"slices"
	"sync"
)

const (
	// tableCacheBytes is how much memory a TableCache takes at most. That is enough for about 100 GiB of saved chunks.
	tableCacheBytes = 16 << 20
	// cachedLeafBytes is about how much memory a TableCache needs for a block of a table, besides its chunkList.
	cachedLeafBytes = 128
)

// TableCache remembers which chunks the blocks of tables list. With it, readers of snapshots skip the logs that lack a
// chunk, without reading them (DESIGN.md, "Skipping logs"). It is filled by the blocks that readers have to read
// anyway. The logs of many replicas may share one. The zero value is an empty cache, and a nil cache keeps nothing.
type TableCache struct {
	limit int // set by tests only: overrides tableCacheBytes

	mu     sync.Mutex // guards the fields below
	leaves map[leafID]chunkList
	bytes  int // about how much memory the leaves take
}

// fileID identifies the file of a log among those of all replicas.
type fileID struct {
	owner  *byte // Logs.cacheKey
	number uint64
}

// leafID identifies a block of a table. Its content never changes: a new table is written after all former ones, and a
// reused file gets a new number.
type leafID struct {
	file fileID
	at   int64 // the offset of the block in the file
}

// get returns the chunks of a block, or nil if they are not cached.
func (c *TableCache) get(id leafID) chunkList {
	if c == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.leaves[id]
}

// put caches the chunks of a block. If the cache is full, it evicts random blocks: scattered reads need all blocks
// equally often, so the hit rate falls only gradually with the size of the tables.
func (c *TableCache) put(id leafID, entries []entry) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.leaves[id] != nil {
		return
	}
	if c.leaves == nil {
		c.leaves = map[leafID]chunkList{}
	}
	list := newChunkList(entries)
	c.bytes += list.cost()
	for old, chunks := range c.leaves {
		if c.bytes <= cmp.Or(c.limit, tableCacheBytes) {
			break
		}
		delete(c.leaves, old)
		c.bytes -= chunks.cost()
	}
	c.leaves[id] = list
}

// chunkList has numbers of chunks in ascending order. Each is a varint with the distance from the one before it, so
// most take one or two bytes.
type chunkList []byte

func newChunkList(entries []entry) chunkList {
	b, last := make([]byte, 0, perLeaf*binary.MaxVarintLen32), uint32(0)
	for _, e := range entries {
		b, last = binary.AppendUvarint(b, uint64(e.chunk-last)), e.chunk
	}
	return slices.Clone(b)
}

func (b chunkList) cost() int { return cap(b) + cachedLeafBytes }

// next returns the first chunk of the list whose number is at least from; ok is false if there is none.
func (b chunkList) next(from uint32) (chunk uint32, ok bool) {
	for len(b) > 0 {
		distance, n := binary.Uvarint(b)
		if chunk += uint32(distance); chunk >= from {
			return chunk, true
		}
		b = b[n:]
	}
	return 0, false
}
