package filetree

import "iter"

// A tree knows how much space the files of each user take. The sums are not saved (DESIGN.md, "Space by user").

// UsedBy returns the size of all extents of a user's files, in bytes. A tree that OpenTree has not checked, such as
// that of an image, does not know it.
func (t *Tree) UsedBy(uid uint32) int64 {
	used, _ := mapGet(&t.usedBy, number(uid))
	return used
}

// UsedByUsers returns UsedBy for all users for whom it is not 0.
func (t *Tree) UsedByUsers() iter.Seq2[uint32, int64] {
	return func(yield func(uint32, int64) bool) {
		for uid, used := range mapAll(&t.usedBy) {
			if !yield(uint32(uid), used) {
				return
			}
		}
	}
}

// charged returns how many bytes of a file count for its owner. A deleted file stops counting at once.
func (n Inode) charged() int64 {
	if n.Nlink == 0 {
		return 0
	}

	return n.Used
}

// recharge follows a change of an inode in the sums.
func (t *Tree) recharge(before, after Inode) {
	if before.UID == after.UID {
		t.charge(after.UID, after.charged()-before.charged())
		return
	}

	t.charge(before.UID, -before.charged())
	t.charge(after.UID, after.charged())
}

func (t *Tree) charge(uid uint32, bytes int64) {
	if bytes == 0 {
		return
	}

	sum := t.UsedBy(uid) + bytes
	if sum == 0 {
		mapDelete(&t.usedBy, t.by, number(uid))
		return
	}

	mapSet(&t.usedBy, t.by, number(uid), sum)
}

// chargeSaved reads and verifies the saved leaves below a page, and adds their inodes to the sums.
func (t *Tree) chargeSaved(p *page[number, Inode]) error {
	if branch := p.inner.Load(); branch != nil {
		for _, kid := range branch.kids {
			if err := t.chargeSaved(kid); err != nil {
				return err
			}
		}

		return nil
	}

	leaf, err := p.at.Load().load()
	if err != nil {
		return err
	}

	for _, item := range leaf.items {
		t.charge(item.val.UID, item.val.charged())
	}

	return nil
}
