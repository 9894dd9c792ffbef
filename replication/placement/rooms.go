package placement

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// RoomRule prefers the nodes in whose room a volume has no replica (docs/adr/rooms.md). It never rules a pool out: two
// replicas in one room are better than one. The zero value suits a cluster without rooms.
type RoomRule struct {
	Rooms catalog.Rooms
	// Instead is the node whose replica the new one replaces. It is zero for a new volume and a further replica.
	Instead ids.Node
}

// Shares tells whether a new replica on a node would be in one room with a replica that stays.
func (r RoomRule) Shares(v *catalog.Volume, n ids.Node) bool {
	if r.Rooms[n] == "" {
		return false
	}

	others := slices.DeleteFunc(v.StayingPlaces(), func(p catalog.Place) bool { return p.Node == r.Instead })

	return r.Rooms.Shares(n, others)
}

// roomRank returns a function that orders the pools of other rooms first; the lowest number is the best. But a pool
// that would be full with the replica's data comes after all that would not. If no pool shares a room with a replica,
// all have the same rank.
func roomRank(options []Option) func(Option) int {
	matters := slices.ContainsFunc(options, func(o Option) bool { return o.SharesRoom })

	return func(o Option) (rank int) {
		if matters && o.Free-o.Reserved <= o.Takes {
			rank = 2
		}
		if o.SharesRoom {
			rank++
		}

		return rank
	}
}

// occupyRoom notes in the options that a room has got a replica.
func occupyRoom(options []Option, room string) {
	for i, o := range options {
		options[i].SharesRoom = o.SharesRoom || room != "" && o.Room == room
	}
}
