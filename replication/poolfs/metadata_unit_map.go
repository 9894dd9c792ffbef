package poolfs

import "slices"

// unitMap says where the units of a file are on the device. It takes memory for the runs of units that the file has,
// and next to none for its holes (DESIGN.md, "Memory").
type unitMap struct {
	pages []*page // unit u of the file is in pages[u/unitsPerPage]; nil if all units of the page are holes
	units uint32  // how many units of the device the file has
	runs  int     // how many runs the pages have together
}

// pageOf returns the page that has a unit of the file, or nil, and the number of the unit in that page.
func (m *unitMap) pageOf(unit int64) (*page, uint32) {
	if k := unit / unitsPerPage; k < int64(len(m.pages)) {
		return m.pages[k], uint32(unit % unitsPerPage)
	}
	return nil, 0
}

// has reports whether a unit of the file is not a hole.
func (m *unitMap) has(unit int64) bool {
	p, i := m.pageOf(unit)
	return p != nil && p.mapped().has(i)
}

// deviceUnit maps a unit of the file to its unit on the device. It returns false for a hole.
func (m *unitMap) deviceUnit(unit int64) (at uint32, ok bool) {
	p, i := m.pageOf(unit)
	if p == nil || !p.mapped().has(i) {
		return 0, false
	}
	return p.deviceUnit(i), true
}

// pageAt returns the number of the page that has the unit from, and the part of the range [from, to) that lies in it.
func pageAt(from, to int64) (k int64, first, end uint32) {
	k = from / unitsPerPage
	return k, uint32(from % unitsPerPage), uint32(min(to-k*unitsPerPage, unitsPerPage))
}

// next returns the first unit in [from, to) that has data, or the first that is a hole. It returns to if there is none.
func (m *unitMap) next(from, to int64, hasData bool) int64 {
	for from < min(to, int64(len(m.pages))*unitsPerPage) {
		k, first, end := pageAt(from, to)
		if p := m.pages[k]; p != nil {
			if i := p.mapped().next(first, end, hasData); i < end {
				return k*unitsPerPage + int64(i)
			}
		} else if !hasData {
			return from
		}
		from += int64(end - first)
	}
	if hasData {
		return to
	}
	return from
}

// insert maps the units of the file from unit on, which must be holes, to a span of the device.
func (m *unitMap) insert(unit int64, s span) {
	m.units += s.count
	for to := unit + int64(s.count); unit < to; {
		k, first, end := pageAt(unit, to)
		p := m.changeable(k)
		m.runs -= len(p.at)
		p.insert(first, span{s.first, end - first})
		m.runs += len(p.at)
		unit, s.first = unit+int64(end-first), s.first+end-first
	}
}

// changeable returns page k, which it makes if there is none, and copies if a snapshot still needs it as it is.
func (m *unitMap) changeable(k int64) *page {
	if more := int(k) + 1 - len(m.pages); more > 0 {
		m.pages = append(m.pages, make([]*page, more)...)
	}
	if p := m.pages[k]; p == nil {
		m.pages[k] = new(page)
	} else if p.shared.Load() {
		m.pages[k] = &page{isMapped: p.isMapped, isStart: p.isStart, at: slices.Clone(p.at)}
	}
	return m.pages[k]
}

// cut makes holes of the units in [from, to), and appends pages with their units of the device to freed. A page that
// lies wholly in the range is handed over as it is, so the work does not grow with the number of units.
func (m *unitMap) cut(from, to int64, freed []*page) []*page {
	for from = m.next(from, to, true); from < to; from = m.next(from, to, true) {
		k, first, end := pageAt(from, to)
		p := m.pages[k]
		m.runs -= len(p.at)
		if p.mapped().next(0, first, true) == first && p.mapped().next(end, unitsPerPage, true) == unitsPerPage {
			m.pages[k] = nil
		} else {
			p = m.changeable(k).cut(first, end)
			m.runs += len(m.pages[k].at)
		}
		m.units -= p.units()
		freed = append(freed, p)
	}
	return freed
}

// eachRun calls fn for each run of the file, in ascending order, with its first unit in the file.
func (m *unitMap) eachRun(fn func(unit int64, s span)) {
	for k, p := range m.pages {
		if p != nil {
			p.eachRun(func(i uint32, s span) { fn(int64(k)*unitsPerPage+int64(i), s) })
		}
	}
}
