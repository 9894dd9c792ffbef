package filetree

import (
	"cmp"
	"slices"

	"github.com/pmsapp/pmsapp/internal/block"
)

// FileRanges names some bytes of a file.
type FileRanges struct {
	Path   string         // one of the file's names, from the root of the share
	Ranges []block.Extent // by their offsets in the file, in ascending order
}

// FilesIn returns the files that have data in some ranges of the volume, sorted by path. The ranges are sorted, and
// have no overlaps. It returns at most limit files, and how many more there are. It scans all extents and all
// directory entries.
func (t *Tree) FilesIn(ranges []block.Extent, limit int) (files []FileRanges, more int) {
	inFile := map[uint64][]block.Extent{}
	for k, x := range mapAll(&t.extents) {
		stored := block.Extent{Off: x.vol, Len: x.len}
		if !block.Overlaps(ranges, stored) {
			continue
		}

		n, _ := t.Inode(k.ino)
		stored.Len = min(stored.Len, n.Size-k.off) // The last extent may reach beyond the end of the file.
		for _, part := range block.Intersect([]block.Extent{stored}, ranges) {
			inFile[k.ino] = append(inFile[k.ino], block.Extent{Off: k.off + part.Off - x.vol, Len: part.Len})
		}
	}

	dirs := map[uint64]string{Root: ""}
	for k, d := range mapAll(&t.entries) {
		if len(inFile) == 0 {
			break
		}

		parts, isAffected := inFile[d.ino]
		delete(inFile, d.ino)

		if isAffected && len(files) < limit {
			files = append(files, FileRanges{Path: t.path(dirs, k.dir) + "/" + d.name, Ranges: block.Union(parts)})
		} else if isAffected {
			more++
		}
	}

	slices.SortFunc(files, func(a, b FileRanges) int { return cmp.Compare(a.Path, b.Path) })

	return files, more
}
