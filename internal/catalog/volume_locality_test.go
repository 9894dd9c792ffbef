package catalog

import (
	"net/netip"
	"reflect"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
)

var homeAddress, otherAddress = netip.MustParseAddr("10.0.0.51"), netip.MustParseAddr("10.0.0.52")

// followed returns a cluster whose exported volume follows its hosts to the second node.
func followed(t *testing.T) (*machine, [3]Node, Volume) {
	m := newMachine(t)
	n, v := m.three()
	m.do(FinishUpgrade{To: Version})
	m.do(RecordServed{1, []VolumeVersion{{Volume: v.ID, Version: 1}}})
	m.do(SetExport{1, Export{Volume: v.ID, LUN: 1}})
	m.do(AddHomes{[]HomeAddress{{Address: homeAddress, Node: n[1].ID}}})
	m.do(SetPreferredServers{[]PreferredServer{{v.ID, n[1].ID}}})
	if got, paths := m.s.Volumes[v.ID].PreferredServer(), m.s.View().DelegationPaths[v.ID]; got != n[1].ID ||
		paths != PathsNodes {
		t.Fatalf("%v is to serve the volume, with the paths %q", got, paths)
	}
	return m, n, v
}

// TestFollowingNeedsTheUpgrade: nothing of version 13 is written before an admin has finished the upgrade to it.
func TestFollowingNeedsTheUpgrade(t *testing.T) {
	m := newMachine(t)
	n, v := m.three()
	m.do(FinishUpgrade{To: FollowingSince - 1})
	for _, b := range []Body{SetUse{v.ID, UseExclusive}, SetPreferredServers{}, SetServer{Volume: v.ID,
		WithLeader: true},
		AddHomes{[]HomeAddress{{Address: homeAddress, Node: n[1].ID}}}, RemoveHome{homeAddress},
		MoveHome{Node: n[1].ID}} {
		m.fails(ErrUnfinished, b)
	}
	m.do(RecordServed{1, []VolumeVersion{{Volume: v.ID, Version: 1}}})
	m.do(SetExport{1, Export{Volume: v.ID, LUN: 1}})
	if !m.s.Volumes[v.ID].ServedOn.IsZero() || m.s.IsRelayed(v.ID) || m.s.PathsOf(v.ID) != "" {
		t.Errorf("the cluster behaves as after the upgrade: %+v", m.s.Volumes[v.ID])
	}
}

// TestFollowingEnds enumerates what makes a volume stop following its hosts. A late SetPreferredServers then changes
// nothing.
func TestFollowingEnds(t *testing.T) {
	for name, end := range map[string]func(m *machine, n [3]Node, v Volume){
		"the export ends":     func(m *machine, _ [3]Node, v Volume) { m.do(RemoveExport{1, v.ID}) },
		"the address is away": func(m *machine, n [3]Node, _ Volume) { m.do(MoveHome{n[1].ID, true}) },
		"the address is gone": func(m *machine, _ [3]Node, _ Volume) { m.do(RemoveHome{homeAddress}) },
		"an admin names a node": func(m *machine, n [3]Node, v Volume) {
			m.do(SetServer{Volume: v.ID, Server: n[0].ID})
		},
		"an admin names the leader": func(m *machine, _ [3]Node, v Volume) {
			m.do(SetServer{Volume: v.ID, WithLeader: true})
		},
		"the volume is withdrawn": func(m *machine, n [3]Node, v Volume) {
			m.do(TakeOver{n[0].ID, 2})
			m.do(Withdraw{Epoch: 2, Volume: v.ID})
		},
		"the node has a new identity": func(m *machine, n [3]Node, _ Volume) {
			n[1].ID = ids.NewNode()
			m.do(PutNode{Node: n[1]})
			if h, _ := m.s.HomeOf(n[1].ID); h.Address != homeAddress || !h.AtLeader {
				m.t.Errorf("the machine has the home address %+v", h)
			}
		},
		"the catalog is restored": func(m *machine, _ [3]Node, _ Volume) {
			if m.s = RestoredState(m.s, ids.Lineage(ids.New()), nil, m.at); len(m.s.Homes) > 0 {
				m.t.Errorf("a second cluster would take the addresses %v", m.s.Homes)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			m, n, v := followed(t)
			end(m, n, v)
			for _, when := range []string{"at once", "after a late wish"} {
				if got := m.s.Volumes[v.ID].Follows; !got.IsZero() {
					t.Fatalf("the volume follows its hosts to %v %s", got, when)
				}
				m.do(SetPreferredServers{[]PreferredServer{{v.ID, n[1].ID}}})
			}
		})
	}
}

