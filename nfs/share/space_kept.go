package share

import (
	"math"
	"sort"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/filetree"
)

// After a force, the space that belongs to no file may have the blocks that uncertain files lack. This file keeps the
// zeroer away from that data until an admin has decided about all such files (DESIGN.md, "Until the admin decides").

// keptWindow is for how many bytes of the volume one request asks where they have data.
const keptWindow = 1 << 30

// keptSpace is the data without a file that a share with uncertain files had when it opened.
type keptSpace struct {
	extents  []block.Extent // sorted
	searched int64          // up to which offset of the volume extents is complete
	isKnown  bool           // the search has ended, or is needless
}

// updateKept finds the kept space before anything is zeroed, and releases it with the last uncertain file. A file
// becomes uncertain only while its share is closed.
func (z *zeroer) updateKept(t *filetree.Tree) error {
	k := &z.kept
	if t.UncertainCount() == 0 {
		*k = keptSpace{isKnown: true}
	}

	for !k.isKnown && k.searched < t.Size() {
		window := &block.Request{Op: block.Map, Off: k.searched, Len: min(keptWindow, t.Size()-k.searched)}
		if err := z.s.submitAndWait([]*block.Request{window}); err != nil {
			return err
		}

		unowned := unownedBetween(t, window.Off, window.Off+window.Len)
		k.extents = append(k.extents, block.Intersect(unowned, block.Union(window.Extents))...)
		k.searched += window.Len
		z.s.zeroProgress.Add(1) // A write that lacks space goes on waiting.
	}
	k.isKnown = true

	return nil
}

// unownedBetween returns the space from one offset to another that is freed, or that deleted files have yet to free.
func unownedBetween(t *filetree.Tree, from, end int64) []block.Extent {
	all := extentsOf(freedBetween(t, from, end))
	for _, ino := range t.Orphans(math.MaxInt) {
		all = append(all, extentsOf(t.Extents(ino, 0, filetree.MaxFile, math.MaxInt))...)
	}

	return block.Intersect(block.Union(all), []block.Extent{{Off: from, Len: end - from}})
}

func extentsOf(spans []filetree.Span) (all []block.Extent) {
	for _, x := range spans {
		all = append(all, block.Extent{Off: x.Vol, Len: x.Len})
	}

	return all
}

// removeFrom returns the whole blocks of sorted spans that are not kept.
func (k *keptSpace) removeFrom(spans []filetree.Span) (rest []filetree.Span) {
	if len(k.extents) == 0 || len(spans) == 0 {
		return spans
	}

	first := sort.Search(len(k.extents), func(i int) bool { return k.extents[i].End() > spans[0].Vol })
	for _, x := range block.Subtract(extentsOf(spans), k.extents[first:]) {
		rest = appendWholeBlocks(rest, x)
	}

	return rest
}

// zeroableFrom returns up to n freed spans from an offset on, without the kept space.
func (z *zeroer) zeroableFrom(t *filetree.Tree, from int64, n int) []filetree.Span {
	for {
		freed := freedFrom(t, from, n)
		spans := z.kept.removeFrom(freed)
		if len(spans) > 0 || len(freed) == 0 {
			return spans[:min(len(spans), n)]
		}

		last := freed[len(freed)-1]
		from = last.Vol + last.Len
	}
}
