package controller

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// roomSite is a leader with the nodes a and b in one room, and c and d in another. Node b has most space.
type roomSite struct {
	core  *Core
	space []Space
}

// newRoomSite gives the volume v replicas in some pools. The parameter open names the nodes that answer.
func newRoomSite(t *testing.T, rooms catalog.Rooms, open string, replicas ...string) roomSite {
	w := newWorld()
	w.addNode("a", false, "a.1")
	w.addNode("b", false, "b.1")
	w.addNode("c", false, "c.1", "c.2")
	w.addNode("d", false, "d.1")
	w.addVolume("v", replicas...)
	w.view.Rooms, find(w.view, volumeID("v")).Wanted = rooms, len(replicas)

	s := &script{t: t, w: w, live: make(map[ids.Node]uint64)}
	for _, line := range []string{"core a", "lead", "commit", "open " + open} {
		words := strings.Fields(line)
		s.do(words[0], words[1:])
	}

	site := roomSite{core: s.c}
	for i, pool := range []string{"b.1", "a.1", "d.1", "c.2", "c.1"} {
		site.space = append(site.space, Space{Node: place(pool).Node, Pool: poolID(pool), Free: int64(99-i) * mib})
	}
	s.c.spaceReported(SpaceReported{Space: site.space})

	return site
}

func twoRooms() catalog.Rooms {
	return catalog.Rooms{nodeID("a"): "1", nodeID("b"): "1", nodeID("c"): "2", nodeID("d"): "2"}
}

func (s roomSite) volume() *catalog.Volume { return s.core.byID[volumeID("v")] }

// requested returns what the leader has decided on for the volume.
func (s roomSite) requested() replicaRequest {
	if request := s.core.current.vols[volumeID("v")].change.request; request != nil {
		return *request
	}

	return replicaRequest{}
}

func (s roomSite) add(ev AddReplica) catalog.Place {
	ev.Space = s.space
	chosen, _ := s.core.placeToAdd(s.volume(), &ev)

	return chosen
}

func (s roomSite) beginMove() replicaRequest {
	s.core.beginReplicaMove(s.core.current.vols[volumeID("v")], s.volume())

	return s.requested()
}

// lose makes the replica in c.1 count as lost.
func (s roomSite) lose() roomSite {
	s.core.cfg.ReplaceAfter = time.Minute
	s.core.autoMoves.offlineSince[poolID("c.1")] = s.core.now - time.Minute
	s.volume().InSync = []catalog.Place{place("a.1")}

	return s
}

func TestEachChoiceOfAPlacePrefersAnotherRoom(t *testing.T) {
	one, two := []string{"a.1"}, []string{"a.1", "c.1"}

	for way, test := range map[string]struct {
		replicas []string
		choose   func(roomSite) catalog.Place
		without  string // what is chosen without rooms; with them it is always d.1
	}{
		"a new volume": {one, func(s roomSite) catalog.Place {
			places, _ := s.core.placesForNew(&CreateVolume{Replicas: 2, Space: s.space})
			return places[1]
		}, "a.1"},
		"a clone": {[]string{"a.1", "b.1", "d.1"}, func(s roomSite) catalog.Place {
			pools := []ids.Pool{poolID("a.1"), poolID("b.1"), poolID("d.1")}
			source := catalog.Snapshot{ID: ids.ID{1}, CompleteIn: pools}
			s.core.view.Snapshots = map[ids.Volume][]catalog.Snapshot{volumeID("v"): {source}}

			clone := catalog.Volume{Source: &catalog.CloneSource{Volume: volumeID("v"), Snapshot: source.ID}}
			places, _ := s.core.placesForClone(&CloneVolume{Volume: clone, Replicas: 2, Space: s.space})

			return places[1]
		}, "a.1"},
		"a further replica": {one, func(s roomSite) catalog.Place { return s.add(AddReplica{}) }, "b.1"},
		"a move": {two, func(s roomSite) catalog.Place {
			return s.add(AddReplica{Instead: nodeID("c")})
		}, "b.1"},
		"a drain": {two, func(s roomSite) catalog.Place {
			i := slices.IndexFunc(s.core.view.Nodes, func(n catalog.NodeView) bool { return n.ID == nodeID("c") })
			s.core.view.Nodes[i].Draining = s.core.view.Nodes[i].Pools

			return s.beginMove().place
		}, "b.1"},
		"a rebuild": {two, func(s roomSite) catalog.Place { return s.lose().beginMove().place }, "b.1"},
		"a missing replica": {one, func(s roomSite) catalog.Place {
			s.volume().Wanted = 2
			s.core.autoMoves.missing[volumeID("v")] = s.core.now - missingPause
			s.core.addMissing(s.core.current.vols[volumeID("v")], s.volume())

			return s.requested().place
		}, "b.1"},
	} {
		for want, rooms := range map[string]catalog.Rooms{"d.1": twoRooms(), test.without: nil} {
			if got := test.choose(newRoomSite(t, rooms, "a b c d", test.replicas...)); got != place(want) {
				t.Errorf("%s with %d nodes in rooms: expected %s, got %q", way, len(rooms), want, name(got.Pool))
			}
		}
	}
}

func TestNamedNodesAreObeyedInOneRoom(t *testing.T) {
	s := newRoomSite(t, twoRooms(), "a b c d", "a.1")

	places, err := s.core.placesForNew(&CreateVolume{Replicas: 2, Space: s.space,
		On: []ids.Node{nodeID("a"), nodeID("b")}})
	if want := []catalog.Place{place("b.1"), place("a.1")}; !slices.Equal(places, want) {
		t.Errorf("expected replicas on a and b, got %v and %v", places, err)
	}
}

func TestRebuildSharesARoomWhileTheOtherIsDown(t *testing.T) {
	if got := newRoomSite(t, twoRooms(), "a b", "a.1", "c.1").lose().beginMove().place; got != place("b.1") {
		t.Errorf("expected a rebuild in b.1, got %q", name(got.Pool))
	}
}

func TestLostReplicaStaysOnTheOnlyNodeOfItsRoom(t *testing.T) {
	got := newRoomSite(t, twoRooms(), "a b c", "a.1", "c.1").lose().beginMove()

	if got.node != nodeID("c") || !got.place.Pool.IsZero() {
		t.Errorf("expected that the replica on c leaves for its other pool, got a rebuild in %q", name(got.place.Pool))
	}
}
