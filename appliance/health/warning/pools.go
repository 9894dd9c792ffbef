package warning

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/joinedpath"
)

// This file defines the warnings about pools.

// NoPool warns that a storage node has no pool. Its subject is a node.
var NoPool = declare(declaration[None]{
	Kind: "no-pool", Level: Warn, Delay: 15, View: "nodes", Topic: disks,
	Means: "A storage node has no pool.",
	describe: func(s Subject, _ None) description {
		return description{
			summary: "has no disk for volumes",
			text:    s.String() + " has no pool, so it can hold no volume",
			steps: []Step{
				advise("Add a disk, or an empty directory on one",
					"pmsapp pool add PATH --node "+s.Name).withRemedy(Remedy{
					Label: "Add a pool", Path: "/v1/pools", Body: Body{"node": s.Name}, Needs: "path",
					Effect: "The node stores replicas there."}),
			},
		}
	},
	effect:   stopsNone + "That node can store no replica of their disks.",
	resolved: "%s has a disk for volumes",
	causes: func(s Subject, _ None, d Dependencies) []ID {
		// A node briefly has no pool while a dead disk is replaced at the same path.
		return d.ReplacementsOn(s.Name)
	},
	buttons: func(s Subject, _ None) []Button { return []Button{addDiskButton(s.Name)} },
})

// DiskFault has the arguments of the warning PoolFailed.
type DiskFault struct {
	Error string    `json:"error,omitempty"` // empty: the pool is absent
	Since time.Time `json:"since,omitzero"`  // when its disk began to fail or hang; zero: it does neither
	// Removable says that the pool has no replicas, and that its node has other pools.
	Removable bool `json:"removable,omitempty"`
}

// PoolFailed warns that the disk of a pool is missing, or has failed. Its subject is a pool.
var PoolFailed = declare(declaration[DiskFault]{
	Kind: "pool-failed", Level: Warn, Delay: 5, View: "nodes", Topic: disks,
	Means:    "The disk of a pool is missing, fails, hangs or is corrupt.",
	Note:     "A pool without replicas can be removed instead.",
	describe: describeDiskFault,
	isByHand: true,
	effect:   stopsNone + "The data on this disk has one replica less until the disk is back or replaced.",
	resolved: "%s works again",
	causes:   func(s Subject, _ DiskFault, d Dependencies) []ID { return d.FaultsBelow(s) },
	buttons: func(s Subject, _ DiskFault) []Button {
		return Disk{Node: s.Node, Pools: []string{s.Name}}.replaceButtons()
	},
})

func describeDiskFault(s Subject, a DiskFault) description {
	d := description{
		summary: "has failed",
		text:    fmt.Sprintf("%s: %s since %s", s, a.Error, second(a.Since)),
		steps: []Step{
			step("Check the disk (dmesg, smartctl -a): if it recovers, a restart of the node is enough"),
			readKernelLogStep(s.Node),
		},
	}

	if a.Since.IsZero() {
		d.summary = textIf(a.Error == "", "is missing", "cannot be opened")
		d.text = s.String() + ": " + cmp.Or(a.Error, "its disk is missing; the node finds it by itself when it is back")
		d.steps = []Step{advise("Plug the disk in, or mount it"), readKernelLogStep(s.Node)}
	}

	remove, replace := "Remove the disk", "Replace the disk"
	if a.Since.IsZero() {
		remove, replace = "If it is dead, remove it", "If it is dead, replace it"
	}

	switch {
	case joinedpath.Is(s.Name):
		d.summary = "has failed"
		d.steps = []Step{
			readKernelLogStep(s.Node),
			step("If a disk was only unplugged, connect it, and restart the machine"),
			advise("If one of its disks is dead, remove the pool, and then join the others again", removeCommand(s)),
			step("Name its good disks and a new one", "pmsapp pool join "+s.Node+" DISK DISK"),
		}
	case a.Removable:
		d.steps = append(d.steps, advise(remove, removeCommand(s)),
			step("Or replace it, although it has no replicas", replaceCommand(s)))
	default:
		d.steps = append(d.steps, advise(replace, replaceCommand(s)))
	}

	return d
}

