package whatif

import "slices"

// RoomImpact says what stops if all nodes of a room fail now.
type RoomImpact struct {
	Room       string
	Everything bool     // no volume is served until the room is back
	Volumes    []string // otherwise: the volumes that no node elsewhere can serve
	VotesLeft  int      // the votes of the living nodes elsewhere
}

// AfterRoomFailure returns the cluster after all nodes of a room have failed. They keep their votes and replicas.
func (c Cluster) AfterRoomFailure(room string) Cluster {
	for _, n := range c.Nodes {
		if n.Room != "" && n.Room == room {
			c = c.AfterFailure(n.Name)
		}
	}

	return c
}

// RoomImpacts has an entry for each room with a living node, sorted by name, even if its failure would stop nothing.
// It is empty if no node can lead now.
func (c Cluster) RoomImpacts() (all []RoomImpact) {
	var rooms []string
	for _, n := range c.Nodes {
		if n.Alive && n.Room != "" && !slices.Contains(rooms, n.Room) {
			rooms = append(rooms, n.Room)
		}
	}

	if len(rooms) == 0 || !c.canElect() {
		return nil
	}

	slices.Sort(rooms)

	for _, room := range rooms {
		after := c.AfterRoomFailure(room)
		impact := RoomImpact{Room: room, Everything: !after.canElect()}
		_, impact.VotesLeft = after.Votes()

		if !impact.Everything {
			impact.Volumes = c.Stops(after)
		}

		all = append(all, impact)
	}

	return all
}
