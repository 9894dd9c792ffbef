package filetree

import (
	"cmp"
	"slices"
)

// Usage is the disk usage of an entry in the root directory, including its whole subtree: the size of all extents in
// bytes, and the number of inodes. A file with several names is counted only where it is found first.
type Usage struct {
	Name  string
	Used  int64
	Files int64
}

// hardLink says that the directory dir has an entry for the file ino.
type hardLink struct{ ino, dir uint64 }

func (l hardLink) compare(ino uint64) int { return cmp.Compare(l.ino, ino) }

// Usages returns the usage of all entries of the root. It reads all entries and inodes once, in their order, and takes
// 16 bytes of memory for each entry. Walking down the directories would bring all leaves into memory.
func (t *Tree) Usages() (all []Usage) {
	links := make([]hardLink, 0, t.entries.n)
	index := map[uint64]int{} // in all, for the entries of the root and the directories that indexOf has passed
	for k, d := range mapAll(&t.entries) {
		links = append(links, hardLink{d.ino, k.dir})
		if k.dir == Root {
			if _, has := index[d.ino]; !has {
				index[d.ino] = len(all)
			}
			all = append(all, Usage{Name: d.name})
		}
	}
	slices.SortFunc(links, func(a, b hardLink) int { return a.compare(b.ino) })
	// indexOf returns the index of the root's entry that a link is, or lies under.
	indexOf := func(l hardLink) int {
		if l.dir == Root {
			return index[l.ino]
		}
		var way []uint64
		i, known := index[l.dir]
		for ; !known; i, known = index[l.dir] {
			way = append(way, l.dir)
			at, _ := slices.BinarySearchFunc(links, l.dir, hardLink.compare) // a directory has exactly one
			l = links[at]
		}
		for _, dir := range way {
			index[dir] = i
		}
		return i
	}
	rest := links
	for ino, n := range mapAll(&t.inodes) {
		first := len(all)
		for ; len(rest) > 0 && rest[0].ino == uint64(ino); rest = rest[1:] {
			first = min(first, indexOf(rest[0]))
		}
		if first < len(all) { // the root and orphans have no link
			all[first].Used += n.Used
			all[first].Files++
		}
	}
	return all
}
