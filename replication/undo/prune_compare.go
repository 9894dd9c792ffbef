package undo

import (
	"bytes"
	"context"
)

// prunedEntries is the set of entries that one log does not need.
type prunedEntries struct {
	chunks *chunkSet // nil: there are none
	count  uint32
}

func (p prunedEntries) has(chunk uint32) bool { return p.count > 0 && p.chunks.has(chunk) }

// comparison compares the entries of a logGraph with the live bytes.
type comparison struct {
	*Pruning
	live  chunkReader
	files []chunkReader // for each log of the graph
	later *Snapshot     // finds entries in the boundary, and in the logs after it
}

// compare finds the entries in a range that are not needed, and notes them in p.pruned.
func (p *Pruning) compare(ctx context.Context, request PruneRequest) error {
	p.pruned = make([]prunedEntries, len(p.graph))

	c := comparison{Pruning: p, files: make([]chunkReader, len(p.graph)), later: p.l.reader(p.boundary.point.from)}
	c.live.readAt = func(b []byte, off int64) error { return p.readLive(request, b, off) }
	defer c.close()

	return p.l.withCursors(p.graph, func() error {
		for i := range p.graph {
			c.files[i].readAt = p.graph[i].cursor.file.File.ReadAt // an entry that cannot be read just stays
		}

		return p.graph.eachChunk(ctx, request.Range, c.decide)
	})
}

// readLive reads whole chunks of the live replica. Beyond its end they are zeros, as in an entry.
func (p *Pruning) readLive(request PruneRequest, b []byte, off int64) error {
	p.l.repairMu.RLock()
	defer p.l.repairMu.RUnlock()

	inside := max(0, min(int64(len(b)), p.l.opt.Live.Size()-off))
	clear(b[inside:])

	if inside == 0 {
		return nil
	}

	return request.ReadLive(b[:inside], off)
}

func (c *comparison) close() {
	c.live.release()
	c.later.closeFiles()

	for i := range c.files {
		c.files[i].release()
	}
}

// decide notes which entries of a chunk are not needed.
func (c *comparison) decide(chunk uint32) error {
	c.graph.markRead(chunk)
	c.markSpareCopies()
	c.graph.markPruned(chunk, c.equalsLive)

	for i := range c.graph {
		if !c.graph[i].isPruned {
			continue
		}

		pruned := &c.pruned[i]
		if pruned.chunks == nil {
			pruned.chunks = newChunkSet(c.l.opt.Live.Size())
		}

		pruned.chunks.add(chunk)
		pruned.count++
	}

	return nil
}

// markSpareCopies marks a duplicate as read if the entry that hides it is torn, because readers then fall back on it.
func (c *comparison) markSpareCopies() {
	for i := range c.graph {
		x := &c.graph[i]
		if !x.hasEntry || !x.isRead {
			continue
		}

		for k := x.next; k != toLive; k = c.graph[k].next {
			y := &c.graph[k]
			if y.hasEntry && !y.isRead && mayHaveSameBytes(&x.entry, &y.entry) {
				y.isRead = c.files[i].oldBytes(&x.entry) == nil
			}
		}
	}
}

// equalsLive reports whether readers of a log's entry get the bytes that the replica had when the pruning began.
// Checksums only spare the read of the log: a guest can choose its bytes so that they match.
func (c *comparison) equalsLive(i int) bool {
	e := c.l.withNewSums(c.graph[i].log, c.graph[i].entry)

	live := c.live.read(e.chunk)
	if live == nil || !matchesChecksums(&e, live) {
		return false
	}

	return yieldsLiveBytes(&e, c.files[i].storedBytes(&e), live) && !c.mayHaveChanged(e.chunk)
}

// yieldsLiveBytes reports whether Snapshot.fillFromEntry returns the live bytes, which match the entry's checksums. It
// takes them for each stored block that does not match, such as one that an interrupted pruning has freed.
func yieldsLiveBytes(e *entry, stored, live []byte) bool {
	if stored == nil {
		return false
	}

	for i, sum := range e.sums {
		own := stored[i*blockSize:][:blockSize]
		if !bytes.Equal(own, live[i*blockSize:][:blockSize]) && matchesSum(sum, own) {
			return false
		}
	}

	return true
}

// mayHaveChanged reports whether a chunk may have been written since the pruning began. It is called after the live
// bytes were read, for the reason given in Snapshot.read.
func (c *comparison) mayHaveChanged(chunk uint32) bool {
	c.l.reads.RLock()
	defer c.l.reads.RUnlock()

	c.l.mu.Lock()
	chain := c.l.chain(c.later.id)
	c.l.mu.Unlock()

	_, _, found, err := c.later.firstEntry(chain, chunk)

	return chain == nil || found || err != nil
}
