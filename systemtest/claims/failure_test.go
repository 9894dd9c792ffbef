package claims

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// failure is the death of one node, or of all running nodes of a room.
type failure struct {
	Nodes []string
	Room  string // empty if the nodes are not all that run in a room
}

func (f failure) kills(node string) bool { return slices.Contains(f.Nodes, node) }

// failures returns all that a site goes through, one after the other. The death of a room's only running node is also
// the failure of that room.
func (s shape) failures() (all []failure) {
	for _, victim := range s.Victims {
		if node := nodeName(victim); !s.isDead(node) {
			all = append(all, failure{Nodes: []string{node}})
		}
	}

	for _, room := range s.roomNames() {
		running := slices.DeleteFunc(s.nodesIn(room), s.isDead)

		if same := slices.IndexFunc(all, func(f failure) bool { return slices.Equal(f.Nodes, running) }); same >= 0 {
			all[same].Room = room
		} else if len(running) > 0 {
			all = append(all, failure{Nodes: running, Room: room})
		}
	}

	return all
}

// claim is what the status says of a failure.
type claim struct {
	failure

	Everything bool
	Volumes    []string
	Hosts      []api.HostLoss
}

func (f failure) claimIn(safety api.Safety) (claim, error) {
	if f.Room == "" {
		return f.claimOfNode(safety), nil
	}

	i := slices.IndexFunc(safety.IfRoomFails, func(r api.IfRoomFails) bool { return r.Room == f.Room })
	if i < 0 {
		return claim{}, fmt.Errorf("expected the status to say what stops if room %s fails, got %+v", f.Room, safety)
	}

	room := safety.IfRoomFails[i]
	ofRoom := claim{f, room.Everything, room.Volumes, room.Hosts}

	if ofNode := f.claimOfNode(safety); len(f.Nodes) == 1 && !reflect.DeepEqual(ofRoom, ofNode) {
		return claim{}, fmt.Errorf("expected one claim for a room and its only node, got %+v and %+v", ofRoom, ofNode)
	}

	return ofRoom, nil
}

func (f failure) claimOfNode(safety api.Safety) claim {
	for _, d := range safety.IfDies {
		if f.kills(d.Node) {
			return claim{f, d.Everything, d.Volumes, d.Hosts}
		}
	}

	return claim{failure: f}
}
