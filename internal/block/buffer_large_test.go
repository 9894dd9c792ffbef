package block

import (
	"runtime"
	"testing"
)

func TestLargeBufferStaysUntilItHasBeenUnusedForTwoCollections(t *testing.T) {
	p := &largePool{isAging: true} // The test stands in for the collector.
	old, used := new(byte), new(byte)

	p.put(old)
	p.put(used)
	p.stale = len(p.unused)

	if got := p.get(); got != used {
		t.Fatal("expected the buffer that was put last")
	}

	p.put(used)
	p.dropStale()

	if first, second := p.get(), p.get(); first == old || second != nil {
		t.Errorf("expected that only the buffer that was never used is dropped, got %p and %p", first, second)
	}
}

func TestCollectorEmptiesAnUnusedLargePool(t *testing.T) {
	p := new(largePool)
	p.put(new(byte))

	for range 1000 {
		runtime.GC()

		p.mu.Lock()
		left := len(p.unused)
		p.mu.Unlock()

		if left == 0 {
			return
		}
	}

	t.Error("expected that the buffer is dropped, but it has outlived 1,000 collections")
}
