package warning

import (
	"fmt"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/joinedpath"
)

// This file defines the warnings about pools.

// NoPool warns that a storage node has no pool. Its subject is a node.
var NoPool = declare(declaration[None]{
	Kind: "no-pool", Level: Warn, Delay: 15, View: "nodes", Topic: disks, Cases: []Case{
		{"A storage node has no pool.", "`pmsapp pool add PATH --node N`"}},
	brief: func(s Subject, _ None) Brief {
		return NewBrief("has no disk for volumes", "Add one.", "pmsapp pool add PATH --node", s.Name)
	},
	text: func(s Subject, _ None) string {
		return fmt.Sprintf("%s has no pool, so it can hold no volume: make an empty directory on a disk of its own, "+
			"then run pmsapp pool add /srv/pool1 --node %s", s, s.Name)
	},
	remedy: func(s Subject, _ None) *Remedy {
		return &Remedy{Label: "Add a pool", Command: "pmsapp pool add PATH --node " + s.Name, Path: "/v1/pools",
			Body: Body{"node": s.Name}, Needs: "path", Effect: "The node stores replicas there."}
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
	Kind: "pool-failed", Level: Warn, Delay: 5, View: "nodes", Topic: disks, Cases: []Case{
		{"The disk of a pool is not there.", "Mount it, or plug it in; the node finds it by itself."},
		{"The disk of a pool fails, hangs or is corrupt.", "See `dmesg`; if it is dead, `pmsapp pool replace`."}},
	Note: "For a pool without replicas, `pmsapp pool remove` is enough.",
	brief: func(s Subject, a DiskFault) Brief {
		if joinedpath.Is(s.Name) {
			return NewBrief("has failed",
				"If one of its disks is dead, remove the pool, and then join the others again.", removeCommand(s))
		}

		command := textIf(a.Removable, removeCommand(s), replaceCommand(s))
		if a.Since.IsZero() {
			return NewBrief(textIf(a.Error == "", "is missing", "cannot be opened"),
				"Plug the disk in, or mount it. If it is dead, "+textIf(a.Removable, "remove it.", "replace it."),
				command)
		}
		return NewBrief("has failed", textIf(a.Removable, "Remove the disk.", "Replace the disk."), command)
	},
	text: func(s Subject, a DiskFault) string {
		switch {
		case a.Error == "":
			return s.String() + ": its disk is missing; mount it or plug it in, and the node finds it by itself; " +
				"if it is dead, run " + a.deadDiskAdvice(s)
		case a.Since.IsZero():
			return s.String() + ": " + a.Error + "; if its disk is dead, run " + a.deadDiskAdvice(s)
		}
		return fmt.Sprintf("%s: %s since %s: check the disk (dmesg, smartctl -a); if it does not recover, run %s",
			s, a.Error, second(a.Since), a.deadDiskAdvice(s))
	},
	effect:   stopsNone + "The data on this disk has one replica less until the disk is back or replaced.",
	resolved: "%s works again",
	causes:   func(s Subject, _ DiskFault, d Dependencies) []ID { return d.FaultsBelow(s) },
	buttons: func(s Subject, _ DiskFault) []Button {
		return Disk{Node: s.Node, Pools: []string{s.Name}}.replaceButtons()
	},
	steps: func(s Subject, a DiskFault) []Step {
		if joinedpath.Is(s.Name) {
			return []Step{
				readKernelLogStep(s.Node),
				step("If the disk was only unplugged, connect it, and restart the machine."),
				step("If it is dead, remove the pool:", removeCommand(s)),
				step("Then join its good disks and a new one:", joinCommand(s.Node)),
			}
		}

		steps := []Step{
			step("Plug the disk of " + s.Name + " in, or mount it. " + s.Node + " finds it by itself."),
			readKernelLogStep(s.Node),
			step("If the disk has failed and works again, restart the node. If it is dead, replace it."),
		}
		if !a.Removable {
			return steps
		}

		return append(steps, step("The pool has no replicas, so you can also do without it:",
			"pmsapp pool remove "+s.Node+" "+humanize.Word(s.Name)))
	},
})

// deadDiskAdvice returns the part of the advice that says which command to run if the pool's disk is dead.
func (a DiskFault) deadDiskAdvice(s Subject) string {
	if joinedpath.Is(s.Name) {
		return rejoinAdvice(s)
	}
	if a.Removable {
		return fmt.Sprintf("%s (it has no replicas), or %s", removeCommand(s), replaceCommand(s))
	}
	return replaceCommand(s) + " to rebuild its replicas on a new disk"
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
	Kind: "pool-full", Level: Critical, Delay: 1, View: "nodes", Topic: disks, Cases: []Case{
		{"Less than 2 % of a pool is free.", "[Free some space](RECOVERY.md#a-pool-is-full)"}},
	Note:     "The warning ends when 4 % are free.",
	Worse:    "Less than 0.5 % of the pool is free.",
	severity: func(a FreeSpace) int { return severityIf(a.Urgent) },
	brief:    func(_ Subject, a FreeSpace) Brief { return a.Brief("is almost full") },
	text: func(s Subject, a FreeSpace) string {
		if a.Free < 1<<20 {
			return s.String() + " is full" + a.advice()
		}
		return fmt.Sprintf("%s is almost full: %s are free", s, humanize.Bytes(a.Free)) + a.advice()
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
	Kind: "pool-low", Level: Warn, Delay: 5, View: "nodes", Topic: disks, Cases: []Case{
		{"A pool is at least 85 % full.", "The warning names the moves or the disk that it needs."}},
	Note:  "The warning ends below 83 %.",
	brief: func(_ Subject, a FillLevel) Brief { return a.Brief(fmt.Sprintf("is %d %% full", a.Percent)) },
	text: func(s Subject, a FillLevel) string {
		return fmt.Sprintf("%s is %d %% full: %s are free", s, a.Percent, humanize.Bytes(a.Free)) + a.advice()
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
	Kind: "pool-fills", Level: Warn, Delay: 5, View: "nodes", Topic: disks, Cases: []Case{
		{"A pool will be full within two weeks.", "The warning names the moves or the disk that it needs."}},
	Note: "The warning begins when 25 % are free, and ends at 30 % or 18 days. A single big copy does not " +
		"count.",
	Worse:    "The pool will be full within three days.",
	severity: func(a Forecast) int { return severityIf(a.Urgent) },
	brief: func(_ Subject, a Forecast) Brief {
		return a.Brief("will be full in about " + textIf(a.Days > 1, fmt.Sprint(a.Days, " days"), "a day"))
	},
	text: func(s Subject, a Forecast) string {
		days := "a day"
		if a.Days > 1 {
			days = fmt.Sprintf("%d days", a.Days)
		}
		return fmt.Sprintf("%s will be full in about %s: it fills by %s a day, and has %s left", s, days,
			humanize.GiB(a.Growth), humanize.GiB(a.Free)) + a.advice()
	},
	effect:   noneSoFar + whenFull,
	resolved: "%s no longer fills up fast",
	causes:   func(s Subject, _ Forecast, d Dependencies) []ID { return append(d.ShortagesBelow(s), PoolFull.ID(s)) },
	buttons:  func(s Subject, a Forecast) []Button { return a.buttons(s) },
})

// PoolPlace warns that a pool is in a bad location, such as the system disk. Its subject is a pool.
var PoolPlace = declare(declaration[Report]{
	Kind: "pool-place", Level: Info, Delay: 15, View: "nodes", Topic: disks, Cases: []Case{
		{"A pool is in a bad place, such as memory or the system's disk.", "Move it to a disk of its own."}},
	Note: "On the system's disk, a size or a reserve is enough. A container's layer and btrfs count, too. " +
		"New replicas go there last.",
	brief: func(s Subject, _ Report) Brief {
		return NewBrief("is in a place that is not meant for data", "Move it to a disk of its own.",
			"pmsapp pool replace", s.Node, humanize.Word(s.Name), "NEW")
	},
	text:     func(s Subject, a Report) string { return s.String() + ": " + a.Summary },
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
	Kind: "draining", Level: Info, Delay: 15, View: "nodes", Topic: inProgress, Cases: []Case{
		{"Replicas are being moved off a node or a pool.", "Wait, or end the move with `--cancel`."}},
	Note:     "If nothing moves, look for the event `replica-stuck`.",
	Worse:    "No other node has space for a replica.",
	severity: func(a Drain) int { return severityIf(len(a.NoSpace)+len(a.HeldUp) > 0) },
	brief: func(s Subject, a Drain) Brief {
		switch {
		case len(a.NoSpace) > 0:
			return NewBrief("cannot be emptied, because no other pool has space", "Add a disk or a node.",
				"pmsapp pool add PATH --node NODE")
		case len(a.HeldUp) > 0:
			return NewBrief("is being "+a.verb()+", but that is held up", "Check what it waits for.",
				"pmsapp task list")
		case a.Left > 0 || a.Finishes:
			return SelfHealing(a.Progress())
		case s.Type == OfPool:
			return NewBrief("is empty", "Remove it.", "pmsapp pool remove", s.Node, humanize.Word(s.Name))
		}
		return NewBrief("is drained, and gets no replicas", "Remove it, or cancel the drain.", "pmsapp node remove",
			s.Name)
	},
	text: func(s Subject, a Drain) string {
		left := fmt.Sprintf("%d replicas are left", a.Left)
		if a.Left == 1 {
			left = "1 replica is left"
		}
		text := fmt.Sprintf("%s is being drained: %s", s, left)
		remove, drain := "node remove "+s.Name, "node drain "+s.Name
		if s.Type == OfPool {
			text = fmt.Sprintf("%s is being evacuated: %s on the node's evacuated pools", s, left)
			pool := s.Node + " " + humanize.Word(s.Name)
			remove, drain = "pool remove "+pool, "pool evacuate "+pool
		}
		text += a.obstacles()
		switch {
		case a.IsGone:
			text = fmt.Sprintf("%s is removed, and its replicas are being rebuilt", s)
		case a.Finishes:
			text += "; the leader removes it when it is empty"
		case a.Left == 0:
			text += fmt.Sprintf("; now run pmsapp %s or, if it is to stay in use, pmsapp %s --cancel", remove, drain)
		}
		if len(a.HeldUp) > 0 && (len(a.NoSpace) == 0 || len(a.HeldUp) > 1) { // the lack of space is in the text already
			text += fmt.Sprintf(". It waits: %s; pmsapp %s --cancel ends that", strings.Join(a.HeldUp, "; "), drain)
		}
		return text
	},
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
