package warning

import (
	"fmt"
	"net/url"

	"github.com/pmsapp/pmsapp/internal/humanize"
)

// SharedRoom has the arguments of the warning RoomShared.
type SharedRoom struct {
	Volumes []string `json:"volumes"`
	Moving  bool     `json:"moving,omitempty"` // their moves to other rooms have begun
}

// RoomShared warns that volumes have two replicas in one room, although another room could take one.
var RoomShared = declare(declaration[SharedRoom]{
	Kind: "room-shared", Level: Warn, Delay: 15, View: "nodes", Topic: service, Cases: []Case{
		{"Replicas of a volume share a room, although another room could take one.", "Run `pmsapp pool rebalance`."}},
	Note: "It stays away while the other rooms are offline, have only slower disks, or would get 75 % full.",
	brief: func(_ Subject, a SharedRoom) Brief {
		if a.Moving {
			return SelfHealing("is moving replicas to other rooms")
		}

		return NewBrief("has volumes whose replicas share a room", "Spread them over the rooms.",
			"pmsapp pool rebalance")
	},
	text: func(_ Subject, a SharedRoom) string {
		return fmt.Sprintf("replicas of %s share a room%s", humanize.Names(a.Volumes), textIf(a.Moving,
			" until their moves have ended; pmsapp task list shows the progress",
			", although another room could take one: pmsapp pool rebalance spreads them"))
	},
	effect:   noneSoFar + "If that room fails, its volumes may stop, and a fire there may destroy them.",
	resolved: "no volume waits to be spread over rooms that can take it",
	affects:  func(_ Subject, a SharedRoom) []Subject { return volumesNamed(a.Volumes) },
	buttons: func(_ Subject, a SharedRoom) []Button {
		if a.Moving {
			return []Button{viewButton("Show the tasks", "tasks")}
		}

		return []Button{actionButton("rebalance")}
	},
})

// RoomUnset says that a storage node has no room, although other nodes have one. Its subject is the node.
var RoomUnset = declare(declaration[None]{
	Kind: "room-unset", Level: Info, Delay: 15, View: "nodes", Topic: inProgress, Cases: []Case{
		{"A storage node has no room, although other nodes have one.", "Set its room."}},
	brief: func(s Subject, _ None) Brief {
		return NewBrief("is not assigned to a room", "Set its room.", "pmsapp node set", s.Name, "--room WORD")
	},
	text: func(s Subject, _ None) string {
		return fmt.Sprintf("%s is not assigned to a room, so it counts as being in none of the others: "+
			"pmsapp node set %s --room WORD", s, s.Name)
	},
	effect:   noneSoFar + "If it stands beside another node, all replicas of a volume may be in one room.",
	resolved: "%s no longer needs its room to be set",
	buttons: func(s Subject, _ None) []Button {
		return []Button{viewButton("Show "+s.Name, "nodes/"+url.PathEscape(s.Name))}
	},
})
