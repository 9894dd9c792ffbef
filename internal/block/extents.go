package block

import (
	"cmp"
	"slices"
	"sort"
)

// End returns the offset after the last byte.
func (x Extent) End() int64 { return x.Off + x.Len }

// TotalLen returns the sum of the lengths.
func TotalLen(list []Extent) (n int64) {
	for _, x := range list {
		n += x.Len
	}

	return n
}

// Union sorts a list, and joins the extents that overlap or touch. It reuses the memory of the list.
func Union(list []Extent) []Extent {
	slices.SortFunc(list, func(a, b Extent) int { return cmp.Compare(a.Off, b.Off) })

	joined := list[:0]
	for _, x := range list {
		last := len(joined) - 1
		if last >= 0 && x.Off <= joined[last].End() {
			joined[last].Len = max(joined[last].End(), x.End()) - joined[last].Off
		} else {
			joined = append(joined, x)
		}
	}

	return joined
}

// Subtract returns the parts of a list that the other list does not cover. Both are sorted, and have no overlaps.
func Subtract(list, other []Extent) (rest []Extent) {
	for _, x := range list {
		off := x.Off
		for len(other) > 0 && other[0].Off < x.End() {
			if off < other[0].Off {
				rest = append(rest, Extent{off, other[0].Off - off})
			}

			off = max(off, other[0].End())
			if other[0].End() > x.End() {
				break // It may overlap the next extent, too.
			}
			other = other[1:]
		}

		if off < x.End() {
			rest = append(rest, Extent{off, x.End() - off})
		}
	}

	return rest
}

// Intersect returns the parts of a list that the other list covers. Both are sorted, and have no overlaps.
func Intersect(list, other []Extent) []Extent { return Subtract(list, Subtract(list, other)) }

// Overlaps tells whether x shares a byte with a list that is sorted, and has no overlaps. It takes logarithmic time.
func Overlaps(list []Extent, x Extent) bool {
	i := sort.Search(len(list), func(i int) bool { return list[i].End() > x.Off })

	return x.Len > 0 && i < len(list) && list[i].Off < x.End()
}

// FirstBytes returns the first n bytes of a list.
func FirstBytes(list []Extent, n int64) (first []Extent) {
	for _, x := range list {
		if n <= 0 {
			break
		}

		first = append(first, Extent{x.Off, min(x.Len, n)})
		n -= x.Len
	}

	return first
}

// Coarsen shortens a sorted list without overlaps to at most limit extents, by closing its narrowest gaps. The limit is
// at least 1. A list that is short enough is returned as it is.
func Coarsen(list []Extent, limit int) []Extent {
	if len(list) <= limit {
		return list
	}

	gapBefore := func(i int) int64 { return list[i].Off - list[i-1].End() }

	starts := make([]int, 0, len(list))
	for i := 1; i < len(list); i++ {
		starts = append(starts, i)
	}

	slices.SortStableFunc(starts, func(a, b int) int { return cmp.Compare(gapBefore(b), gapBefore(a)) })
	starts = append(starts[:limit-1], len(list))
	slices.Sort(starts)

	coarse, from := make([]Extent, 0, limit), 0
	for _, next := range starts {
		coarse = append(coarse, Extent{list[from].Off, list[next-1].End() - list[from].Off})
		from = next
	}

	return coarse
}
