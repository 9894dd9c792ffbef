package warning

import "fmt"

// ClassLack has the arguments of the warning VolumeClass.
type ClassLack struct {
	Class  string `json:"class"`
	Nodes  int    `json:"nodes"`           // how many nodes have a replica in the class, or space for one
	Wanted int    `json:"wanted"`          // how many replicas the volume is to have
	Short  bool   `json:"short,omitempty"` // the volume lacks a replica, for which another class would have space
}

// VolumeClass warns that too few nodes have space for a volume in its class of pools. Its subject is a volume.
var VolumeClass = declare(declaration[ClassLack]{
	Kind: "volume-class", Level: Warn, Delay: 5, View: "volumes", Topic: disks,
	Means: "Too few nodes have space for a volume in its class.", Example: ClassLack{Class: "CLASS"},
	Worse:    "The volume lacks a replica because of that.",
	severity: func(a ClassLack) int { return severityIf(a.Short) },
	describe: func(s Subject, a ClassLack) description {
		what := textIf(a.Short, "gets no new replica in", "cannot get to")

		return description{
			summary: "finds too little space in its class " + a.Class,
			text: fmt.Sprintf("%s %s its class %s, which has space for %d of its %d replicas", s, what, a.Class,
				a.Nodes, a.Wanted),
			steps: []Step{
				advise("Add a disk of that class", "pmsapp pool add PATH --node NODE --class "+a.Class),
				step("Or let it use other pools", "pmsapp volume set "+s.Name+" --class any").withRemedy(Remedy{
					Label: "Allow any class", Path: pathOf("volumes", s) + "/class", Body: Body{"class": "any"},
					Effect: "The volume stays where it is, and new replicas may be made in pools of any class."}),
			},
		}
	},
	effect:   stopsNone + "Their data may be on slower disks, or have too few replicas.",
	resolved: "%s no longer lacks space in its class",
	buttons: func(Subject, ClassLack) []Button {
		return []Button{addDiskButton(""), remedyButton(), volumeButton()}
	},
})
