package nodes

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

func TestOnlyTheNodeWithTheAdminTokenNeedsAChoice(t *testing.T) {
	for name, c := range map[string]struct {
		recorded []string
		answers  map[string]bool
		want     string
	}{
		"it says so":                    {nil, map[string]bool{"a": true}, "a has"},
		"it is dead, and had the token": {[]string{"a"}, map[string]bool{"b": true}, "a has"},
		"it is dead, and nobody has it": {nil, map[string]bool{"b": false}, "a may have"},
		"its file was deleted":          {[]string{"a"}, map[string]bool{"a": false}, ""},
		"it is dead, and b has it":      {nil, map[string]bool{"b": true}, ""},
		"both are dead, and b had it":   {[]string{"b"}, nil, ""},
	} {
		err := checkAdminTokenStays("a", c.recorded, c.answers)
		if (err == nil) != (c.want == "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: expected the refusal %q, got %v", name, c.want, err)
		}
	}
}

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
