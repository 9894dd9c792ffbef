package health

import (
	"fmt"
	"strings"

	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/whatif"
)

// RoomOutlook says what stops if a room fails. It is zero if no node has a room, or if this node does not lead.
type RoomOutlook struct {
	Impacts []whatif.RoomImpact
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

	var sentences, harmless []string
	for _, impact := range impacts {
		if stops := f.stoppedByRoom(impact, votes); stops != "" {
			sentences = append(sentences, fmt.Sprintf("If room %s fails, %s.", impact.Room, stops))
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

	return RoomOutlook{Impacts: impacts, Text: strings.Join(sentences, " ")}
}

func furtherIf(someHaveStopped bool) string {
	if someHaveStopped {
		return "further "
	}

	return ""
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
