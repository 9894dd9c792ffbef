package warning

import (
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
	Kind: "room-shared", Level: Warn, Delay: 15, View: "nodes", Topic: service,
	Means:   "Replicas of a volume share a room, although another room could take one.",
	Example: SharedRoom{Volumes: []string{"NAME"}},
	Note:    "It stays away while the other rooms are offline, have only slower disks, or would get 75 % full.",
	describe: func(_ Subject, a SharedRoom) description {
		text := "replicas of " + humanize.Names(a.Volumes) + " share a room"
		if a.Moving {
			return description{
				summary:       "is moving replicas to other rooms",
				text:          text + " until their moves have ended",
				steps:         []Step{step("See the progress", "pmsapp task list")},
				isSelfHealing: true,
			}
		}

		return description{
			summary: "has volumes whose replicas share a room",
			text:    text + ", although another room could take one",
			steps:   []Step{advise("Spread them over the rooms", "pmsapp pool rebalance")},
		}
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
	Kind: "room-unset", Level: Info, Delay: 15, View: "nodes", Topic: inProgress,
	Means: "A storage node has no room, although others have one.",
	describe: func(s Subject, _ None) description {
		return description{
			summary: "is not assigned to a room",
			text:    s.String() + " is not assigned to a room, so it counts as being in none of the others",
			steps:   []Step{advise("Set its room", "pmsapp node set "+s.Name+" --room WORD")},
		}
	},
	effect:   noneSoFar + "If it stands beside another node, all replicas of a volume may be in one room.",
	resolved: "%s no longer needs its room to be set",
	buttons: func(s Subject, _ None) []Button {
		return []Button{viewButton("Show "+s.Name, "nodes/"+url.PathEscape(s.Name))}
	},
})
