package filetree

import "iter"

// A file is uncertain if the volume may have another file's bytes in its extents, or if its extents and its bytes may
// be of different times. See "A tree and a replica of different times" in nfs/share/DESIGN.md.

// evictAfter is how many extents Prove compares before it evicts the leaves of the saved tree.
const evictAfter = 1 << 16

// Proof says which files of a tree a replica has as they once were. The zero value proves none.
type Proof struct {
	Clock int64 `json:"Clock"` // Latest of that tree
	// Files has a bit for each inode with a name, in the order of their numbers. It is set if the file is proved.
	Files []byte `json:"Files"`
}

// Fits tells whether the proof holds for a tree. Each operation that adds an extent, or adds or removes a file,
// advances the tree's clock.
func (p Proof) Fits(t *Tree) bool { return len(p.Files) == 0 || p.Clock == t.clock }

// namedInodes yields the numbers of the inodes that are no orphans, with their positions in Proof.Files.
func (t *Tree) namedInodes() iter.Seq2[int, uint64] {
	return func(yield func(int, uint64) bool) {
		position := 0
		for ino, n := range mapAll(&t.inodes) {
			if n.Nlink == 0 {
				continue
			}
			if !yield(position, uint64(ino)) {
				return
			}
			position++
		}
	}
}

// Evidence is what a pool knows of its replica of a share.
type Evidence struct {
	// Saved is a tree that describes the replica, except in the ranges for which MayHaveChanged is true.
	Saved          *Tree
	MayHaveChanged func(off, n int64) bool
	// MayBeAhead says that the replica may have writes that are newer than the tree that is to be proved.
	MayBeAhead bool
}

// Prove compares the tree with what a pool knows. Either tree may be the older one, and they may be the same. The
// caller has to check e.Saved.Err afterwards.
func (t *Tree) Prove(e Evidence) Proof {
	unproved := map[uint64]bool{}
	compared := 0

	for k, x := range mapAll(&t.extents) {
		if unproved[k.ino] {
			continue
		}

		// Later writes to such a file may have changed its blocks, and added others that neither tree knows.
		wasBeingWritten := e.MayBeAhead && e.Saved.Marked(k.ino)
		isSame := t.hasSameFile(e.Saved, k.ino) && e.Saved.hasSpan(k.ino, Span{k.off, x.vol, x.len})
		if !isSame || wasBeingWritten || e.MayHaveChanged(x.vol, x.len) {
			unproved[k.ino] = true
		}

		compared++
		if compared%evictAfter == 0 {
			e.Saved.Evict(nil)
		}
	}

	p := Proof{Clock: t.clock, Files: make([]byte, (t.inodes.n+7)/8)}
	for i, ino := range t.namedInodes() {
		if !unproved[ino] {
			p.Files[i/8] |= 1 << (i % 8)
		}
	}

	return p
}

// hasSameFile tells whether the saved tree has a file with the same size and as many blocks, is certain of it, and lets
// the same users read it.
func (t *Tree) hasSameFile(saved *Tree, ino uint64) bool {
	a, _ := t.Inode(ino)
	b, exists := saved.Inode(ino)

	isSameInode := exists && a.Gen == b.Gen && !saved.IsUncertain(ino)
	hasSameReaders := a.UID == b.UID && a.GID == b.GID && a.Mode == b.Mode

	return isSameInode && hasSameReaders && a.Size == b.Size && a.Used == b.Used
}

// MayBeNewerThan tells whether the tree may have changes that another version of it lacks. The clock alone cannot tell,
// because an admin may have reset it, nor can the number of replies, which a rollback takes back.
func (t *Tree) MayBeNewerThan(other *Tree) bool { return t.clock > other.clock || t.seq > other.seq }

// hasSpan tells whether a file has these blocks of the volume at this offset. One extent must have them all, because
// adjacent extents are always merged.
func (t *Tree) hasSpan(ino uint64, p Span) bool { return t.areMapped(ino, []Span{p}) }

// WithUncertainFiles returns a copy of the tree in which all files with extents that the proof lacks are uncertain,
// too. The proof must fit the tree.
func (t *Tree) WithUncertainFiles(p Proof) *Tree {
	n := *t
	n.by = new(edit)

	for i, ino := range t.namedInodes() {
		isProved := i/8 < len(p.Files) && p.Files[i/8]&(1<<(i%8)) != 0
		if isProved || t.MappedEnd(ino) == 0 || t.IsUncertain(ino) {
			continue
		}

		mapSet(&n.uncertain, n.by, number(ino), struct{}{})
		n.meta += 8
	}

	n.by = nil

	return &n
}

// IsUncertain tells whether a file may have content that it never had. Nobody may read or write such a file.
func (t *Tree) IsUncertain(ino uint64) bool {
	_, is := mapGet(&t.uncertain, number(ino))
	return is
}

// UncertainCount returns the number of uncertain files.
func (t *Tree) UncertainCount() int { return t.uncertain.n }

// UncertainFiles returns the inode numbers of the uncertain files.
func (t *Tree) UncertainFiles() (all []uint64) {
	for ino := range mapAll(&t.uncertain) {
		all = append(all, uint64(ino))
	}

	return all
}

func (t *Tree) endUncertainty(ino uint64) {
	if mapDelete(&t.uncertain, t.by, number(ino)) {
		t.meta -= 8
	}
}

// accept advances the file's ctime, so that a schedule does not skip the next snapshot as unchanged.
func (t *Tree) accept(o *Op) {
	if !t.IsUncertain(o.Ino) {
		return
	}

	n, _ := t.Inode(o.Ino)
	n.Ctime = t.now(o)
	t.putInode(o.Ino, n)
	t.endUncertainty(o.Ino)
}
