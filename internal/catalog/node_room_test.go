package catalog

import (
	"bytes"
	"reflect"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
)

func TestRoomNeedsAFinishedUpgrade(t *testing.T) {
	m := newMachine(t)
	n, _ := m.three()
	m.do(FinishUpgrade{To: RoomsSince - 1})
	m.fails(ErrUnfinished, SetRoom{Node: n[0].ID, Room: "a"})

	old := n[2]
	old.Version, old.Room = RoomsSince-1, "smuggled"
	m.do(PutNode{Node: old})
	m.fails(ErrOldNode, SetRoom{Node: n[0].ID, Room: "a"})

	if bytes.Contains(snapshot(t, m.s), []byte("Room")) {
		t.Error("expected a snapshot that the former release can read, got one with a room")
	}
}

func TestRoomIsCheckedComparedAndCleared(t *testing.T) {
	m := newMachine(t)
	n, _ := m.three()
	m.do(FinishUpgrade{To: RoomsSince})
	before := m.s.Digests()

	m.fails(ErrNoNode, SetRoom{Node: ids.NewNode(), Room: "a"})
	m.fails(ErrInvalid, SetRoom{Node: n[0].ID, Room: "a b"})
	m.fails(ErrInvalid, SetRoom{Node: n[0].ID, Room: strings.Repeat("a", maxRoomBytes+1)})

	m.do(SetRoom{Node: n[0].ID, Room: "Büro"})
	if m.s.Digests()[ids.Volume{}]["Nodes"] == before[ids.Volume{}]["Nodes"] {
		t.Error("expected that a room changes the digest of the nodes")
	}

	m.do(SetRoom{Node: n[0].ID})
	if rooms := m.s.Rooms(); rooms != nil {
		t.Errorf("expected no rooms, got %v", rooms)
	}
}

func TestRoomStaysWithTheMachine(t *testing.T) {
	again := func(m *machine, n Node, former ids.Node) Node {
		n.ID = ids.NewNode()
		m.do(PutNode{Node: n, Former: former})

		return n
	}

	for name, change := range map[string]func(*machine, Node) Node{
		"it registers again": func(m *machine, n Node) Node {
			m.do(PutNode{Node: n})
			return n
		},
		"it has a new identity":           func(m *machine, n Node) Node { return again(m, n, n.ID) },
		"it is known only from its pools": func(m *machine, n Node) Node { return again(m, n, ids.Node{}) },
		"it rejoins after a forced quorum": func(m *machine, n Node) Node {
			m.s = ForcedQuorumState(m.s, ids.NewLineage(), m.s.Keys, m.at)
			return again(m, n, n.ID)
		},
		"it joins a restored catalog": func(m *machine, n Node) Node {
			m.s = RestoredState(m.s, ids.NewLineage(), m.s.Admin, m.at)
			return again(m, n, n.ID)
		},
	} {
		m := newMachine(t)
		n, _ := m.three()
		m.do(FinishUpgrade{To: RoomsSince})
		m.do(SetRoom{Node: n[1].ID, Room: "a"})

		now := change(m, n[1])
		m.do(PutNode{Node: Node{ID: ids.NewNode(), Name: "another", Version: Version}})

		if got, want := m.s.Rooms(), (Rooms{now.ID: "a"}); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: expected the rooms %v, got %v", name, want, got)
		}
	}
}

func TestNodeWithoutARoomIsAFailureDomainOfItsOwn(t *testing.T) {
	rooms := Rooms{{1}: "a", {2}: "a", {3}: "b"}

	for nodes, want := range map[[3]byte]int{{1, 2, 3}: 2, {1, 4, 5}: 3, {1, 2, 4}: 2} {
		var places []Place
		for _, n := range nodes {
			places = append(places, Place{Node: ids.Node{n}})
		}

		if got := rooms.Count(places); got != want {
			t.Errorf("nodes %v: expected %d failure domains, got %d", nodes, want, got)
		}
	}
}
