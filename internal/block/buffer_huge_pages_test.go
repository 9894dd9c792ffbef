package block

import (
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
)

// TestArenaBuffers takes and returns buffers of all sizes at random, often until the arena is full. No two buffers
// overlap, none loses its bytes when idle pages are released, and in the end all places are free.
func TestArenaBuffers(t *testing.T) {
	a, rnd := newHugePageArena(), rand.New(rand.NewPCG(1, 2))
	var held [][]byte
	refused := 0
	for step := range 5000 {
		if step%7 == 0 {
			a.releaseIdle()
		}
		if len(held) > 0 && rnd.IntN(10) < 4+step/1000%2*2 {
			i := rnd.IntN(len(held))
			if b := held[i]; b[0] != 1 || b[len(b)-1] != 1 || !a.put(b) {
				t.Fatal("a buffer has changed, or is not recognised")
			}
			held = slices.Delete(held, i, i+1)
			continue
		}
		n := arenaUnit/2 + 1 + rnd.IntN(maxArenaBytes>>rnd.IntN(4)-arenaUnit/2)
		b := a.get(n)
		if b == nil {
			refused++
			continue
		}
		overlaps := func(x []byte) bool {
			return addressOf(x) < addressOf(b)+uintptr(cap(b)) && addressOf(b) < addressOf(x)+uintptr(cap(x))
		}
		if len(b) != n || addressOf(b)%uintptr(cap(b)) != 0 || slices.ContainsFunc(held, overlaps) {
			t.Fatalf("the buffer for %d bytes has %d, is not aligned, or overlaps another", n, len(b))
		}
		b[0], b[n-1] = 1, 1
		held = append(held, b)
	}
	for _, b := range held {
		a.put(b)
	}
	a.releaseIdle()
	a.releaseIdle()
	if refused == 0 || a.pages != [arenaPages]arenaPage{} || a.mem[0] != 0 {
		t.Errorf("%d buffers were refused; the pages in the end: %v", refused, a.pages)
	}
}

// TestGetForTransfer: only long buffers come from the arena, ordinary ones follow when it is full, and Put takes both.
// The garbage collector then makes the arena return its memory.
func TestGetForTransfer(t *testing.T) {
	a := transferArena()
	isInArena := func(b []byte) bool { return addressOf(b)-addressOf(a.mem) < uintptr(len(a.mem)) }
	if isInArena(GetForTransfer(64<<10)) || isInArena(GetForTransfer(maxArenaBytes+1)) || GetForTransfer(0) != nil {
		t.Error("a buffer of another size is in the arena")
	}
	const fit = arenaPages * hugePage / maxArenaBytes
	for range 2 {
		var all [fit + 1][]byte
		for i := range all {
			if all[i] = GetForTransfer(maxArenaBytes); isInArena(all[i]) != (i < fit) || len(all[i]) != maxArenaBytes {
				t.Fatalf("buffer %d is in the wrong place", i)
			}
		}
		for _, b := range all {
			Put(b)
		}
	}
	for isResident := true; isResident; {
		runtime.GC()
		a.mu.Lock()
		isResident = a.pages != [arenaPages]arenaPage{}
		a.mu.Unlock()
	}
}