// TestHomes: a node has one home address, and an address one node. That of a removed node goes to the next one.
func TestHomes(t *testing.T) {
	m, n, _ := followed(t)
	m.do(AddHomes{[]HomeAddress{{Address: homeAddress, Node: n[1].ID}}}) // a repetition changes nothing
	m.fails(ErrInUse, AddHomes{[]HomeAddress{{Address: homeAddress, Node: n[0].ID}}})
	m.fails(ErrInUse, AddHomes{[]HomeAddress{{Address: otherAddress, Node: n[0].ID}, {Address: otherAddress,
		Node: n[2].ID}}})
	m.fails(ErrInUse, AddHomes{[]HomeAddress{{Address: otherAddress, Node: n[1].ID}}})
	m.fails(ErrNoNode, AddHomes{[]HomeAddress{{Address: otherAddress}}})
	m.fails(ErrInvalid, AddHomes{[]HomeAddress{{Node: n[0].ID}}})
	m.fails(ErrInvalid, MoveHome{Node: n[0].ID})
	m.s = m.s.clone()
	m.s.forgetNode(n[1].ID)
	if want := []HomeAddress{{Address: homeAddress, AtLeader: true}}; !reflect.DeepEqual(m.s.Homes, want) {
		t.Fatalf("after the removal of the node: %+v", m.s.Homes)
	}
	m.do(AddHomes{[]HomeAddress{{Address: homeAddress, Node: n[2].ID}}})
	if h, _ := m.s.HomeOf(n[2].ID); h.Address != homeAddress || !h.AtLeader {
		t.Errorf("the next node has the home address %+v", h)
	}
}

// TestHomeWithoutPools: the command that enters the new identity of a node without pools also gives it the address.
func TestHomeWithoutPools(t *testing.T) {
	m, _, _ := followed(t)
	old := Node{ID: ids.NewNode(), Name: "bare", Version: Version}
	m.do(PutNode{Node: old})
	m.do(AddHomes{[]HomeAddress{{Address: otherAddress, Node: old.ID}}})
	reinstalled := Node{ID: ids.NewNode(), Name: "bare", Version: Version}
	m.do(PutNode{Node: reinstalled, Former: old.ID})
	if h, _ := m.s.HomeOf(reinstalled.ID); h.Address != otherAddress {
		t.Errorf("the home addresses are %+v", m.s.Homes)
	}
}

// TestUse: a volume is shared or exclusive. The catalog knows its last server, also if that was a former leader. A
// snapshot of the catalog has all of this.
func TestUse(t *testing.T) {
	m, n, v := followed(t)
	m.fails(ErrInvalid, SetUse{v.ID, UseUnknown})
	m.fails(ErrNoVolume, SetUse{ids.Volume(ids.New()), UseShared})
	m.do(SetUse{v.ID, UseExclusive})
	first := m.s.Leader
	m.do(TakeOver{n[2].ID, 2})
	again, err := DecodeSnapshot(snapshot(t, m.s))
	if err != nil {
		t.Fatal(err)
	}
	got := again.Volumes[v.ID]
	if got.Use != UseExclusive || got.ServedOn != first || got.Follows != n[1].ID || len(again.Homes) != 1 {
		t.Errorf("the snapshot has %+v and %+v", got, again.Homes)
	}
}
