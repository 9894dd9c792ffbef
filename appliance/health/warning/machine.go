package warning

import (
	"cmp"
	"fmt"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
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

// steps returns the step that the check advises, as the given kind of step. There is none if it advises nothing.
func (a Finding) steps(as func(string, ...string) Step) []Step {
	if a.Todo == "" && a.Command == "" {
		return nil
	}

	return []Step{as(humanize.Capital(cmp.Or(a.Todo, "type this there")), a.Command)}
}

func checkMachineStep() Step { return briefly("See on that machine what to change", "pmsapp check") }

// Firewall warns that the firewall blocks a port that pmsApp needs. Its subject is a node.
var Firewall = declare(declaration[Finding]{
	Kind: "firewall", Level: Warn, Delay: 1, View: "nodes", Topic: network,
	Means: "The firewall of Proxmox blocks a port of a node.",
	describe: func(s Subject, a Finding) description {
		steps := append(a.steps(step), checkMachineStep())
		if a.Command != "" {
			steps = []Step{advise("Open the port on that host", a.Command)}
		}

		return description{
			summary: "blocks a port that pmsApp needs",
			who:     "the firewall of " + s.Name,
			text:    fmt.Sprintf("on %s, %s", s, a.Summary),
			steps:   steps,
		}
	},
	effect:   "Guests may lose their storage when this node has to take over.",
	resolved: "the firewall of %s no longer blocks that port",
})

// Machine warns that a machine has a risky setting. Its subject is a node.
var Machine = declare(declaration[Finding]{
	Kind: "machine", Level: Warn, Delay: 15, View: "nodes", Topic: service,
	Means: "A setting of a node's machine endangers the node or guests.",
	part:  func(a Finding) string { return a.About },
	describe: func(s Subject, a Finding) description {
		if s.Type == OfCluster { // All nodes have the uploaded certificate.
			return description{summary: a.Summary, text: a.Summary, steps: a.steps(advise)}
		}

		return description{
			summary: "has a risky setting",
			text:    fmt.Sprintf("on %s, %s", s, a.Summary),
			steps:   append(a.steps(step), checkMachineStep()),
		}
	},
	effect:   noneSoFar + "The setting may harm guests at a restart, or under load.",
	resolved: "a risky setting of %s is corrected",
})
