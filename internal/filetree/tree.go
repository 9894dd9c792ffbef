package filetree

import (
	"cmp"

	"github.com/pmsapp/pmsapp/internal/rangelock"
)

// Limits. Sizes are in bytes.
const (
	Block      = 4096    // extents begin and end at multiples of this
	MaxFile    = 1 << 44 // 16 TiB
	MaxName    = 255
	MaxTarget  = 4095  // text of a symbolic link, as on Linux
	OldTarget  = 1024  // MaxTarget in releases that know only version 5 of the catalog
	MaxLinks   = 65000 // names of a file
	MaxReplies = 32768 // recorded replies; the oldest are dropped
	MaxMarks   = 65536 // files with lazy timestamps (see Mark)
	MaxDepth   = 65536 // levels of directories above one that is moved
	Root       = 1     // the inode number of the root

	// MaxMeta bounds the sum of Tree.Meta over all trees of a catalog.
	MaxMeta = 512 << 20
	// MetaForNames is the sum at which the leader stops proposing new files and names. The rest of MaxMeta is kept for
	// the extents of existing files. Apply does not know this limit.
	MetaForNames = MaxMeta - MaxMeta/8
)

// Type is ftype3 (RFC 1813 2.5).
type Type uint8

// The types of a file.
const (
	Regular Type = iota + 1
	Directory
	BlockDevice
	CharDevice
	Symlink
	Socket
	FIFO
)

// Inode has the attributes of a file. Times are in ns since 1970, sizes in bytes.
type Inode struct {
	Type  Type
	Mode  uint16 // at most 07777
	Gen   uint32
	UID   uint32
	GID   uint32
	Nlink uint32 // 0 for an orphan, whose extents are still to be freed
	Size  int64  // for a directory: the number of its entries
	Used  int64  // size of all extents
	Atime int64
	Mtime int64
	Ctime int64
	// Aux is the parent of a directory, the number of a device (major number in the upper half), or the verifier with
	// which a regular file was created.
	Aux uint64
}

// Span is a range of Len bytes of the volume that begins at Vol. If it belongs to a file, File is its offset in the
// file.
type Span struct {
	File int64 `json:"File"`
	Vol  int64 `json:"Vol"`
	Len  int64 `json:"Len"`
}

// Entry is an entry of a directory.
type Entry struct {
	Cookie uint64
	Name   string
	Ino    uint64
}

// Key identifies an NFS call in the duplicate request cache. It is a hash of the client, the XID and the request. The
// zero Key stands for no call.
type Key [16]byte

// Reply is the result of an NFS call, as the duplicate request cache stores it for retransmissions.
type Reply struct {
	Status Status
	Ino    uint64 // the file that the call has created or found
}

type (
	entryKey  struct{ dir, cookie uint64 }
	extentKey struct {
		ino uint64
		off int64
	}
	number uint64
	dirent struct {
		name string
		ino  uint64
	}
	extent   struct{ vol, len int64 }
	recorded struct {
		Reply
		seq uint64
	}
)

func (a entryKey) compare(b entryKey) int {
	return cmp.Or(cmp.Compare(a.dir, b.dir), cmp.Compare(a.cookie, b.cookie))
}

func (a extentKey) compare(b extentKey) int {
	return cmp.Or(cmp.Compare(a.ino, b.ino), cmp.Compare(a.off, b.off))
}

func (a number) compare(b number) int { return cmp.Compare(a, b) }

func (a Key) compare(b Key) int {
	for i := range a {
		if a[i] != b[i] {
			return cmp.Compare(a[i], b[i])
		}
	}
	return 0
}

// Tree is one state of the file tree of a share. It never changes. Its methods are safe for concurrent use.
type Tree struct {
	size  int64  // size of the volume in bytes
	gen   uint32 // generation of new inodes
	next  uint64 // next inode number; no number is used twice
	clock int64  // the latest time that an operation has set, in ns since 1970
	ceil  int64  // upper bound of the uncommitted timestamps that the leader may show
	meta  int64  // upper bound of the snapshot's size in bytes
	seq   uint64 // number of the newest recorded reply

	inodes  bmap[number, Inode]
	texts   bmap[number, string] // targets of symbolic links
	entries bmap[entryKey, dirent]
	extents bmap[extentKey, extent]
	orphans bmap[number, struct{}]         // files without a name whose extents are still to be freed
	marks   bmap[number, struct{}]         // files for which clients may have seen later times (see Mark)
	locks   bmap[number, *rangelock.Table] // locks by file; files without locks have no entry
	replies bmap[Key, recorded]            // recorded replies
	order   bmap[number, Key]              // the keys of replies by their numbers, to find the oldest

	uncertain bmap[number, struct{}] // files that may have content that they never had (uncertain.go)
	usedBy    bmap[number, int64]    // bytes by user id; it is never saved (usage_by_user.go)

	free  spaceSet // reads as zeros on every in-sync member
	ahead spaceSet // reserved for the leader, which writes to it before a command adds it to a file
	freed spaceSet // belonged to a file or to the leader, and has to be zeroed

	by    *edit  // the change in progress; nil in a tree that was returned
	image *image // not nil if OpenImage has returned the tree
}

