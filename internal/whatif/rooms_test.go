package whatif

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

// twoRooms returns the nodes a1 and a2 in room a, b1 and b2 in room b, and a witness. One volume is on these nodes.
func twoRooms(witnessRoom string, nodes ...string) Cluster {
	c := Cluster{Nodes: []Node{{Name: "w", Alive: true, Votes: true, Room: witnessRoom}},
		Volumes: []Volume{{Name: "v"}}}
	for _, name := range []string{"b1", "b2", "a1", "a2"} {
		c.Nodes = append(c.Nodes, Node{Name: name, Alive: true, Votes: true, Serves: true, Room: name[:1]})
	}

	for _, name := range nodes {
		c.Volumes[0].Replicas = append(c.Volumes[0].Replicas, Replica{Node: name, Good: true})
	}

	return c
}

func TestFailureOfARoomCountsReplicasAndVotes(t *testing.T) {
	harmless := []RoomImpact{{Room: "a", VotesLeft: 3}, {Room: "b", VotesLeft: 3}}

	for name, test := range map[string]struct {
		cluster Cluster
		want    []RoomImpact
	}{
		"a replica in each room": {twoRooms("", "a1", "b1"), harmless},
		"the witness in a third room": {twoRooms("c", "a1", "b1"),
			append(harmless, RoomImpact{Room: "c", VotesLeft: 4})},
		"both replicas in one room": {twoRooms("", "a1", "a2"),
			[]RoomImpact{{Room: "a", Volumes: []string{"v"}, VotesLeft: 3}, harmless[1]}},
		"the witness in one of the rooms": {twoRooms("a", "a1", "b1"),
			[]RoomImpact{{Room: "a", Everything: true, VotesLeft: 2}, harmless[1]}},
		"one room has failed": {twoRooms("", "a1", "b1").AfterRoomFailure("b"),
			[]RoomImpact{{Room: "a", Everything: true, VotesLeft: 1}}},
		"no quorum": {twoRooms("a", "a1", "b1").AfterRoomFailure("a"), nil},
	} {
		if diff := cmp.Diff(test.want, test.cluster.RoomImpacts()); diff != "" {
			t.Errorf("%s: the impacts differ (-want +got):\n%s", name, diff)
		}
	}
}
