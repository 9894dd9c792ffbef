package catalog

import (
	"slices"
	"testing"
)

// TestKeyServerRenamed: a node that is the key server still unlocks the others alone when it has a new name.
func TestKeyServerRenamed(t *testing.T) {
	m := newMachine(t)
	n, _ := m.three()
	m.s.Upgraded = Version
	m.do(SetAtRest{Key: "key", Server: KeyServer{Node: n[2].Name}})
	for _, node := range n {
		m.do(SetLock{node.ID, Lock{Server: ServerKey{ID: node.Name}}})
	}
	n[2].Name = "hidden"
	m.do(PutNode{Node: n[2]})
	if got := m.s.PolicyOf(n[0]).Names(); !slices.Equal(got, []string{"hidden"}) {
		t.Errorf("a node is unlocked by %q", got)
	}
}
