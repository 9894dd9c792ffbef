package poolspace

import (
	"slices"
	"time"
)

// This file has the rule by which a pool that shares its space sizes itself (docs/adr/layers.md).

const (
	// peakHours is how many full hours of running time a high value holds the size up.
	peakHours = 48
	// fallTime is the time in which the size would fall to nothing at its present rate: a twentieth a day.
	fallTime = 20 * 24 * time.Hour
	// minDeletion is the smallest deletion that shows whether deletions free space below.
	minDeletion = 1 << 20
	// floodAllowance is the least free space of a pool that gets its first size during a flood of other files.
	floodAllowance = 128 << 20
)

// Sample is the state of a file system or a thin pool at one moment.
type Sample struct {
	Own  int64 // what the pools that share it have
	Free int64 // what is free in it, with the reserve
	Size int64 // that of a btrfs, as df counts it; otherwise 0

	MaybeFreed int64 // by how much an estimate has lowered Own since it was measured
}

func (s Sample) whole() int64 { return s.Own + s.Free }

// firstWhole returns the sum with which a history begins. The sample may fall into a flood of other files, so the pool
// is full at once only if it has stopped at its reserve.
func (s Sample) firstWhole(reserve int64) int64 {
	switch {
	case s.Free <= reserve/2: // Only others go so far into the reserve.
		return s.Own + reserve + max(s.Own/8, floodAllowance)
	case s.Free <= reserve+boundMargin(reserve):
		return s.whole()
	default:
		return max(s.whole(), s.Own+reserve+ampleFree(s.Own))
	}
}

// ampleFree returns a free space with which a pool that has own bytes is a little outside its host reserve.
func ampleFree(own int64) int64 { return own / 16 }

// SizeHistory is what a pool remembers of its samples. The zero value has seen none. Pools store it as it is, so a
// change of its fields is a new format.
type SizeHistory struct {
	// Whole is the sum of Own and Free that counts. It rises at once, and falls slowly.
	Whole   int64
	Running time.Duration        // the time that the samples cover
	Peaks   [peakHours + 1]int64 // the highest sum in each hour of Running, as a ring
	// FallsFrom is 0, unless a deletion has freed nothing below. Whole then stays until a sample has this sum.
	FallsFrom int64
	Last      Sample
}

// Observe adds a sample. The parameter elapsed is the running time since the last one, and at most an hour.
func (h *SizeHistory) Observe(s Sample, reserve int64, elapsed time.Duration) {
	whole := s.whole()
	if h.Whole == 0 {
		whole = s.firstWhole(reserve)
	}

	lost := h.Shrinkage(s, reserve)
	h.Whole -= lost
	for i := range h.Peaks {
		h.Peaks[i] -= lost
	}

	h.notePeak(whole, elapsed)
	h.noteDeletion(s)

	if h.FallsFrom == 0 {
		step := float64(max(h.Whole-reserve, 0)) * float64(elapsed) / float64(fallTime)
		h.Whole = max(h.Whole-int64(step), min(slices.Max(h.Peaks[:]), h.Whole))
	}

	h.Whole = max(h.Whole, whole)
}

// Shrinkage returns what the file system has taken for itself since the last sample, as btrfs does in large steps for
// its metadata. That lowers the size at once, unless a flood of other files may have caused it.
func (h *SizeHistory) Shrinkage(s Sample, reserve int64) int64 {
	lost := max(h.Last.Size-s.Size, 0)
	takenByOthers := h.Whole - lost - h.Last.Own - s.Free
	if takenByOthers > max(HostReserve(h.Whole-reserve), lost) {
		return 0
	}

	return lost
}

func (h *SizeHistory) notePeak(whole int64, elapsed time.Duration) {
	was := h.Running / time.Hour
	h.Running += elapsed

	hour := h.Running / time.Hour
	peak := &h.Peaks[hour%(peakHours+1)]
	if hour != was {
		*peak = 0
	}

	*peak = max(*peak, whole)
}

// noteDeletion expects half of a deletion to come back below. That may take some seconds. Only a measured
// deletion counts, because an estimate takes the files that others delete for the pool's.
func (h *SizeHistory) noteDeletion(s Sample) {
	if deleted := h.Last.Own + h.Last.MaybeFreed - s.Own - s.MaybeFreed; deleted >= minDeletion {
		h.FallsFrom = h.Last.whole() - deleted/2
	}
	if s.whole() >= h.FallsFrom {
		h.FallsFrom = 0
	}

	h.Last = s
}

// SizeOf returns the size of a pool that has own bytes, and is one of so many pools in the last sample. It is positive.
// The pool is almost full only if it would be so with all of the rest, so that a new pool costs it no snapshot.
func (h *SizeHistory) SizeOf(own, reserve, pools int64) int64 {
	rest := h.Whole - reserve - h.Last.Own
	share := max(rest/pools, min(rest, ampleFree(own)))

	return max(own+share, 1)
}

// Within reduces the size and the free space of a pool that has own bytes to what a bound on its size leaves. The bound
// 0 leaves all.
func Within(bound, own, size, free int64) (boundSize, boundFree int64) {
	if bound == 0 {
		return size, free
	}

	return min(size, bound), min(free, max(bound-own, 0))
}
