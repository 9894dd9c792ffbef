package catalog

import (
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
		return m.s.Trees[id].Prove(tree, func(_, _ int64) bool { return false })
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