func removeCommand(s Subject) string {
	return "pmsapp pool remove " + s.Node + " " + humanize.Word(s.Name)
}

func replaceCommand(s Subject) string {
	return fmt.Sprintf("pmsapp pool replace %s %s NEW", s.Node, humanize.Word(s.Name))
}

// FreeSpace has the arguments of the warning PoolFull.
type FreeSpace struct {
	Free   int64 `json:"free"`             // bytes
	Urgent bool  `json:"urgent,omitempty"` // next to nothing is free
	Relief
}

// PoolFull warns that a pool is full or almost full. Its subject is a pool.
var PoolFull = declare(declaration[FreeSpace]{
	Kind: "pool-full", Level: Critical, Delay: 1, View: "nodes", Topic: disks,
	Means:    "Less than 2 % of a pool is [free](RECOVERY.md#a-pool-is-full).",
	Note:     "It ends at 4 %.",
	Worse:    "Less than 0.5 % of the pool is free.",
	severity: func(a FreeSpace) int { return severityIf(a.Urgent) },
	describe: func(s Subject, a FreeSpace) description {
		return a.describe("is almost full", s.String()+textIf(a.Free < 1<<20, " is full",
			" is almost full: "+humanize.Bytes(a.Free)+" are free"))
	},
	effect:   whenFull,
	resolved: "%s is no longer almost full",
	causes:   func(s Subject, _ FreeSpace, d Dependencies) []ID { return d.ShortagesBelow(s) },
	buttons:  func(s Subject, a FreeSpace) []Button { return a.buttons(s) },
})

// FillLevel has the arguments of PoolLow.
type FillLevel struct {
	Percent int64 `json:"percent"` // how full the pool is
	Free    int64 `json:"free"`    // bytes
	Relief
}

// PoolLow warns that a pool is low on space, before it is almost full. Its subject is a pool.
var PoolLow = declare(declaration[FillLevel]{
	Kind: "pool-low", Level: Warn, Delay: 5, View: "nodes", Topic: disks,
	Means: "A pool is at least 85 % full.", Example: None{},
	Note: "It ends below 83 %.",
	describe: func(s Subject, a FillLevel) description {
		summary := fmt.Sprintf("is %d %% full", a.Percent)

		return a.describe(summary, fmt.Sprintf("%s %s: %s are free", s, summary, humanize.Bytes(a.Free)))
	},
	effect:   noneSoFar + whenFull,
	resolved: "%s has more free space again",
	causes: func(s Subject, _ FillLevel, d Dependencies) []ID {
		return append(d.ShortagesBelow(s), PoolFull.ID(s), Draining.ID(s), Draining.ID(Node(s.Node)), PoolFills.ID(s))
	},
	buttons: func(s Subject, a FillLevel) []Button { return a.buttons(s) },
})

// Forecast has the arguments of the warning PoolFills.
type Forecast struct {
	Days   int64 `json:"days_left"`
	Growth int64 `json:"growth_per_day"`   // bytes
	Free   int64 `json:"free"`             // bytes
	Urgent bool  `json:"urgent,omitempty"` // only a few days are left
	Relief
}

