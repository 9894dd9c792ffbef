package health

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/whatif"
)

// RoomOutlook says what stops if a room fails. It is zero if no node has a room, or if this node does not lead.
type RoomOutlook struct {
	Impacts []whatif.RoomImpact
	Losses  map[string][]whatif.PathLoss // by room: the hosts that would lose further volumes, for want of a path
	Text    string
}

// RoomOutlook says what stops if a room fails. Only the leader knows which replicas are good.
func (f Facts) RoomOutlook() RoomOutlook {
	if !f.Leading || f.State.Rooms() == nil {
		return RoomOutlook{}
	}

	c := f.WhatIfCluster()
	impacts := c.RoomImpacts()
	if len(impacts) == 0 {
		return RoomOutlook{}
	}

	votes, _ := c.Votes()

	losses := map[string][]whatif.PathLoss{}

	var sentences, harmless []string
	for _, impact := range impacts {
		losses[impact.Room] = f.lossesWithRoom(impact)

		if effect := f.effectOfRoom(impact, votes, losses[impact.Room]); effect != "" {
			sentences = append(sentences, fmt.Sprintf("If room %s fails, %s.", impact.Room, effect))
		} else {
			harmless = append(harmless, impact.Room)
		}
	}

	if len(harmless) > 0 {
		sentences = append(sentences, fmt.Sprintf("If room %s fails, no %svolume stops.",
			humanize.Listed(harmless, "or"), furtherIf(len(c.Evaluate().Stopped) > 0)))
	}

	if outside := f.nodesOutsideRooms(); len(outside) > 0 {
		sentences = append(sentences, fmt.Sprintf("This assumes that %s %s elsewhere.", humanize.Listed(outside, "and"),
			humanize.Plural(outside, "is", "are")))
	}

	return RoomOutlook{Impacts: impacts, Losses: losses, Text: strings.Join(sentences, " ")}
}

func furtherIf(someHaveStopped bool) string {
	if someHaveStopped {
		return "further "
	}

	return ""
}

// lossesWithRoom returns the paths that are lost with a room, although their volumes go on.
func (f Facts) lossesWithRoom(impact whatif.RoomImpact) []whatif.PathLoss {
	var failed []string
	for _, n := range f.Nodes {
		if n.Room == impact.Room {
			failed = append(failed, n.Name)
		}
	}

	return slices.DeleteFunc(f.WhatIfCluster().Losses(whatif.Stop(failed...)), func(l whatif.PathLoss) bool {
		return impact.Everything || slices.Contains(impact.Volumes, l.Volume)
	})
}

// effectOfRoom returns a clause that says what stops and who loses a path, or "" if the failure of a room is harmless.
func (f Facts) effectOfRoom(impact whatif.RoomImpact, votes int, losses []whatif.PathLoss) string {
	stops := f.stoppedByRoom(impact, votes)
	if len(losses) == 0 {
		return stops
	}

	who, _ := f.whoLoses(losses)
	if stops == "" {
		return who
	}

	return stops + ", and " + who
}

// stoppedByRoom returns a clause that says what the failure of a room stops, or "" if it stops nothing.
func (f Facts) stoppedByRoom(impact whatif.RoomImpact, votes int) string {
	switch {
	case impact.Everything && impact.VotesLeft <= votes/2:
		return fmt.Sprintf("everything stops: the votes that are left, %d of %d, are no quorum",
			impact.VotesLeft, votes)
	case impact.Everything:
		return "everything stops: no node that is left can lead"
	case len(impact.Volumes) > 0:
		names := f.guestNames(impact.Volumes)
		return listSome(names) + humanize.Plural(names, " stops", " stop")
	}

	return ""
}

// nodesOutsideRooms names the nodes that have no room.
func (f Facts) nodesOutsideRooms() (names []string) {
	for _, n := range f.Nodes {
		if n.Room == "" {
			names = append(names, n.Name)
		}
	}

	return names
}
