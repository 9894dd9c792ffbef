package block

import (
	"math/bits"
	"sync"
	"unsafe"
)

// Align is the alignment of every buffer from Get in memory, in bytes. It is enough for direct I/O on all disks in
// use.
const Align = 4096

const (
	minClass = 12 // 4 KiB
	maxClass = 23 // 8 MiB
)

var classes [firstLargeClass]sync.Pool // of *byte: the first byte of an aligned buffer of 1<<class bytes

// Get returns a buffer of n bytes, aligned to Align, with arbitrary contents. Buffers of up to 8 MiB are pooled.
func Get(n int) []byte {
	if n == 0 {
		return nil
	}
	c := max(bits.Len(uint(n-1)), minClass)
	if c > maxClass {
		return alloc(n)
	}

	var p *byte
	if c >= firstLargeClass {
		p = largeClasses[c].get()
	} else {
		p, _ = classes[c].Get().(*byte)
	}

	if p == nil {
		return alloc(1 << c)[:n]
	}

	return unsafe.Slice(p, 1<<c)[:n]
}

// Put recycles a buffer that Get or GetForTransfer has returned. No part of it may be used afterwards. A buffer whose
// capacity or alignment fits no size class is ignored.
func Put(b []byte) {
	n := cap(b)
	if n == 0 || n&(n-1) != 0 || !Aligned(b) || transferArena().put(b) {
		return
	}

	switch c := bits.Len(uint(n)) - 1; {
	case c < minClass || c > maxClass:
	case c >= firstLargeClass:
		largeClasses[c].put(unsafe.SliceData(b))
	default:
		classes[c].Put(unsafe.SliceData(b))
	}
}

// Aligned tells whether b begins at a multiple of Align.
func Aligned(b []byte) bool {
	return len(b) == 0 || addressOf(b)%Align == 0
}

func alloc(n int) []byte {
	raw := make([]byte, n+Align)
	skip := (Align - int(uintptr(unsafe.Pointer(&raw[0]))%Align)) % Align
	return raw[skip : skip+n : skip+n]
}