// PoolFills warns that a pool will soon be full at its present growth. Its subject is a pool.
var PoolFills = declare(declaration[Forecast]{
	Kind: "pool-fills", Level: Warn, Delay: 5, View: "nodes", Topic: disks,
	Means: "A pool will be full within two weeks.", Example: None{},
	Note:     "It begins when 25 % are free, and ends at 30 % or 18 days. A single big copy does not count.",
	Worse:    "The pool will be full within three days.",
	severity: func(a Forecast) int { return severityIf(a.Urgent) },
	describe: func(s Subject, a Forecast) description {
		summary := "will be full in about " + textIf(a.Days > 1, fmt.Sprint(a.Days, " days"), "a day")

		return a.describe(summary, fmt.Sprintf("%s %s: it fills by %s a day, and has %s left", s, summary,
			humanize.GiB(a.Growth), humanize.GiB(a.Free)))
	},
	effect:   noneSoFar + whenFull,
	resolved: "%s no longer fills up fast",
	causes:   func(s Subject, _ Forecast, d Dependencies) []ID { return append(d.ShortagesBelow(s), PoolFull.ID(s)) },
	buttons:  func(s Subject, a Forecast) []Button { return a.buttons(s) },
})

// PoolPlace warns that a pool is in a bad location, such as the system disk. Its subject is a pool.
var PoolPlace = declare(declaration[Report]{
	Kind: "pool-place", Level: Info, Delay: 15, View: "nodes", Topic: disks,
	Means: "A pool is in memory or a container's layer, copies on write, or has no bounds on the system's disk.",
	Note:  "New replicas go there last.",
	describe: func(s Subject, a Report) description {
		return description{
			summary: "is in a place that is not meant for data",
			text:    s.String() + ": " + a.Summary,
			steps:   []Step{briefly("Move it to a disk of its own", replaceCommand(s))},
		}
	},
	effect:   stopsNone + "Their replicas there may be slow, or get lost.",
	resolved: "%s is in a good place now",
	buttons: func(s Subject, _ Report) []Button {
		return []Button{guideButton("Move it to another disk…", "replace-disk",
			choices{"node": s.Node, "pool": s.Name})}
	},
})

// Drain has the arguments of the warning Draining.
type Drain struct {
	Left    int      `json:"left"`              // how many replicas of the node still have to move
	NoSpace []string `json:"no_room,omitempty"` // the volumes for which no other node has space
	Largest int64    `json:"largest,omitempty"` // the space that the largest of them needs, in bytes
	Trash   []string `json:"trash,omitempty"`   // the deleted volumes that have replicas there

	Finishes bool     `json:"finishes,omitempty"` // the leader removes the pool or the node when it is empty
	IsGone   bool     `json:"gone,omitempty"`     // the pool is removed, and its replicas are still being rebuilt
	HeldUp   []string `json:"held_up,omitempty"`  // what blocks the leader, as sentences for the admin

	IsReplaced bool `json:"replaced,omitempty"` // the admin has ordered a replacement, and not only a removal
	Percent    int  `json:"percent,omitempty"`  // how much of the data has been copied; 0: none, or it is not known
}

// Draining reports that replicas are being moved off a node or a pool. Its subject is a node or a pool.
var Draining = declare(declaration[Drain]{
	Kind: "draining", Level: Info, Delay: 15, View: "nodes", Topic: inProgress,
	Means: "Replicas are being moved off a node or a pool.", Example: None{},
	Note:     "`--cancel` ends that. If nothing moves, look for the event `replica-stuck`.",
	Worse:    "No other node has space for a replica.",
	severity: func(a Drain) int { return severityIf(len(a.NoSpace)+len(a.HeldUp) > 0) },
	describe: describeDrain,
	effect:   stopsNone + "They may be slower while their data is copied.",
	resolved: "%s is no longer being emptied",
	causes:   func(s Subject, _ Drain, _ Dependencies) []ID { return []ID{PoolFailed.ID(s), NodeOffline.ID(s)} },
	buttons: func(s Subject, a Drain) []Button {
		addSpace := addDiskButton("").onlyIf(len(a.NoSpace) > 0)

		switch {
		case a.IsReplaced && s.Type == OfNode:
			return []Button{guideButton("Show the progress", "replace-node", choices{"node": s.Name}), addSpace}
		case a.IsReplaced:
			return []Button{guideButton("Show the progress", "replace-disk", choices{"node": s.Node, "pool": s.Name}),
				addSpace}
		case s.Type != OfNode:
			return []Button{tasksButton().onlyIf(a.Finishes), viewButton("Show the pools", "nodes"), addSpace}
		}

		label := textIf(a.Left > 0, "Show the progress", "Remove "+s.Name+"…")
		return []Button{guideButton(label, "remove-node", choices{"node": s.Name}), actionButton("cancel-drain"),
			addSpace}
	},
})

