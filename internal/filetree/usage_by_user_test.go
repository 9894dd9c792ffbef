package filetree

import (
	"maps"
	"testing"
)

// checkUsedByUsers compares the sums of a tree with its inodes.
func checkUsedByUsers(t *testing.T, tree *Tree) {
	t.Helper()

	want := map[uint32]int64{}
	for _, n := range mapAll(&tree.inodes) {
		if n.Nlink > 0 && n.Used > 0 {
			want[n.UID] += n.Used
		}
	}

	if got := maps.Collect(tree.UsedByUsers()); !maps.Equal(got, want) {
		t.Fatalf("the users have %v bytes, want %v", got, want)
	}
}
