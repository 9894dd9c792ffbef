package warning

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/joinedpath"
)

// This file defines the warnings about disks.

// PoolUnused warns that a configured pool cannot be used. Its subject is a path in the configuration of a node.
var PoolUnused = declare(declaration[Report]{
	Kind: "pool-unused", Level: Warn, Delay: 15, View: "nodes", Topic: disks,
	Means: "A path in `pools` is missing, not empty, or a copy.",
	describe: func(s Subject, a Report) description {
		return description{
			summary: "is configured, but cannot be used",
			text:    fmt.Sprintf("%s is in the configuration, but is not used: %s", s, a.Summary),
			steps: []Step{
				briefly("Mount its disk, or take it out of pmsapp.toml. Then restart the node"),
				restartStep(s.Node),
			},
		}
	},
	effect:   stopsNone + "The space of that disk is not used.",
	resolved: "%s is in use, or no longer configured",
})

// Disk says which disk a warning is about.
type Disk struct {
	Node   string   `json:"node"`
	Name   string   `json:"disk"` // the kernel's name; empty: only its pool is known
	Model  string   `json:"model,omitempty"`
	Serial string   `json:"serial,omitempty"`
	Pools  []string `json:"pools,omitempty"` // the paths of the pools on it; none: it has only the state directory
}

// Key identifies the disk, even if the kernel gives it another name.
func (d Disk) Key() string { return cmp.Or(d.Serial, d.Name) }

// title names the disk with its node, model and serial number, so that an admin can find it in the machine.
func (d Disk) title() string {
	if label := strings.TrimSpace(d.Model + " " + d.Serial); label != "" {
		return fmt.Sprintf("disk %s of %s (%s)", d.Name, d.Node, label)
	}
	if d.Name == "" && len(d.Pools) > 0 {
		return fmt.Sprintf("the disk of pool %s on %s", d.Pools[0], d.Node)
	}
	return fmt.Sprintf("disk %s of %s", d.Name, d.Node)
}

// describe describes a disk that has to be replaced.
func (d Disk) describe(summary, text string) description {
	return description{summary: summary, who: "disk " + d.Name + " of " + d.Node, text: text, steps: d.replaceSteps()}
}

func (d Disk) replaceSteps() []Step {
	if len(d.Pools) == 0 {
		return []Step{advise("It has the node's state directory, so set up another machine, and replace the node",
			"pmsapp node replace "+d.Node+" NEW")}
	}

	replaceFirst := replaceCommand(Pool(d.Pools[0], d.Node))
	if joinedpath.Is(d.Pools[0]) {
		return []Step{
			advise("It is a part of a joined pool, so join new disks first, and then replace that pool", replaceFirst),
			step("Or move only its data (/usr/share/doc/pmsapp/NODES.md)"),
		}
	}

	old := textIf(d.Serial != "", "the one with the serial number "+d.Serial, "this one")
	all := []Step{advise("Add a new disk first, and then replace "+old, replaceFirst)}
	for _, path := range d.Pools[1:] {
		all = append(all, step("Replace its next pool, too", replaceCommand(Pool(path, d.Node))))
	}

	return all
}

// DiskFailure has the arguments of the warning DiskFailing.
type DiskFailure struct {
	Disk
	Faults  []string `json:"faults"`
	Repairs *Repairs `json:"repairs,omitempty"` // set if the warning rests on them, and not on the disk's own report
}