func describeDrain(s Subject, a Drain) description {
	remove, drain := "pmsapp node remove "+s.Name, "pmsapp node drain "+s.Name
	if s.Type == OfPool {
		remove, drain = removeCommand(s), "pmsapp pool evacuate "+s.Node+" "+humanize.Word(s.Name)
	}

	d := description{text: a.text(s)}
	cancel := step("Or cancel that, and keep it in use", drain+" --cancel")

	switch {
	case len(a.NoSpace) > 0:
		d.summary = "cannot be emptied, because no other pool has space"
		d.steps = []Step{advise("Add a disk or a node", "pmsapp pool add PATH --node NODE"), cancel}
	case len(a.HeldUp) > 0:
		d.summary = "is being " + a.verb() + ", but that is held up"
		d.steps = []Step{briefly("Check what it waits for", "pmsapp task list"),
			step("To end the wait, cancel it", drain+" --cancel")}
	case a.Left > 0 || a.Finishes:
		d.summary, d.isSelfHealing = a.Progress(), true
	default:
		d.summary = textIf(s.Type == OfPool, "is empty", "is drained, and gets no replicas")
		d.steps = []Step{advise("Remove it, unless it is to stay in use", remove), cancel}
	}

	return d
}

// text says how far the drain is, and what it waits for.
func (a Drain) text(s Subject) string {
	left := textIf(a.Left == 1, "1 replica is left", fmt.Sprintf("%d replicas are left", a.Left))

	text := fmt.Sprintf("%s is being drained: %s", s, left)
	if s.Type == OfPool {
		text = fmt.Sprintf("%s is being evacuated: %s on the node's evacuated pools", s, left)
	}

	text += a.obstacles()
	if a.IsGone {
		text = s.String() + " is removed, and its replicas are being rebuilt"
	} else if a.Finishes {
		text += "; the leader removes it when it is empty"
	}

	if len(a.HeldUp) > 0 && (len(a.NoSpace) == 0 || len(a.HeldUp) > 1) { // the lack of space is in the text already
		text += ". It waits: " + strings.Join(a.HeldUp, "; ")
	}

	return text
}

// verb says what is being done to the node or the pool.
func (a Drain) verb() string {
	return textIf(a.IsReplaced, "replaced", textIf(a.Finishes, "removed", "emptied"))
}

// Progress says what is being done, and how far it is, as in "is being replaced: 63 %". It caps the figure at 99 %,
// because some work remains after all data is copied.
func (a Drain) Progress() string {
	return "is being " + a.verb() + textIf(a.Percent > 0, fmt.Sprintf(": %d %%", min(a.Percent, 99)), "")
}

// obstacles returns the part of the warning's text that names the volumes whose replicas cannot move yet: those for
// which no node has space, and those in the trash.
func (a Drain) obstacles() (text string) {
	if len(a.NoSpace) > 0 {
		text = fmt.Sprintf("; no other node has space for %s of %s, which %s there until a node without a copy has "+
			"%s free", humanize.Plural(a.NoSpace, "that", "those"), humanize.Names(a.NoSpace),
			humanize.Plural(a.NoSpace, "stays", "stay"), humanize.Bytes(max(a.Largest, 1<<20)))
	}
	if len(a.Trash) > 0 {
		const few = 8
		names := strings.Join(a.Trash[:min(len(a.Trash), few)], ", ")
		if more := len(a.Trash) - few; more > 0 {
			names += fmt.Sprintf(", %d more", more)
		}
		text += fmt.Sprintf("; in the trash, %s could not be moved yet", names)
	}
	return text
}
