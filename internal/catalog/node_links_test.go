package catalog

import (
	"fmt"
	"slices"
	"testing"
)

// TestLinks: a node has links only after the upgrade. Until then the rest of its description is recorded.
func TestLinks(t *testing.T) {
	m := newMachine(t)
	_, v := m.three()
	n := m.s.Nodes[v.Replicas[0].Node]
	n.Links = []string{"192.0.2.1/24"}
	m.fails(ErrUnfinished, PutNode{Node: n})
	m.do(PutNode{Node: m.s.Recordable(n)})
	m.do(FinishUpgrade{To: Version})
	m.do(PutNode{Node: m.s.Recordable(n)})
	s, err := DecodeSnapshot(snapshot(t, m.s))
	if err != nil || !slices.Equal(s.Nodes[n.ID].Links, n.Links) {
		t.Fatal(s, err)
	}
	for _, n.Links = range [][]string{{"192.0.2.1"}, slices.Repeat(n.Links, MaxLinks+1)} {
		m.fails(ErrInvalid, PutNode{Node: n})
	}
}

func TestNodeTakesMostLinks(t *testing.T) {
	m := newMachine(t)
	_, v := m.three()
	m.do(FinishUpgrade{To: Version})

	n := m.s.Nodes[v.Replicas[0].Node]
	for i := range MaxLinks {
		n.Links = append(n.Links, fmt.Sprintf("10.0.%d.1/24", i))
	}

	m.do(PutNode{Node: n})

	n.Links = append(n.Links, "192.0.2.1/24")
	m.fails(ErrInvalid, PutNode{Node: n})
}
