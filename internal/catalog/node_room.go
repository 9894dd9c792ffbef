package catalog

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// maxRoomBytes bounds the name of a room.
const maxRoomBytes = 128

// SetRoom puts a node into a room, or with an empty Room into none. Rooms are compared byte by byte. The proposer
// settles the spelling, because the tables of Unicode differ between programs, and all nodes must apply a command
// alike.
type SetRoom struct {
	Node ids.Node `json:"Node"`
	Room string   `json:"Room"`
}

func (b SetRoom) apply(s *State, _ Command) (Result, error) {
	n, isKnown := s.Nodes[b.Node]
	if !isKnown {
		return Result{}, ErrNoNode
	}

	isBlank := func(r rune) bool { return r <= ' ' }
	if len(b.Room) > maxRoomBytes || !utf8.ValidString(b.Room) || strings.ContainsFunc(b.Room, isBlank) {
		return Result{}, invalid("a room is one word of at most %d bytes", maxRoomBytes)
	}

	n.Room = b.Room
	s.setNode(n)

	return Result{}, nil
}

// inheritedRoom returns the room of the identity that a new one replaces, because the machine has stayed where it was.
// The parameter before has the nodes from before that identity was removed.
func (s *State) inheritedRoom(before map[ids.Node]Node, former ids.Node) string {
	if n, isKnown := before[former]; isKnown {
		return n.Room
	}

	var rooms []string
	for id, n := range before {
		if _, stays := s.Nodes[id]; !stays && !slices.Contains(rooms, n.Room) {
			rooms = append(rooms, n.Room)
		}
	}

	if len(rooms) != 1 { // The machine is new, or has got the disks of several rooms.
		return ""
	}

	return rooms[0]
}

// Rooms has the room of each node that has one. A node without a room shares its failure domain with no other node.
type Rooms map[ids.Node]string

// Rooms returns the rooms of the nodes, or nil if no node has one.
func (s *State) Rooms() (rooms Rooms) {
	for id, n := range s.Nodes {
		if n.Room == "" {
			continue
		}

		if rooms == nil {
			rooms = Rooms{}
		}
		rooms[id] = n.Room
	}

	return rooms
}

// Shares tells whether a node is in one room with another node that has one of the places.
func (r Rooms) Shares(n ids.Node, places []Place) bool {
	return r[n] != "" && slices.ContainsFunc(places, func(p Place) bool { return p.Node != n && r[p.Node] == r[n] })
}

// Count returns over how many failure domains the places of a volume are spread.
func (r Rooms) Count(places []Place) (domains int) {
	for i, p := range places {
		if !r.Shares(p.Node, places[:i]) {
			domains++
		}
	}

	return domains
}
