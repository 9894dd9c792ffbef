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
	Kind: "pool-unused", Level: Warn, Delay: 15, View: "nodes", Topic: disks, Cases: []Case{
		{Means: "A path in `pools` is missing, not empty, or a copy."}},
	brief: func(Subject, Report) Brief {
		return NewBrief("is configured, but cannot be used",
			"Mount its disk, or take it out of pmsapp.toml. Then restart the node.")
	},
	text: func(s Subject, a Report) string {
		return s.String() + " is in the configuration, but is not used: " + a.Summary
	},
	effect:   stopsNone + "The space of that disk is not used.",
	resolved: "%s is in use, or no longer configured",
	steps: func(s Subject, _ Report) []Step {
		return []Step{
			step("Mount the disk of " + s.Name + " " +
				"on " + s.Node + `, or take the path out of "pools" in pmsapp.toml there.`),
			restartStep(s.Node),
		}
	},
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

// todo returns the advice on how to replace the disk, with the CLI commands.
func (d Disk) todo() string {
	if len(d.Pools) == 0 {
		return "it has the node's state directory, so set up another machine, and run pmsapp node replace " +
			d.Node + " NEW"
	}
	if joinedpath.Is(d.Pools[0]) {
		pool := Pool(d.Pools[0], d.Node)

		return "it is a part of a joined pool, so join new disks, and run " + replaceCommand(pool) +
			"; or move only its data (/usr/share/doc/pmsapp/NODES.md)"
	}

	commands := make([]string, len(d.Pools))
	for i, path := range d.Pools {
		commands[i] = fmt.Sprintf("pmsapp pool replace %s %s NEW", d.Node, humanize.Word(path))
	}
	return "add a new disk, and run " + humanize.Listed(commands, "and")
}

// replace returns the Brief of a disk that has to be replaced.
func (d Disk) replace(summary string) Brief {
	b := NewBrief(summary, "It is the system disk, so replace the node.", "pmsapp node replace", d.Node, "NEW")
	if len(d.Pools) > 0 {
		b = NewBrief(summary, "Add a new disk first, and then replace "+
			textIf(d.Serial != "", "the one with the serial number "+d.Serial, "this one")+".",
			"pmsapp pool replace", d.Node, humanize.Word(d.Pools[0]), "NEW")
	}
	if len(d.Pools) > 0 && joinedpath.Is(d.Pools[0]) {
		b.Do = "It is a part of a joined pool. Join new disks first, and then replace that pool."
	}
	return b.WithSubject("disk " + d.Name + " of " + d.Node)
}

// DiskFailure has the arguments of the warning DiskFailing.
type DiskFailure struct {
	Disk
	Faults  []string `json:"faults"`
	Repairs *Repairs `json:"repairs,omitempty"` // set if the warning rests on them, and not on the disk's own report
}

// DiskFailing warns that a disk is failing. Its subject is a node.
var DiskFailing = declare(declaration[DiskFailure]{
	Kind: "disk-failing", Level: Warn, Delay: 1, View: "nodes", Topic: disks, Cases: []Case{
		{"A disk [reports errors, or keeps needing repairs](METRICS.md#when-a-disk-counts-as-failing).",
			"`pmsapp pool replace NODE OLD NEW`"}},
	part: DiskFailure.part,
	brief: func(_ Subject, a DiskFailure) Brief {
		return a.replace("is failing")
	},
	text: func(_ Subject, a DiskFailure) string {
		return fmt.Sprintf("%s is failing: %s; %s%s", a.title(), humanize.Listed(a.Faults, "and"), a.todo(),
			a.otherCause())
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
	Kind: "disk-worn", Level: Warn, Delay: 15, View: "nodes", Topic: disks, Cases: []Case{
		{"An SSD has used 90 % of its rated life.", "`pmsapp pool replace NODE OLD NEW`"}},
	Worse:    "The SSD has used all of its rated life.",
	part:     Wear.Key,
	severity: func(a Wear) int { return severityIf(a.Percent >= 100) },
	brief: func(_ Subject, a Wear) Brief {
		return a.replace(fmt.Sprintf("has used %d %% of its rated life", a.Percent))
	},
	text: func(_ Subject, a Wear) string {
		return fmt.Sprintf("%s has used %d %% of its rated life; %s", a.title(), a.Percent, a.todo())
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
	Kind: "disks-wear-together", Level: Warn, Delay: 15, View: "nodes", Topic: disks, Cases: []Case{
		{"Two mirrored SSDs are equally worn, by 70 % or more.", "Replace one of them early."}},
	part: func(a WornPair) string { return a.First.Key() + " " + a.Second.Key() },
	brief: func(_ Subject, a WornPair) Brief {
		return a.First.replace("is as worn as its mirror on " + a.Second.Node + ", so both may fail together")
	},
	text: func(_ Subject, a WornPair) string {
		return fmt.Sprintf("%s and %s mirror each other, and have used %d %% and %d %% of their rated lives, so they "+
			"may fail together; replace one early: %s", a.First.title(), a.Second.title(), a.First.Percent,
			a.Second.Percent, a.First.todo())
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
