package filetree

import (
	"bytes"
	"slices"
	"testing"
)

const (
	fileA = Root + 1
	fileB = Root + 2
)

func after(t *testing.T, tree *Tree, ops ...Op) *Tree {
	t.Helper()

	next, results := tree.Apply(Batch{Ops: ops}, MaxMeta)
	for i, r := range results {
		if r.Status != OK {
			t.Fatalf("expected %+v to succeed, got the status %v", ops[i], r.Status)
		}
	}

	return next
}

// writeBlock maps a block of a file to a free block of the volume.
func writeBlock(ino uint64, inFile, inVolume int64) []Op {
	spans := []Span{{inFile * Block, inVolume * Block, Block}}

	return []Op{{Kind: Ahead, Spans: spans}, {Kind: Write, Ino: ino, Size: (inFile + 1) * Block, Spans: spans}}
}

func createFile(name string) []Op { return []Op{{Kind: Create, Type: Regular, Dir: Root, Name: name}} }

// twoFiles returns a tree in which a has block 0, b has block 8, and a third file is empty.
func twoFiles(t *testing.T) *Tree {
	return after(t, New(1<<20, 1, 1), slices.Concat(createFile("a"), createFile("b"), createFile("empty"),
		writeBlock(fileA, 0, 0), writeBlock(fileB, 0, 8))...)
}

func TestOnlyFilesWithTheSameBlocksInBothTreesAreProved(t *testing.T) {
	zeroed := []Op{{Kind: Zeroed, Spans: []Span{{Len: Block}}}}
	removed := []Op{{Kind: Remove, Dir: Root, Name: "a"}}
	emptied := []Op{{Kind: SetAttr, Ino: fileA, Set: Set{Fields: SetSize}}}
	a := []uint64{fileA}

	for name, c := range map[string]struct {
		change       []Op
		older, newer []uint64 // what is uncertain if the catalog has the older tree, or the newer one
	}{
		"nothing":     {},
		"a new name":  {change: []Op{{Kind: Rename, Dir: Root, Name: "a", Dir2: Root, Name2: "z"}}},
		"new times":   {change: []Op{{Kind: SetAttr, Ino: fileA, Set: Set{Fields: AtimeNow | MtimeNow}}}},
		"growth":      {writeBlock(fileA, 1, 1), a, a},
		"a new size":  {[]Op{{Kind: SetAttr, Ino: fileA, Set: Set{Fields: SetSize, Size: 7}}}, a, a},
		"a deletion":  {change: removed, older: a},
		"a new owner": {[]Op{{Kind: SetAttr, Ino: fileA, Set: Set{Fields: SetUID, UID: 7}}}, a, a},
		"a new mode":  {[]Op{{Kind: SetAttr, Ino: fileA, Set: Set{Fields: SetMode, Mode: 0o604}}}, a, a},
		"reuse by a new file of the same name": {
			slices.Concat(removed, zeroed, createFile("a"), writeBlock(Root+4, 0, 0)), a, []uint64{Root + 4}},
		"reuse by an old file": {
			slices.Concat(emptied, zeroed, writeBlock(fileB, 1, 0)), []uint64{fileA, fileB}, []uint64{fileB}},
		"reuse at another position": {slices.Concat(emptied, zeroed, writeBlock(fileA, 5, 0)), a, a},
	} {
		older := twoFiles(t)
		newer := after(t, older, c.change...)

		if got := uncertainAgainst(older, newer); !slices.Equal(got, c.older) {
			t.Errorf("%s: expected the older tree to have the uncertain files %v, got %v", name, c.older, got)
		}
		if got := uncertainAgainst(newer, older); !slices.Equal(got, c.newer) {
			t.Errorf("%s: expected the newer tree to have the uncertain files %v, got %v", name, c.newer, got)
		}
	}
}

func nothingChanged(_, _ int64) bool { return false }

func uncertainAgainst(tree, saved *Tree) []uint64 {
	proof := tree.Prove(Evidence{Saved: saved, MayHaveChanged: nothingChanged})

	return tree.WithUncertainFiles(proof).UncertainFiles()
}

func TestAFileWhoseHoleWasFilledIsProvedInNeitherTree(t *testing.T) {
	sparse := after(t, twoFiles(t), writeBlock(fileA, 9, 1)...)
	filled := after(t, sparse, writeBlock(fileA, 4, 2)...)

	for _, got := range [][]uint64{uncertainAgainst(sparse, filled), uncertainAgainst(filled, sparse)} {
		if !slices.Equal(got, []uint64{fileA}) {
			t.Errorf("expected only a to be uncertain, got %v", got)
		}
	}
}

