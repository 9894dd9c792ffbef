package replace

import (
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

func TestReplacementThatKeepsItsNodeLeavesTheChoiceOpen(t *testing.T) {
	kept, leaving, other := ids.NewNode(), ids.NewNode(), ids.NewNode()

	st := catalog.Empty()
	st.Removals = []catalog.Removal{{Node: kept, By: other, Keep: true}, {Node: leaving, By: other}}

	for node, want := range map[ids.Node]bool{kept: false, leaving: true, other: false} {
		if got := isRemovalOrdered(st, node); got != want {
			t.Errorf("expected the removal of %s to count as ordered: %v; got %v", node, want, got)
		}
	}
}
