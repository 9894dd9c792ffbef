package warning

import (
	"cmp"
	"fmt"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// This file defines the warnings for what `pmsapp check` finds on the machine of a running node.

// Finding has the arguments of the warnings Firewall and Machine.
type Finding struct {
	About   string `json:"about"` // as in the result of pmsapp check
	Summary string `json:"says"`
	Todo    string `json:"todo,omitempty"`
	Command string `json:"command,omitempty"` // what to type on that machine; Todo introduces it
}

// Findings has what `pmsapp check` has found on one machine, grouped by the kind of warning that reports it.
type Findings struct {
	Firewall []Finding `json:"firewall,omitempty"`
	Machine  []Finding `json:"machine,omitempty"`

	// StateFlushes has the layers below the state directory that ignore flushes.
	StateFlushes []api.PoolFinding `json:"state_flushes,omitempty"`
}

func findingText(s Subject, a Finding) string {
	text := fmt.Sprintf("on %s, %s", s, a.Summary)
	if a.Todo != "" {
		text += "; " + a.Todo
	}
	if a.Command != "" {
		text += ": " + a.Command
	}
	return text
}

// Firewall warns that the firewall blocks a port that pmsApp needs. Its subject is a node.
var Firewall = declare(declaration[Finding]{
	Kind: "firewall", Level: Warn, Delay: 1, View: "nodes", Topic: network, Cases: []Case{
		{"The firewall of Proxmox blocks a port of a node.", "The warning has the command."}},
	brief: func(s Subject, a Finding) Brief {
		return NewBrief("blocks a port that pmsApp needs", "Open the port there.", cmp.Or(a.Command, "pmsapp check")).
			WithSubject("the firewall of " + s.Name)
	},
	text:     findingText,
	effect:   "Guests may lose their storage when this node has to take over.",
	resolved: "the firewall of %s no longer blocks that port",
	steps:    findingSteps,
})

// Machine warns that a machine has a risky setting. Its subject is a node.
var Machine = declare(declaration[Finding]{
	Kind: "machine", Level: Warn, Delay: 15, View: "nodes", Topic: service, Cases: []Case{
		{"A setting of a node's machine endangers the node or guests.", "Run `pmsapp check` there."}},
	brief: func(Subject, Finding) Brief {
		return NewBrief("has a risky setting", "Check that machine, which shows what to change.",
			"pmsapp check")
	},
	text:     findingText,
	part:     func(a Finding) string { return a.About },
	effect:   noneSoFar + "The setting may harm guests at a restart, or under load.",
	resolved: "a risky setting of %s is corrected",
	steps:    findingSteps,
})

func findingSteps(s Subject, a Finding) []Step {
	node := cmp.Or(s.Name, "any node")
	if a.Command != "" {
		return []Step{step("Type this on "+node+":", a.Command)}
	}

	return []Step{
		step("On " + node + ", " + cmp.Or(a.Todo, "correct what the warning names") + "."),
		step("Then check the machine:", "pmsapp check"),
	}
}
