package poolfs

import "math/bits"

// bitSet is an array of bits. Its methods take ranges as [from, to), and work on 64 bits at a time.
type bitSet []uint64

func (b bitSet) has(i uint32) bool { return b[i/64]&(1<<(i%64)) != 0 }

// maskOf returns the bits of word w that lie in a range. The range must overlap the word.
func maskOf(w, from, to uint32) uint64 {
	mask := ^uint64(0)
	if w == from/64 {
		mask <<= from % 64
	}
	if w == (to-1)/64 {
		mask &= ^uint64(0) >> (63 - (to-1)%64)
	}
	return mask
}

// fill sets or clears the bits of a range, and returns how many have changed.
func (b bitSet) fill(from, to uint32, isSet bool) (changed uint32) {
	for w := from / 64; from < to && w <= (to-1)/64; w++ {
		flip := maskOf(w, from, to) & b.equalTo(w, !isSet)
		b[w] ^= flip
		changed += uint32(bits.OnesCount64(flip))
	}
	return changed
}

// equalTo returns the bits of word w that are set, or those that are clear.
func (b bitSet) equalTo(w uint32, isSet bool) uint64 {
	if isSet {
		return b[w]
	}
	return ^b[w]
}

// next returns the first bit of a range that is set, or the first that is clear. It returns to if there is none.
func (b bitSet) next(from, to uint32, isSet bool) uint32 {
	for w := from / 64; from < to && w <= (to-1)/64; w++ {
		if x := maskOf(w, from, to) & b.equalTo(w, isSet); x != 0 {
			return w*64 + uint32(bits.TrailingZeros64(x))
		}
	}
	return to
}

// countBefore returns how many of the bits before bit i are set.
func (b bitSet) countBefore(i uint32) (n int) {
	for _, x := range b[:i/64] {
		n += bits.OnesCount64(x)
	}
	if i%64 != 0 {
		n += bits.OnesCount64(b[i/64] << (64 - i%64))
	}
	return n
}

// lastUpTo returns the last bit that is set, up to and including bit i. There must be one.
func (b bitSet) lastUpTo(i uint32) uint32 {
	w := i / 64
	x := b[w] & maskOf(w, 0, i+1)
	for x == 0 {
		w--
		x = b[w]
	}
	return w*64 + uint32(bits.Len64(x)) - 1
}

// span is a range of consecutive units of the device.
type span struct{ first, count uint32 }

func (s span) end() uint32 { return s.first + s.count }

// appendSpan appends s to a list, or lengthens the last span of the list if s continues it.
func appendSpan(list []span, s span) []span {
	if k := len(list) - 1; k >= 0 && list[k].end() == s.first {
		list[k].count += s.count
		return list
	}
	return append(list, s)
}

// bitmap is a set of the device's units.
type bitmap struct {
	bitSet
	count uint32
}

func newBitmap(n uint32) bitmap { return bitmap{bitSet: make(bitSet, (int64(n)+63)/64)} }

// extend enlarges the bitmap, so that it can hold the unit numbers 0 to n-1.
func (b *bitmap) extend(n uint32) {
	words := newBitmap(n).bitSet
	copy(words, b.bitSet)
	b.bitSet = words
}

func (b *bitmap) add(s span)    { b.count += b.fill(s.first, s.end(), true) }
func (b *bitmap) remove(s span) { b.count -= b.fill(s.first, s.end(), false) }