// New returns an empty tree for a volume that reads as zeros. The parameter gen is the inode generation number and must
// not be 0. Two trees that might give the same inode number to different files need different generations. The
// parameter now is the current time in ns since 1970.
func New(size int64, gen uint32, now int64) *Tree {
	t := &Tree{size: size &^ (Block - 1), gen: gen, next: Root + 1, clock: now, by: new(edit)}
	t.free.add(t.by, 0, t.size)
	t.putInode(Root, Inode{Type: Directory, Mode: 0o755, Gen: gen, Nlink: 2, Atime: now, Mtime: now, Ctime: now,
		Aux: Root})
	t.by = nil
	return t
}

// Inode returns the inode of a file that has a name or is an orphan.
func (t *Tree) Inode(ino uint64) (Inode, bool) { return mapGet(&t.inodes, number(ino)) }

// Target returns the target of a symbolic link.
func (t *Tree) Target(ino uint64) string {
	s, _ := mapGet(&t.texts, number(ino))
	return s
}

// Replied looks up an NFS call in the duplicate request cache, and returns the result of its first execution.
func (t *Tree) Replied(k Key) (Reply, bool) {
	r, ok := mapGet(&t.replies, k)
	return r.Reply, ok
}

// Latest returns the latest time that an operation has set, in ns since 1970.
func (t *Tree) Latest() int64 { return t.clock }

// Clock returns the latest time that clients may have seen, in ns since 1970.
func (t *Tree) Clock() int64 { return max(t.clock, t.ceil) }

// Ceiling returns the upper bound for the timestamps that the leader may show to clients before it commits them to the
// tree.
func (t *Tree) Ceiling() int64 { return t.ceil }

// Marked tells whether clients may have seen a later mtime or ctime of a file than the tree stores.
func (t *Tree) Marked(ino uint64) bool {
	_, ok := mapGet(&t.marks, number(ino))
	return ok
}

// Marks returns the number of files with lazy timestamps, for which clients may have seen later times than the tree
// stores (see Mark).
func (t *Tree) Marks() int { return t.marks.n }

// Files returns the number of inodes.
func (t *Tree) Files() int { return t.inodes.n }

// Meta returns an upper bound of the tree's metadata size: the bytes that it takes in a snapshot of the catalog.
func (t *Tree) Meta() int64 { return t.meta }

// Size returns the size of the volume in bytes.
func (t *Tree) Size() int64 { return t.size }

// Space returns how many bytes of the volume are free (they read as zeros), ahead (reserved for the leader) and freed
// (to be zeroed).
func (t *Tree) Space() (free, ahead, freed int64) { return t.free.sum, t.ahead.sum, t.freed.sum }

// Used returns how many bytes of the volume belong to files.
func (t *Tree) Used() int64 { return t.size - t.free.sum - t.ahead.sum - t.freed.sum }

// HasFileData tells whether a file has any of the volume's n bytes at off.
func (t *Tree) HasFileData(off, n int64) bool {
	end := min(off+n, t.size)

	return t.free.bytesIn(off, end)+t.ahead.bytesIn(off, end)+t.freed.bytesIn(off, end) < end-off
}

// Orphans returns up to n files that have no name and whose extents are still to be freed.
func (t *Tree) Orphans(n int) (all []uint64) {
	for ino := range mapFrom(&t.orphans, 0) {
		if len(all) == n {
			break
		}
		all = append(all, uint64(ino))
	}
	return all
}

// Free returns up to n free spans in ascending order. It skips those that end at or before the given volume offset.
func (t *Tree) Free(from int64, n int) []Span { return t.free.list(from, n) }

// Freed returns up to n spans that still have to be zeroed, in ascending order. It skips those that end at or before
// the given volume offset.
func (t *Tree) Freed(from int64, n int) []Span { return t.freed.list(from, n) }

// Extents returns the extents of a file that overlap [off, end), in ascending order, but at most n. They are not cut
// to the range. The parts between them are holes.
func (t *Tree) Extents(ino uint64, off, end int64, n int) (all []Span) {
	if k, x, ok := mapFloor(&t.extents, extentKey{ino, off}); ok && k.ino == ino && k.off < off && k.off+x.len > off {
		all = append(all, Span{k.off, x.vol, x.len})
	}
	for k, x := range mapFrom(&t.extents, extentKey{ino, off}) {
		if k.ino != ino || k.off >= end || len(all) >= n {
			break
		}
		all = append(all, Span{k.off, x.vol, x.len})
	}
	return all
}

// MappedEnd returns the end of a file's last extent, or 0 if the file has none.
func (t *Tree) MappedEnd(ino uint64) int64 {
	if k, x, ok := mapFloor(&t.extents, extentKey{ino, MaxFile}); ok && k.ino == ino {
		return k.off + x.len
	}
	return 0
}

func (t *Tree) putInode(ino uint64, n Inode) {
	before, had := mapGet(&t.inodes, number(ino))
	if !had {
		t.meta += metaInode
	}

	t.recharge(before, n)
	mapSet(&t.inodes, t.by, number(ino), n)
}
