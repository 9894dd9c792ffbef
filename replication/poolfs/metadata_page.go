package poolfs

import (
	"slices"
	"sync/atomic"
)

// unitsPerPage is how many consecutive units of a file one page maps.
const unitsPerPage = 1024

// page maps a part of a file to the device. It stores one number for each run of units that are consecutive both in the
// file and on the device.
type page struct {
	isMapped [unitsPerPage / 64]uint64 // the units that are not holes
	isStart  [unitsPerPage / 64]uint64 // the units that are the first of a run
	at       []uint32                  // for each run, in order: its first unit on the device
	// shared is set while a snapshot has still to read the page. Whoever wants to change the page then changes a copy.
	// The snapshot clears it without holding FS.mu.
	shared atomic.Bool
}

func (p *page) mapped() bitSet { return p.isMapped[:] }
func (p *page) starts() bitSet { return p.isStart[:] }

// units returns how many units of the device the page has.
func (p *page) units() uint32 { return uint32(p.mapped().countBefore(unitsPerPage)) }

// deviceUnit returns where unit i is on the device. It must not be a hole.
func (p *page) deviceUnit(i uint32) uint32 {
	start := p.starts().lastUpTo(i)
	return p.at[p.starts().countBefore(start)] + i - start
}

// insert maps the units from i on, which must be holes, to a span of the device. It joins them with the runs before and
// after them if it can.
func (p *page) insert(i uint32, s span) {
	k, end := p.starts().countBefore(i), i+s.count
	if i == 0 || !p.mapped().has(i-1) || p.at[k-1]+i-p.starts().lastUpTo(i-1) != s.first {
		p.startRun(k, i, s.first)
		k++
	}
	p.mapped().fill(i, end, true)
	if end < unitsPerPage && p.mapped().has(end) && p.at[k] == s.end() {
		p.starts().fill(end, end+1, false)
		p.at = slices.Delete(p.at, k, k+1)
	}
}

// startRun makes unit i the first of run number k, at a unit of the device.
func (p *page) startRun(k int, i, at uint32) {
	if n := len(p.at); n == cap(p.at) { // append would leave up to half of the memory unused
		p.at = append(make([]uint32, 0, min(n+n/4+4, unitsPerPage)), p.at...)
	}
	p.at = slices.Insert(p.at, k, at)
	p.starts().fill(i, i+1, true)
}

// cut makes holes of the units in [from, to), and returns a page that has their units of the device.
func (p *page) cut(from, to uint32) *page {
	removed := new(page)
	p.eachRun(func(i uint32, s span) {
		if first, end := max(i, from), min(i+s.count, to); first < end {
			removed.insert(first, span{s.first + first - i, end - first})
		}
	})
	if to < unitsPerPage && p.mapped().has(to) && !p.starts().has(to) {
		p.startRun(p.starts().countBefore(to), to, p.deviceUnit(to))
	}
	p.at = slices.Delete(p.at, p.starts().countBefore(from), p.starts().countBefore(to))
	if len(p.at) < cap(p.at)/2 {
		p.at = slices.Clone(p.at)
	}
	p.mapped().fill(from, to, false)
	p.starts().fill(from, to, false)
	return removed
}

// eachRun calls fn for each run, in ascending order, with its first unit in the page.
func (p *page) eachRun(fn func(i uint32, s span)) {
	i := p.starts().next(0, unitsPerPage, true)
	for _, at := range p.at {
		next := p.starts().next(i+1, unitsPerPage, true)
		fn(i, span{at, p.mapped().next(i+1, next, false) - i})
		i = next
	}
}
