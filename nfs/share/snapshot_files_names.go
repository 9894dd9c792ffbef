package share

import (
	"cmp"
	"slices"
	"sync"

	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/nfs"
)

// A file does not know its names. A snapshot never changes, so one walk finds them for as long as it is open.

// nameIndex has the directory entries of a snapshot.
type nameIndex struct {
	mu     sync.Mutex     // held during the walk; guards sorted
	sorted []entryAddress // by inode; nil until a caller needs it
}

// entryAddress says where a name of an inode is.
type entryAddress struct{ ino, dir, cookie uint64 }

// NamesOf implements nfs.SnapshotShare.
func (p *SnapshotFiles) NamesOf(r nfs.Ref) (names []nfs.Name, _ error) {
	index, err := p.indexedEntries()
	if err != nil {
		return nil, err
	}

	ino := p.LiveRef(r).Ino
	first, _ := slices.BinarySearchFunc(index, ino, func(a entryAddress, ino uint64) int {
		return cmp.Compare(a.ino, ino)
	})

	err = p.readTree(2, func(t *filetree.Tree) error {
		for _, at := range index[first:] {
			if at.ino != ino {
				break
			}

			dir, _ := t.Inode(at.dir)
			for _, e := range t.Entries(at.dir, at.cookie-1, 1) {
				names = append(names, nfs.Name{Dir: p.file(at.dir, dir).Ref, Name: e.Name})
			}
		}

		return nil
	})

	return names, err
}

// indexedEntries returns all entries of the snapshot, sorted by their inodes.
func (p *SnapshotFiles) indexedEntries() ([]entryAddress, error) {
	p.names.mu.Lock()
	defer p.names.mu.Unlock()

	if p.names.sorted != nil {
		return p.names.sorted, nil
	}

	// The list is also the queue of the walk. A file simply has no entries.
	all, err := p.appendEntries([]entryAddress{}, filetree.Root)
	for i := 0; i < len(all) && err == nil; i++ {
		all, err = p.appendEntries(all, all[i].ino)
	}
	if err != nil {
		return nil, err
	}

	slices.SortFunc(all, func(a, b entryAddress) int { return cmp.Compare(a.ino, b.ino) })
	p.names.sorted = all

	return all, nil
}

// appendEntries appends the entries of one directory.
func (p *SnapshotFiles) appendEntries(all []entryAddress, dir uint64) ([]entryAddress, error) {
	const batch = 32 // about a leaf of the tree

	for cookie := uint64(0); ; {
		var some []filetree.Entry
		err := p.readTree(1, func(t *filetree.Tree) error {
			some = t.Entries(dir, cookie, batch)
			return nil
		})

		for _, e := range some {
			all = append(all, entryAddress{ino: e.Ino, dir: dir, cookie: e.Cookie})
			cookie = e.Cookie
		}
		if err != nil || len(some) < batch {
			return all, err
		}
	}
}
