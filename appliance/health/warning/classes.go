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
	Kind: "volume-class", Level: Warn, Delay: 5, View: "volumes", Topic: disks, Cases: []Case{
		{"Too few nodes have space for a volume in its class.", "Add a pool of the class, or name another."}},
	Worse:    "The volume lacks a replica because of that.",
	severity: func(a ClassLack) int { return severityIf(a.Short) },
	brief: func(_ Subject, a ClassLack) Brief {
		return NewBrief("finds too little space in its class "+a.Class, "Add a disk of that class.",
			"pmsapp pool add PATH --node NODE --class", a.Class)
	},
	text: func(s Subject, a ClassLack) string {
		what := "cannot get to its class " + a.Class
		if a.Short {
			what = "gets no new replica in its class " + a.Class
		}
		return fmt.Sprintf("%s %s, which has space for %d of its %d replicas: add a pool (pmsapp pool add PATH "+
			"--node NODE --class %s), or let it use other pools (pmsapp volume set %s --class any)", s, what, a.Nodes,
			a.Wanted, a.Class, s.Name)
	},
	remedy: func(s Subject, _ ClassLack) *Remedy {
		return &Remedy{Label: "Allow any class", Command: "pmsapp volume set " + s.Name + " --class any",
			Body: Body{"class": "any"}, Path: pathOf("volumes", s) + "/class",
			Effect: "The volume stays where it is, and new replicas may be made in pools of any class."}
	},
	effect:   stopsNone + "Their data may be on slower disks, or have too few replicas.",
	resolved: "%s no longer lacks space in its class",
	buttons: func(Subject, ClassLack) []Button {
		return []Button{addDiskButton(""), remedyButton(), volumeButton()}
	},
})
