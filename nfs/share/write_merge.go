package share

import (
	"context"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/block/writemerge"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/nfs"
)

// Adjacent writes that share a block would each wait for the flush of the one before. So they become one write
// (DESIGN.md, "Merging adjacent writes").

// queuedWrite is a write in the queue of a fileRangeLock, whose mutex guards the fields from head on.
type queuedWrite struct {
	ctx    context.Context // that of the client's connection
	ref    nfs.Ref
	bytes  fileRange
	data   *payload
	maxLen int64 // of a merged write

	head   *mergedWrite // the write that carries this one out; nil while it waits for the lock
	isDone bool
	result nfs.WriteResult
	err    error
}

// mergedWrite is one or more adjacent writes that hold their locks. The call of the first carries out all of them.
type mergedWrite struct {
	writes []*queuedWrite
	bytes  fileRange
	wait   writemerge.Wait
	began  time.Duration // when it has stopped waiting for further writes
}

// writeLocked carries out a write under its lock, by calling write. If it is merged into an earlier one, that one's
// function is called for both, and both get its outcome.
func (g *fileRangeLock) writeLocked(w *queuedWrite,
	write func(off int64, data *payload) (nfs.WriteResult, error)) (nfs.WriteResult, error) {
	m := g.enterWrite(w)
	if m == nil {
		return w.result, w.err
	}

	data := m.joinData()
	result, err := write(m.bytes.lo, data)
	if data != w.data && !data.isRetained {
		block.Put(data.bytes)
	}

	g.leaveWrite(m, result, err)

	return result, err
}

// enterWrite waits for the lock of a write, and merges the adjacent ones into it. It returns nil if another call has
// carried the write out.
func (g *fileRangeLock) enterWrite(w *queuedWrite) *mergedWrite {
	g.mu.Lock()
	defer g.mu.Unlock()

	p := &lockedRange{fileRange{w.bytes.lo &^ (filetree.Block - 1), roundUp(w.bytes.hi)}, w}
	if g.continuesUnaligned(w) {
		p.lo -= filetree.Block
	}

	g.queue = append(g.queue, p)
	for _, m := range g.gathering {
		g.gather(m)
		if m.isReady(g.now()) {
			g.wakeAll()
		}
	}

	hasQueued := false
	for !w.isDone && (w.head != nil || !g.isUnblocked(p, nil)) {
		hasQueued = true
		g.await()
	}
	if w.isDone {
		return nil
	}

	w.head = &mergedWrite{writes: []*queuedWrite{w}, bytes: w.bytes}
	if !w.isAligned() {
		w.head.wait = g.history.Anticipate(w.bytes.lo, hasQueued, g.now())
		g.awaitAdjacent(w.head)
	}

	return w.head
}

// continuesUnaligned tells whether w belongs to an unaligned stream, although it begins at a block. It then waits for
// the write before it like the others, or the stream would fall into two halves. The caller holds mu.
func (g *fileRangeLock) continuesUnaligned(w *queuedWrite) bool {
	if w.bytes.lo%filetree.Block != 0 || w.isAligned() {
		return false
	}

	return slices.ContainsFunc(g.queue, func(p *lockedRange) bool {
		return p.write != nil && p.write.bytes.hi == w.bytes.lo && !p.write.isAligned()
	})
}

// awaitAdjacent merges adjacent writes into m until no more are expected. The caller holds mu.
func (g *fileRangeLock) awaitAdjacent(m *mergedWrite) {
	g.gathering = append(g.gathering, m)

	for g.gather(m); !m.isReady(g.now()); g.gather(m) {
		timer := time.AfterFunc(m.wait.Until()-g.now(), func() {
			g.mu.Lock()
			defer g.mu.Unlock()

			g.wakeAll()
		})
		g.await()
		timer.Stop()
	}

	g.gathering = slices.DeleteFunc(g.gathering, func(other *mergedWrite) bool { return other == m })
	m.began = g.now()
}

// gather merges the adjacent writes that wait for no lock but those of m. The caller holds mu.
func (g *fileRangeLock) gather(m *mergedWrite) {
	for {
		i := slices.IndexFunc(g.queue, func(p *lockedRange) bool { return m.mayTake(p.write) && g.isUnblocked(p, m) })
		if i < 0 {
			return
		}

		w := g.queue[i].write
		w.head = m
		m.writes, m.bytes = append(m.writes, w), m.bytes.union(w.bytes)
		m.wait.Extend(g.now())
	}
}

// leaveWrite releases the locks of a merged write, and gives its outcome to the calls that wait for it.
func (g *fileRangeLock) leaveWrite(m *mergedWrite, result nfs.WriteResult, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()

	if !m.writes[0].isAligned() {
		g.history.Note(writemerge.Ended{End: m.bytes.hi, Writes: len(m.writes), Began: m.began, At: g.now()})
	}

	result.Wcc.Before = nil // Only the first write has found the file in that state.
	for _, w := range m.writes[1:] {
		w.isDone, w.result, w.err = true, result, err
	}

	g.queue = slices.DeleteFunc(g.queue, func(p *lockedRange) bool { return p.belongsTo(m) })
	g.wakeAll()
}

// now returns the time on the clock of the field history. The caller holds mu.
func (g *fileRangeLock) now() time.Duration {
	if g.began.IsZero() {
		g.began = time.Now()
	}

	return time.Since(g.began)
}

func (w *queuedWrite) isAligned() bool { return (w.bytes.lo|w.bytes.hi)%filetree.Block == 0 }

func (r fileRange) length() int64 { return r.hi - r.lo }

func (m *mergedWrite) isReady(now time.Duration) bool {
	first := m.writes[0]

	return m.wait.IsOver(len(m.writes), now) || m.bytes.length()+first.bytes.length() > first.maxLen
}

// mayTake tells whether w is a waiting write of the same connection that continues m at either end. It may be nil.
func (m *mergedWrite) mayTake(w *queuedWrite) bool {
	if w == nil || w.head != nil || (w.bytes.lo != m.bytes.hi && w.bytes.hi != m.bytes.lo) {
		return false
	}

	first := m.writes[0]

	return w.ctx.Done() == first.ctx.Done() && w.data.owner == first.data.owner && w.ref == first.ref &&
		w.bytes.length() > 0 && m.bytes.length()+w.bytes.length() <= first.maxLen
}

// joinData returns the data of all writes, which is as stable as any of them demands.
func (m *mergedWrite) joinData() *payload {
	first := m.writes[0].data
	if len(m.writes) == 1 {
		return first
	}

	all := &payload{bytes: block.Get(int(m.bytes.length())), obeysQuota: first.obeysQuota, owner: first.owner,
		mayRetain: true}
	for _, w := range m.writes {
		copy(all.bytes[w.bytes.lo-m.bytes.lo:], w.data.bytes)
		all.how = max(all.how, w.data.how)
	}

	return all
}
