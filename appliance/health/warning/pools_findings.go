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
	Kind: "pool-not-at-boot", Level: Warn, Delay: 15, View: "nodes", Topic: disks,
	Means: "A setting keeps the next boot from activating or mounting a pool's device.", Example: None{},
	describe: func(s Subject, a PoolFindings) description { return a.describe(s, "will be missing after a reboot") },
	effect:   noneSoFar + "If all nodes have this setting, guests stay off after a power cut.",
	resolved: "%s is no longer reported as missing after a reboot",
})

// PoolInactive warns that the disks of a pool are there, but that its device is not activated. It takes the place of
// PoolFailed, whose advice would give up an intact pool. Its subject is a pool.
var PoolInactive = declare(declaration[PoolFindings]{
	Kind: "pool-inactive", Level: Warn, Delay: 5, View: "nodes", Topic: disks,
	Means: "A pool's logical volume, array or zpool is not active.", Example: None{},
	describe: func(s Subject, a PoolFindings) description { return a.describe(s, "is not active") },
	effect:   stopsNone + "The data in this pool has one replica less until the pool is active.",
	resolved: "%s is no longer reported as inactive",
})

// FlushesIgnored warns that a layer answers flushes before the data is durable. Its subject is a pool, or the node
// whose state directory lies on that layer.
var FlushesIgnored = declare(declaration[PoolFindings]{
	Kind: "flushes-ignored", Level: Warn, Delay: 15, View: "nodes", Topic: disks,
	Means: "A setting lets a layer below a pool or `state` ignore flushes.", Example: None{},
	describe: func(s Subject, a PoolFindings) description {
		return a.describe(s, "has a setting that ignores flushes")
	},
	effect:   noneSoFar + "A power cut can lose writes that guests were told are safe.",
	resolved: "%s is no longer reported to ignore flushes",
})

func (a PoolFindings) describe(s Subject, summary string) description {
	machine := cmp.Or(s.Node, s.Name)

	var problems, commands []string
	var steps []Step
	for _, f := range a.Findings {
		problems = append(problems, f.Problem())
		commands = append(commands, f.Command)

		if f.Todo == "" {
			steps = append(steps, detail("Wait a moment, and look again", "pmsapp status --all"))
		} else {
			steps = append(steps, step("On "+machine+", "+f.Todo, f.Command))
		}
	}

	if len(commands) > 0 && !slices.Contains(commands, "") { // One line corrects all settings.
		steps = []Step{advise("Correct that on "+machine, commands...)}
	}

	return description{
		summary: summary,
		text: textIf(s.Type == OfNode, "the state directory of ", "") + s.String() + ": " +
			strings.Join(problems, ". Also, "),
		steps: steps,
	}
}
