package block

import (
	"math/bits"
	"runtime"
	"sync"
	"unsafe"
)

const (
	hugePage      = 2 << 20
	arenaPages    = 16        // so the arena has 32 MiB
	arenaUnit     = 128 << 10 // the smallest buffer in the arena
	maxArenaBytes = 1 << 20   // the longest buffer in the arena
)

// GetForTransfer is like Get, for data that moves between a socket and a disk. A buffer of more than 64 KiB lies in a
// transparent huge page if possible, which makes direct I/O much cheaper: the kernel pins one page, and the disk gets
// one segment instead of one for each 4 KiB.
//
// The garbage collector does not see such a buffer, so the caller has to pass it to Put. If it does not, the process
// loses that part of its few huge pages, and uses ordinary buffers instead.
func GetForTransfer(n int) []byte {
	if n > arenaUnit/2 && n <= maxArenaBytes {
		if b := transferArena().get(n); b != nil {
			return b
		}
	}
	return Get(n)
}

var transferArena = sync.OnceValue(func() *hugePageArena {
	a := newHugePageArena()
	afterEachCollection(a.releaseIdle)
	return a
})

// hugePageArena hands out buffers from a few huge pages outside Go's heap. It always takes the first free place, so
// only as many pages are resident as the load needs.
type hugePageArena struct {
	mem []byte // begins at a multiple of hugePage, and is never unmapped; nil if the kernel has refused it

	mu    sync.Mutex // guards pages
	pages [arenaPages]arenaPage
}

type arenaPage struct {
	inUse      uint16 // a bit for each unit that is part of a buffer
	isResident bool   // the page was used since its memory was last returned to the kernel
	isRecent   bool   // the page was used since the last call of releaseIdle
}

func newHugePageArena() *hugePageArena {
	return &hugePageArena{mem: mapHugePages(arenaPages * hugePage)}
}

// get returns a buffer of n bytes whose capacity is a power of two, or nil if the arena has no place for it.
func (a *hugePageArena) get(n int) []byte {
	if a.mem == nil {
		return nil
	}
	size := 1 << bits.Len(uint(n-1))
	a.mu.Lock()
	defer a.mu.Unlock()
	for i := range a.pages {
		p := &a.pages[i]
		for off := 0; off < hugePage; off += size {
			if units := unitMask(off, size); p.inUse&units == 0 {
				*p = arenaPage{inUse: p.inUse | units, isResident: true, isRecent: true}
				return a.mem[i*hugePage+off:][:n:size]
			}
		}
	}
	return nil
}

// put frees b if it lies in the arena, and tells whether it does.
func (a *hugePageArena) put(b []byte) bool {
	off := addressOf(b) - addressOf(a.mem) // It wraps around if b is below the arena.
	if off >= uintptr(len(a.mem)) {
		return false
	}
	if off%arenaUnit == 0 {
		a.mu.Lock()
		a.pages[off/hugePage].inUse &^= unitMask(int(off%hugePage), cap(b))
		a.mu.Unlock()
	}
	return true
}

// releaseIdle returns those pages to the kernel that were not used since its last call.
func (a *hugePageArena) releaseIdle() {
	for i := range arenaPages {
		a.mu.Lock()
		p := &a.pages[i]
		if p.isResident && !p.isRecent && p.inUse == 0 {
			p.isResident = releasePages(a.mem[i*hugePage:][:hugePage]) != nil
		}
		p.isRecent = false
		a.mu.Unlock()
	}
}

// unitMask returns the bits of arenaPage.inUse for n bytes at an offset within the page.
func unitMask(off, n int) uint16 { return (1<<(n/arenaUnit) - 1) << (off / arenaUnit) }

// afterEachCollection calls f after each run of the garbage collector, which comes at least every two minutes. So the
// arena shrinks when the pools of Get do, and an idle process needs no timer for it.
func afterEachCollection(f func()) {
	runtime.AddCleanup(new(*byte), func(f func()) {
		f()
		afterEachCollection(f)
	}, f)
}

func addressOf(b []byte) uintptr { return uintptr(unsafe.Pointer(unsafe.SliceData(b))) }