// DiskFailing warns that a disk is failing. Its subject is a node.
var DiskFailing = declare(declaration[DiskFailure]{
	Kind: "disk-failing", Level: Warn, Delay: 1, View: "nodes", Topic: disks,
	Means: "A disk [reports errors, or keeps needing repairs](METRICS.md#when-a-disk-counts-as-failing), and has to " +
		"be replaced.",
	part: DiskFailure.part,
	describe: func(_ Subject, a DiskFailure) description {
		d := a.describe("is failing", a.title()+" is failing: "+humanize.Listed(a.Faults, "and"))
		if a.Repairs != nil {
			d.steps = append(d.steps, step("If you have fixed another cause, such as bad memory, end the warning",
				"pmsapp warning acknowledge disk-failing"))
		}

		return d
	},
	effect:   noneSoFar + ifDiskDies,
	resolved: "the warning about a failing disk of %s has ended",
	causes: func(_ Subject, a DiskFailure, _ Dependencies) []ID {
		var all []ID
		for _, path := range a.Pools {
			all = append(all, PoolFailed.ID(Pool(path, a.Node)), Draining.ID(Pool(path, a.Node)))
		}

		return all
	},
	affects: func(_ Subject, a DiskFailure) []Subject { return a.subjects() },
	buttons: func(_ Subject, a DiskFailure) []Button { return a.replaceButtons() },
})

// Wear has the arguments of the warning DiskWorn.
type Wear struct {
	Disk
	Percent int64 `json:"wear_percent"`
}

// DiskWorn warns that an SSD is near the end of its rated life. Its subject is a node.
var DiskWorn = declare(declaration[Wear]{
	Kind: "disk-worn", Level: Warn, Delay: 15, View: "nodes", Topic: disks,
	Means: "An SSD has used 90 % of its rated life.", Example: Wear{Node: "NODE", Pools: []string{"OLD"}},
	Worse:    "The SSD has used all of its rated life.",
	part:     Wear.Key,
	severity: func(a Wear) int { return severityIf(a.Percent >= 100) },
	describe: func(_ Subject, a Wear) description {
		summary := fmt.Sprintf("has used %d %% of its rated life", a.Percent)

		return a.describe(summary, a.title()+" "+summary)
	},
	effect:   noneSoFar + ifDiskDies,
	resolved: "the warning about a worn disk of %s has ended",
	affects:  func(_ Subject, a Wear) []Subject { return a.subjects() },
	buttons:  func(_ Subject, a Wear) []Button { return a.replaceButtons() },
})

// WornPair has the arguments of the warning DisksWear.
type WornPair struct {
	First  Wear `json:"first"`
	Second Wear `json:"second"`
}

// DisksWear warns that two mirrored SSDs may wear out at the same time. Its subject is two nodes.
var DisksWear = declare(declaration[WornPair]{
	Kind: "disks-wear-together", Level: Warn, Delay: 15, View: "nodes", Topic: disks,
	Means: "Two mirrored SSDs are equally worn, by 70 % or more, so one has to be replaced early.", Example: None{},
	part: func(a WornPair) string { return a.First.Key() + " " + a.Second.Key() },
	describe: func(_ Subject, a WornPair) description {
		return a.First.describe("is as worn as its mirror on "+a.Second.Node+", so both may fail together",
			fmt.Sprintf("%s and %s mirror each other, and have used %d %% and %d %% of their rated lives, so they "+
				"may fail together unless the first is replaced early", a.First.title(), a.Second.title(),
				a.First.Percent, a.Second.Percent))
	},
	effect:   noneSoFar + "If both disks die together, the data that only they store is lost.",
	resolved: "two mirrored disks are no longer equally worn",
	affects:  func(_ Subject, a WornPair) []Subject { return append(a.First.subjects(), a.Second.subjects()...) },
	buttons: func(_ Subject, a WornPair) []Button {
		return append(a.First.replaceButtons(), a.Second.replaceButtons()...)
	},
})

// subjects returns the node and the pools of the disk.
func (d Disk) subjects() []Subject {
	all := []Subject{Node(d.Node)}
	for _, path := range d.Pools {
		all = append(all, Pool(path, d.Node))
	}

	return all
}

// replaceButtons has a button for each pool of the disk. A system disk is replaced with its node.
func (d Disk) replaceButtons() (all []Button) {
	if len(d.Pools) == 0 {
		return []Button{replaceNodeButton(d.Node)}
	}

	for _, path := range d.Pools {
		label := "Replace " + textIf(len(d.Pools) > 1, path, "the disk of "+d.Node) + "…"
		all = append(all, guideButton(label, "replace-disk", choices{"node": d.Node, "pool": path}))
	}

	return all
}
