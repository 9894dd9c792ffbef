package filetree

import "slices"

// WithClockReset returns a copy of the tree whose clock is set back to now, in ns since 1970. The times that its clock
// has given to files after that moment move back to it, 1 ns apart, so they keep their order. An mtime or atime beyond
// the tree's clock stays, because a client has chosen it. See "Times" in DESIGN.md.
func (t *Tree) WithClockReset(now int64) *Tree {
	if t.Clock() <= now {
		return t
	}

	isAhead := func(ns int64) bool { return ns > now && ns <= t.Clock() }

	var ahead []int64
	for _, inode := range mapAll(&t.inodes) {
		for _, ns := range []int64{inode.Atime, inode.Mtime, inode.Ctime} {
			if isAhead(ns) {
				ahead = append(ahead, ns)
			}
		}
	}
	slices.Sort(ahead)
	ahead = slices.Compact(ahead)

	next := *t
	next.by = new(edit)
	next.clock = now + int64(len(ahead))
	next.ceil = next.clock

	for ino, old := range mapAll(&t.inodes) {
		inode := old
		for _, ns := range []*int64{&inode.Atime, &inode.Mtime, &inode.Ctime} {
			if isAhead(*ns) {
				rank, _ := slices.BinarySearch(ahead, *ns)
				*ns = now + int64(rank) + 1
			}
		}

		if inode != old {
			next.putInode(uint64(ino), inode)
		}
	}
	next.by = nil

	return &next
}
