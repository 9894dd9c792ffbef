package health

import (
	"encoding/json"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/health/capacity"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/replica"
)

func (s *site) setRooms(rooms ...string) {
	for i, room := range rooms {
		s.node(i).Room = room
	}
}

// sharedRoom puts a and b, which have the volume vm1, into one room. It makes w a storage node in another.
func (s *site) sharedRoom() *Volume {
	s.setRooms("office", "office", "cellar")

	third := s.node(2)
	third.Role, third.NFS, third.Virtual, third.Pools = Storage, s.node(0).NFS, &VirtualView{}, []Pool{*s.pool(0)}
	s.pool(2).ID, s.pool(2).Node = ids.Pool(third.ID), third.ID

	v, used := s.volume("vm1", InSync, InSync), map[ids.Node][]replica.SpaceUsage{}
	for _, r := range v.Replicas {
		used[r.Node] = []replica.SpaceUsage{{Volume: v.ID, Pool: r.Pool, Data: 1 << 30}}
	}
	s.Used = capacity.UsedFrom(used)

	return v
}

func roomStates() []troubled {
	return []troubled{
		{"replicas that share a room", func(s *site) { s.sharedRoom() }},
		{"a replica on its way to another room", func(s *site) {
			s.record(s.sharedRoom(), func(c *catalog.Volume) {
				c.Replicas = append(c.Replicas, catalog.Place{Node: s.node(2).ID, Pool: s.pool(2).ID})
				c.Leaving = []catalog.LeavingReplica{{Node: s.node(1).ID, For: s.node(2).ID, Why: catalog.WhyAsked}}
			})
		}},
		{"a storage node without a room", func(s *site) { s.setRooms("office") }},
	}
}

func TestStatusReportsWhatStopsIfARoomFails(t *testing.T) {
	for want, rooms := range map[string][3]string{
		"": {},
		"If room x or y fails, no volume stops. This assumes that w is elsewhere.": {"x", "y", ""},
		"If room x, y or z fails, no volume stops.":                                {"x", "y", "z"},
		"If room x fails, everything stops: the votes that are left, 1 of 3, are no quorum. " +
			"If room y fails, no volume stops.": {"x", "y", "x"},
	} {
		s := newSite()
		s.setRooms(rooms[:]...)
		s.volume("vm1", InSync, InSync)

		if got := s.facts().RoomOutlook().Text; got != want {
			t.Errorf("rooms %q: expected %q, got %q", rooms, want, got)
		}
	}
}

func TestButtonAddsAMissingReplicaInAnotherRoom(t *testing.T) {
	for want, rooms := range map[string][]string{"w": {"x", "x", "y"}, "b": {"x", "y", "x"}} {
		s := newSite()
		s.sharedRoom()
		s.setRooms(rooms...)

		v := s.volume("vm2", InSync)
		v.Wanted = 2
		s.record(v, func(c *catalog.Volume) { c.Wanted = 2 })

		warnings := replicasMissing(s.facts())
		if len(warnings) != 1 {
			t.Fatalf("rooms %q: expected one warning, got %v", rooms, warnings)
		}

		body, err := json.Marshal(warnings[0].Alert().Remedy.Body)
		if err != nil || string(body) != `{"node":"`+want+`"}` {
			t.Errorf("rooms %q: expected a button that adds the replica on %s, got %s, %v", rooms, want, body, err)
		}
	}
}