func TestAFileThatWasBeingWrittenIsUncertainOnlyIfTheReplicaMayBeAhead(t *testing.T) {
	tree := after(t, twoFiles(t), Op{Kind: Mark, Ino: fileA})

	for mayBeAhead, want := range map[bool][]uint64{false: nil, true: {fileA}} {
		proof := tree.Prove(Evidence{Saved: tree, MayHaveChanged: nothingChanged, MayBeAhead: mayBeAhead})

		if got := tree.WithUncertainFiles(proof).UncertainFiles(); !slices.Equal(got, want) {
			t.Errorf("ahead %v: expected the uncertain files %v, got %v", mayBeAhead, want, got)
		}
	}
}

func TestALaterTreeIsNewerEvenAfterItsClockWasReset(t *testing.T) {
	older := after(t, twoFiles(t), Op{Kind: Mark, Ino: fileA, Now: 1e18})
	later := after(t, older, Op{Kind: Open})
	reset := after(t, older.WithClockReset(1e9), Op{Kind: Remove, Dir: Root, Name: "a", Reply: Key{1}})

	if !later.MayBeNewerThan(older) || !reset.MayBeNewerThan(older) {
		t.Error("expected both later trees to be newer, but one is not")
	}
	if older.MayBeNewerThan(later) || older.MayBeNewerThan(older) {
		t.Error("expected a tree to be newer neither than a later one nor than itself, but it is")
	}
}

func TestAFileOfAnotherGenerationOrAnUncertainOneProvesNothing(t *testing.T) {
	create := slices.Concat(createFile("a"), writeBlock(fileA, 0, 0))
	tree := after(t, New(1<<20, 1, 1), create...)

	for name, saved := range map[string]*Tree{
		"another generation": after(t, New(1<<20, 2, 1), create...),
		"an uncertain file":  tree.WithUncertainFiles(Proof{}),
	} {
		if got := uncertainAgainst(tree, saved); len(got) != 1 {
			t.Errorf("%s: expected the file to be uncertain, got %v", name, got)
		}
	}
}

func TestUncertaintyEndsOnlyWithTheDataOrByAcceptance(t *testing.T) {
	for name, c := range map[string]struct {
		op    Op
		stays bool
	}{
		"acceptance":       {op: Op{Kind: Accept, Ino: fileA}},
		"deletion":         {op: Op{Kind: Remove, Dir: Root, Name: "a"}},
		"replacement":      {op: Op{Kind: Rename, Dir: Root, Name: "empty", Dir2: Root, Name2: "a"}},
		"truncation":       {op: Op{Kind: SetAttr, Ino: fileA, Set: Set{Fields: SetSize}}},
		"a shorter length": {Op{Kind: SetAttr, Ino: fileA, Set: Set{Fields: SetSize, Size: 1}}, true},
		"a new leader":     {Op{Kind: Open}, true},
	} {
		before := twoFiles(t).WithUncertainFiles(Proof{})
		tree := after(t, before, c.op)

		if tree.IsUncertain(fileA) != c.stays || !tree.IsUncertain(fileB) {
			t.Errorf("%s: expected b to stay uncertain, and a: %v; got %v", name, c.stays, tree.UncertainFiles())
		}
		if !c.stays && !tree.ChangedSince(before.Latest()) {
			t.Errorf("%s: expected a change for the next snapshot, got none", name)
		}
		if err := tree.Check(); err != nil {
			t.Errorf("%s: expected a consistent tree, got %v", name, err)
		}
	}
}

func TestUncertainFilesAreSavedInEveryFormat(t *testing.T) {
	tree := twoFiles(t).WithUncertainFiles(Proof{})

	loaded, err := Load(saved(t, tree))
	if err != nil {
		t.Fatal(err)
	}

	image := &ground{t: t}
	if err := NewImage(image).Finish(tree); err != nil {
		t.Fatal(err)
	}

	for _, got := range []*Tree{loaded, image.open()} {
		if !slices.Equal(got.UncertainFiles(), []uint64{fileA, fileB}) || got.Meta() != tree.Meta() {
			t.Errorf("expected a and b, and %d bytes, got %v and %d", tree.Meta(), got.UncertainFiles(), got.Meta())
		}
	}

	accepted := after(t, tree, Op{Kind: Accept, Ino: fileA}, Op{Kind: Accept, Ino: fileB})
	if got := saved(t, accepted); !bytes.HasPrefix(got, []byte(snapshotMagic+"\x03")) {
		t.Errorf("expected the version that earlier releases read, got %q", got[:snapshotHead])
	}
}
