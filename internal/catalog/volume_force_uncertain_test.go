package catalog

import (
	"bytes"
	"compress/flate"
	"errors"
	"testing"

	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/ids"
)

func TestForceMarksUnprovedFilesOnceTheUpgradeIsFinished(t *testing.T) {
	m := newMachine(t)
	nodes, _ := m.three()
	id := m.share(nodes).ID

	spans := []filetree.Span{{Len: filetree.Block}}
	tree, _ := m.s.Trees[id].Apply(filetree.Batch{Ops: []filetree.Op{
		{Kind: filetree.Create, Type: filetree.Regular, Dir: filetree.Root, Name: "file"},
		{Kind: filetree.Ahead, Spans: spans},
		{Kind: filetree.Write, Ino: filetree.Root + 1, Size: 1, Spans: spans},
	}}, filetree.MaxMeta)
	m.s.setTree(id, tree)

	force := func(proof filetree.Proof) ForceVolume {
		v := m.s.Volumes[id]

		return ForceVolume{Epoch: 1, Volume: id, Version: v.Version, Place: v.InSync[0], From: v.Lineage,
			Lineage: ids.NewLineage(), Proof: proof}
	}
	proveAll := func() filetree.Proof {
		return m.s.Trees[id].Prove(evidenceOf(tree))
	}
	expectUncertain := func(want int, when string) {
		t.Helper()

		if got := m.s.Trees[id].UncertainCount(); got != want {
			t.Errorf("expected %d uncertain files %s, got %d", want, when, got)
		}
	}

	m.do(FinishUpgrade{To: UncertainFilesSince - 1})
	outdated := proveAll()
	m.fails(ErrUnfinished, force(outdated))
	m.do(force(filetree.Proof{}))
	expectUncertain(0, "before the upgrade is finished")

	m.do(FinishUpgrade{To: UncertainFilesSince})
	m.fails(ErrInUse, force(outdated))
	m.do(force(proveAll()))
	expectUncertain(0, "with a proof")

	m.do(force(filetree.Proof{}))
	expectUncertain(1, "without a proof")

	m.do(force(proveAll()))
	expectUncertain(1, "after a further force")
}

func evidenceOf(saved *filetree.Tree) filetree.Evidence {
	return filetree.Evidence{Saved: saved, MayHaveChanged: func(_, _ int64) bool { return false }, MayBeAhead: true}
}

// stagePoolTree stages a tree with the file "idle", and the file "busy", which is being written.
func (m *machine) stagePoolTree(from *filetree.Tree) (StagedTreeRef, filetree.Proof) {
	var ops []filetree.Op
	for i, name := range []string{"idle", "busy"} {
		spans := []filetree.Span{{Vol: int64(i) * filetree.Block, Len: filetree.Block}}
		ops = append(ops, filetree.Op{Kind: filetree.Create, Type: filetree.Regular, Dir: filetree.Root, Name: name},
			filetree.Op{Kind: filetree.Ahead, Spans: spans},
			filetree.Op{Kind: filetree.Write, Ino: filetree.Root + 1 + uint64(i), Size: 1, Spans: spans})
	}
	ops = append(ops, filetree.Op{Kind: filetree.Mark, Ino: filetree.Root + 2})
	tree, _ := from.Apply(filetree.Batch{Ops: ops}, filetree.MaxMeta)

	var plain, packed bytes.Buffer
	w, _ := flate.NewWriter(&packed, flate.BestSpeed)
	err := tree.Save(&plain)
	_, writeErr := w.Write(plain.Bytes())
	if err := errors.Join(err, writeErr, w.Close()); err != nil {
		m.t.Fatal(err)
	}

	ref := StagedTreeRef{ID: ids.New(), Size: int64(plain.Len())}
	m.do(StageTree{ID: ref.ID, Data: packed.Bytes()})

	return ref, tree.Prove(evidenceOf(tree))
}

func TestOnlyAForeignShareTakesThePoolsTreeOnceTheUpgradeIsFinished(t *testing.T) {
	m := newMachine(t)
	nodes, _ := m.three()
	id := m.share(nodes).ID
	v := m.s.Volumes[id]
	m.do(FinishUpgrade{To: NewerTreesSince - 1})

	force := ForceVolume{Epoch: 1, Volume: v.ID, Version: v.Version, Place: v.InSync[0], From: v.Lineage,
		Lineage: ids.NewLineage()}
	force.Tree, force.Proof = m.stagePoolTree(m.s.Trees[v.ID])
	m.fails(ErrUnfinished, force)

	m.do(FinishUpgrade{To: NewerTreesSince})
	m.fails(ErrInvalid, force)

	v.Foreign = true
	m.s.setVolume(v)
	unstaged := force
	unstaged.Tree.ID = ids.New()
	m.fails(ErrInUse, unstaged)

	m.do(force)
	m.do(force)

	tree := m.s.Trees[v.ID]
	idle, hasIdle := tree.Lookup(filetree.Root, "idle")
	busy, _ := tree.Lookup(filetree.Root, "busy")
	if !hasIdle || tree.IsUncertain(idle.Ino) || !tree.IsUncertain(busy.Ino) {
		t.Errorf("expected both files, of which the busy one is uncertain, got %d files and %v", tree.Files()-1,
			tree.UncertainFiles())
	}
	if free, _, _ := tree.Space(); free != 0 || m.s.Pairing.Tree != nil {
		t.Errorf("expected neither trusted space nor a staged tree, got %d bytes and %v", free, m.s.Pairing.Tree)
	}
}
