package rotsim

import (
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file has sequential writes, for which replicas save old bytes and write zeros ahead.

const statWindows = "writes of a stream that was long enough for a window"

// minStream is how many adjacent bytes a host has written before anything is prepared for it.
const minStream = 128 << 10

// writeStreams has a host write a stream into each half of the volume, in turn. Snapshots and crashes come in between.
func (s *site) writeStreams() {
	const half = volumeSize / 2

	if s.rand.Chance(0.4) { // The second stream writes new data.
		s.write(half, make([]byte, half))
	}
	if s.rand.Chance(0.6) {
		s.makeOrDeleteSnapshot()
	}

	size := pick(s, []int64{2 * blockSize, chunkSize, chunkSize + sectorSize})
	end := minStream + int64(s.rand.Intn(4))*chunkSize

	for off := int64(0); off < end; off += size {
		if off+size >= minStream {
			s.stats[statWindows]++
			s.disturbStreams()
		}

		if !s.write(off, s.oracle.newData(off, size)) || !s.write(half+off, s.oracle.newData(half+off, size)) {
			return
		}
	}
}

func (s *site) disturbStreams() {
	switch s.rand.Weighted([]int{10, 3, 1, 2}) {
	case 1:
		s.planCrash()
	case 2:
		s.makeOrDeleteSnapshot()
	case 3:
		s.writeSomewhere()
	}
}

// notePoint is called when a replica has begun a snapshot point, which ends its streams.
func (h *history) notePoint(n ids.Node) {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.pointAt[n] = time.Now()
}

// noteWindow is called after noteWriteTo. It notes what a replica may save ahead of the adjacent blocks around an
// offset that it has got since its last point.
func (h *history) noteWindow(n ids.Node, off int64) {
	h.mu.Lock()
	defer h.mu.Unlock()

	isWritten := func(b int) bool { return 0 <= b && b < blocks && !h.writtenAt[n][b].Before(h.pointAt[n]) }

	first, end := int(off/blockSize), int(off/blockSize)
	for isWritten(first - 1) {
		first--
	}
	for isWritten(end) {
		end++
	}

	if (end-first)*blockSize < minStream {
		return
	}

	// A stream may end before the run does, but then it is shorter.
	ahead := h.aheadAt[n]
	for b := end; b < min(end+(end-first)/4, blocks); b++ {
		ahead[b] = time.Now()
	}
	h.aheadAt[n] = ahead
}
