package filetree

import "testing"

func TestClockResetKeepsTheOrderOfTimes(t *testing.T) {
	const past, now, future, chosen = 1e9, 2e9, 9e9, 99e9

	ahead, created := New(1<<20, 1, past).Apply(Batch{Ceil: future + 1e9, Ops: []Op{
		{Kind: Create, Dir: Root, Name: "old", Type: Regular, Now: past},
		{Kind: Create, Dir: Root, Name: "first", Type: Regular, Now: future},
		{Kind: Create, Dir: Root, Name: "second", Type: Regular, Now: future + 5},
		{Kind: Create, Dir: Root, Name: "dated", Type: Regular, Now: future + 9,
			Set: Set{Fields: SetMtime, Mtime: chosen}},
	}}, MaxMeta)

	reset, later := ahead.WithClockReset(now).Apply(Batch{Ops: []Op{
		{Kind: Open, Now: now},
		{Kind: Create, Dir: Root, Name: "new", Type: Regular, Now: now + 1000},
	}}, MaxMeta)

	for name, c := range map[string]struct {
		tree  *Tree
		ino   uint64
		mtime int64
	}{
		"a file from before":          {reset, created[0].Ino, past + 1},
		"the first file ahead":        {reset, created[1].Ino, now + 1},
		"the second file ahead":       {reset, created[2].Ino, now + 2},
		"a date that a client chose":  {reset, created[3].Ino, chosen},
		"a new file":                  {reset, later[1].Ino, now + 1000},
		"a file in the original tree": {ahead, created[1].Ino, future},
	} {
		inode, _ := c.tree.Inode(c.ino)
		if inode.Mtime != c.mtime || inode.Ctime > c.tree.Latest() {
			t.Errorf("%s: expected the mtime %d and no ctime after %d, got %+v", name, c.mtime, c.tree.Latest(), inode)
		}
	}
}
