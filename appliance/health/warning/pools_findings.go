package warning

import (
	"cmp"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// This file defines the warnings about the settings of a machine that endanger a pool, or keep it closed.

// PoolFinding is a setting of a machine that endangers a pool, or keeps it closed.
type PoolFinding = api.PoolFinding

// These are the kinds of such findings.
const (
	FindingNotAtBoot      = api.FindingNotAtBoot
	FindingInactive       = api.FindingInactive
	FindingIgnoresFlushes = api.FindingIgnoresFlushes
)

// PoolFindings has the arguments of these warnings. All findings are of one kind, and there is at least one.
type PoolFindings struct {
	Findings []api.PoolFinding `json:"findings"`
}

// PoolNotAtBoot warns that the next boot will not bring back a pool that works now. Its subject is a pool.
var PoolNotAtBoot = declare(declaration[PoolFindings]{
	Kind: "pool-not-at-boot", Level: Warn, Delay: 15, View: "nodes", Topic: disks, Cases: []Case{
		{"The next boot will not activate or mount a pool's device.", "The warning names the setting."}},
	brief:    func(s Subject, a PoolFindings) Brief { return a.brief(s, "will be missing after a reboot") },
	text:     poolFindingsText,
	effect:   noneSoFar + "If all nodes have this setting, guests stay off after a power cut.",
	resolved: "%s is no longer reported as missing after a reboot",
	steps:    poolFindingsSteps,
})

// PoolInactive warns that the disks of a pool are there, but that its device is not activated. It takes the place of
// PoolFailed, whose advice would give up an intact pool. Its subject is a pool.
var PoolInactive = declare(declaration[PoolFindings]{
	Kind: "pool-inactive", Level: Warn, Delay: 5, View: "nodes", Topic: disks, Cases: []Case{
		{"A pool's logical volume, array or zpool is not active.", "The warning has the command."}},
	brief:    func(s Subject, a PoolFindings) Brief { return a.brief(s, "is not active") },
	text:     poolFindingsText,
	effect:   stopsNone + "The data in this pool has one replica less until the pool is active.",
	resolved: "%s is no longer reported as inactive",
	steps:    poolFindingsSteps,
})

// FlushesIgnored warns that a layer answers flushes before the data is durable. Its subject is a pool, or the node
// whose state directory lies on that layer.
var FlushesIgnored = declare(declaration[PoolFindings]{
	Kind: "flushes-ignored", Level: Warn, Delay: 15, View: "nodes", Topic: disks, Cases: []Case{
		{"A layer below a pool or `state` ignores flushes.", "The warning names the setting."}},
	brief:    func(s Subject, a PoolFindings) Brief { return a.brief(s, "has a setting that ignores flushes") },
	text:     poolFindingsText,
	effect:   noneSoFar + "A power cut can lose writes that guests were told are safe.",
	resolved: "%s is no longer reported to ignore flushes",
	steps:    poolFindingsSteps,
})

func (a PoolFindings) brief(s Subject, summary string) Brief {
	var commands []string
	for _, f := range a.Findings {
		commands = append(commands, f.Command)
	}

	if len(commands) == 0 || slices.Contains(commands, "") {
		return NewBrief(summary, "Do what the details of the warning say.", "pmsapp status --all")
	}

	return NewBrief(summary, "Correct that on "+machineOf(s)+".", strings.Join(commands, " && "))
}

func machineOf(s Subject) string { return cmp.Or(s.Node, s.Name) }

func poolFindingsText(s Subject, a PoolFindings) string {
	text := s.String()
	if s.Type == OfNode {
		text = "the state directory of " + text
	}

	for i, f := range a.Findings {
		text += textIf(i == 0, ": ", ". Also, ") + f.Text()
	}

	return text
}

func poolFindingsSteps(s Subject, a PoolFindings) (steps []Step) {
	for _, f := range a.Findings {
		switch {
		case f.Todo == "":
			steps = append(steps, step("Wait a moment, and look again:", "pmsapp status --all"))
		case f.Command == "":
			steps = append(steps, step("On "+machineOf(s)+", "+f.Todo+"."))
		default:
			steps = append(steps, step("On "+machineOf(s)+", "+f.Todo+":", f.Command))
		}
	}

	return steps
}
