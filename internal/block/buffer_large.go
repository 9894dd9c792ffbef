package block

import (
	"runtime"
	"slices"
	"sync"
)

// firstLargeClass is the class of 512 KiB. A sync.Pool keeps a buffer for each processor, which no other one can take.
// Large buffers are needed too rarely for that, so most requests would allocate.
const firstLargeClass = 19

// largePool keeps unused buffers of one size for all processors. Like a sync.Pool, it drops a buffer that has stayed
// unused during two collections.
type largePool struct {
	mu      sync.Mutex // guards the fields below
	unused  []*byte    // the one that was put last comes last
	stale   int        // so many of the first ones have been unused since the last collection
	isAging bool       // dropStale is going to be called
}

var largeClasses [maxClass + 1]largePool

// get returns nil if there is no unused buffer.
func (p *largePool) get() (b *byte) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if last := len(p.unused) - 1; last >= 0 {
		b, p.unused[last] = p.unused[last], nil
		p.unused, p.stale = p.unused[:last], min(p.stale, last)
	}

	return b
}

func (p *largePool) put(b *byte) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.unused = append(p.unused, b)
	if !p.isAging {
		p.awaitCollection()
	}
}

// awaitCollection has dropStale called after the next collection. The caller holds mu.
func (p *largePool) awaitCollection() {
	p.isAging = true
	runtime.AddCleanup(new(*byte), (*largePool).dropStale, p)
}

func (p *largePool) dropStale() {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.unused = slices.Delete(p.unused, 0, p.stale)
	p.stale, p.isAging = len(p.unused), false

	if p.stale > 0 {
		p.awaitCollection()
	}
}
