package warning

import (
	"fmt"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/humanize"
)

// StateCause says what is wrong with a state directory.
type StateCause string

// These are the causes of StateDisk.
const (
	StateLow    StateCause = "almost-full"
	StateFull   StateCause = "full"
	StateStalls StateCause = "stalls"
	StateFails  StateCause = "fails"
	StateGone   StateCause = "gone"
)

// StateDirectory has the arguments of the warning StateDisk.
type StateDirectory struct {
	Cause StateCause `json:"cause"`
	Path  string     `json:"path"`
	Free  int64      `json:"free"` // bytes
	Error string     `json:"error,omitempty"`
	Since time.Time  `json:"since,omitzero"`
}

// StateDisk warns that a state directory is full, stalling, failing or gone. Its subject is a node.
var StateDisk = declare(declaration[StateDirectory]{
	Kind: "state-disk", Level: Critical, Delay: 1, View: "nodes", Topic: disks,
	Means: "The state directory of a node is full, or almost.", Example: StateDirectory{Path: "PATH"},
	Or: []Case{
		{"A running node has lost its files there.", StateDirectory{Cause: StateGone}},
		{Means: "Its disk [hangs or fails](RECOVERY.md#a-node-lost-its-catalog)."},
	},
	Note:  "Such a node cannot record changes, or become the leader.",
	Worse: "The directory becomes full, its disk fails, or its files are gone.",
	severity: func(a StateDirectory) int {
		return map[StateCause]int{StateLow: 1, StateFull: 2, StateStalls: 2, StateFails: 3, StateGone: 4}[a.Cause]
	},
	describe: describeStateDirectory,
	isByHand: true,
	effect: "With a full or failing system disk, this node does not count for the quorum. Guests may then stop if " +
		"another node fails.",
	resolved: "the system disk of %s is in order again",
	buttons: func(s Subject, a StateDirectory) []Button {
		return []Button{replaceNodeButton(s.Name).onlyIf(a.Cause == StateFails)}
	},
})

func describeStateDirectory(s Subject, a StateDirectory) description {
	disk, where := "the system disk of "+s.Name, fmt.Sprintf("the state directory %s of %s", a.Path, s)
	fault := fmt.Sprintf("%s: %s since %s: the node cannot record changes", where, a.Error, second(a.Since))

	switch a.Cause {
	case StateGone:
		return description{
			summary: "has lost the files of its state directory",
			text: where + " does not have the node's files any more: the node goes on only until it is stopped, " +
				"cannot be started again, and does not become the leader",
			steps: []Step{
				advise("Put the files back before the node is stopped"),
				detail("Move them to " + a.Path + ": a copy does not help"),
				step("Otherwise " + seeManual("A node lost its catalog", "RECOVERY")),
			},
		}
	case StateStalls:
		return description{
			summary: "does not complete a write",
			who:     disk,
			text:    fault,
			steps: []Step{
				advise("Check the disk (dmesg, smartctl -a), and what keeps it busy"),
				readKernelLogStep(s.Name),
				detail("If the log has no errors, the disk is probably overloaded. Move other work off it"),
			},
		}
	case StateFails:
		return description{
			summary: "fails",
			who:     disk,
			text:    fault,
			steps: []Step{
				advise("Check the disk (dmesg, smartctl -a)"),
				readKernelLogStep(s.Name),
				advise("If it is dead, replace the node", "pmsapp node replace "+s.Name+" NEW"),
			},
		}
	}

	return description{
		summary: textIf(a.Cause == StateFull, "is full", "is almost full"),
		who:     disk,
		text: where + textIf(a.Cause == StateFull, " is full, so the node cannot record changes and cannot lead",
			fmt.Sprintf(" is almost full: %d MiB are free; when it is full, the node cannot record changes",
				a.Free>>20)),
		steps: []Step{
			advise("Delete files there that are not pmsApp's, such as old logs", "df -h "+humanize.Word(a.Path)),
		},
	}
}

// ClockOffset has the arguments of the warning Clock.
type ClockOffset struct {
	Seconds int64  `json:"seconds"`      // how far the clock is ahead; negative: it is behind
	Of      string `json:"of,omitempty"` // the only other node; empty: the clock is compared with those of most nodes
}

// Clock warns that the clock of a node is off. Its subject is a node.
var Clock = declare(declaration[ClockOffset]{
	Kind: "clock", Level: Warn, Delay: 5, Topic: network,
	Means:    "The clock of a node is more than 10 s off.",
	Worse:    "The clock is more than ten minutes off.",
	severity: func(a ClockOffset) int { return severityIf(max(a.Seconds, -a.Seconds) > 600) },
	describe: func(s Subject, a ClockOffset) description {
		how := "ahead of the others'"
		if a.Of != "" {
			how = "ahead of that of node " + a.Of
		} else if a.Seconds < 0 {
			how = "behind the others'"
		}

		offset := (time.Duration(a.Seconds) * time.Second).Abs().String()

		return description{
			summary: "is off by " + offset,
			who:     "the clock of " + s.Name,
			text: fmt.Sprintf("the clock of %s is %s %s, and certificates, schedules and events depend on it", s,
				offset, how),
			steps: []Step{
				advise("Let "+s.Name+" set its clock by NTP", "timedatectl set-ntp true"),
				detail("Check that it reaches a time server", "timedatectl status"),
			},
		}
	},
	effect:   stopsNone + "Schedules, logins and backups may go wrong.",
	resolved: "the clock of %s is right again",
})

// Report has the arguments of the warnings whose text comes from the node that has found the fault.
type Report struct {
	Summary string `json:"says"`
}

// UPSCause says what is wrong with a UPS.
type UPSCause string

// These are the causes of Power.
const (
	UPSUnknown UPSCause = "unknown" // the node cannot read the state of the UPS
	UPSBattery UPSCause = "battery"
	UPSEnding  UPSCause = "ending" // the battery is low, or the UPS is about to be switched off
	UPSLogin   UPSCause = "login"  // its server refuses the node's login, so it would not wait for the node
)

// UPSFault has the arguments of the warning Power. Nodes send it to each other, too.
type UPSFault struct {
	Cause   UPSCause `json:"cause,omitempty"`
	Summary string   `json:"says"`
}

// Power warns that a UPS is on battery, or has a fault. Its subject is a node.
var Power = declare(declaration[UPSFault]{
	Kind: "power", Level: Warn, Delay: 1, Topic: network,
	Means: "[A UPS](POWER.md#a-ups) is on battery, low or silent, or would not wait for nodes.",
	Worse: "The UPS goes on battery, or its battery becomes low.",
	part: func(a UPSFault) string {
		if a.Cause == UPSLogin {
			return string(UPSLogin)
		}
		return ""
	},
	severity: func(a UPSFault) int { return max(1, map[UPSCause]int{UPSBattery: 2, UPSEnding: 3}[a.Cause]) },
	describe: func(s Subject, a UPSFault) description {
		d := description{text: s.String() + ": " + a.Summary}

		switch a.Cause {
		case UPSBattery:
			d.summary = "runs on battery"
			d.steps = []Step{briefly("Bring the power back. The nodes shut down in order when the battery is low")}
		case UPSEnding:
			d.summary = "is about to lose its power"
			d.steps = []Step{briefly("Shut the guests down now, unless the power comes back")}
		case UPSLogin:
			d.summary = "cannot log in to its UPS"
			d.steps = []Step{briefly("Set the UPS again, with the user and the password in upsd.users of its server",
				"pmsapp ups set UPS@HOST --user USER --node "+s.Name)}
		default:
			d.summary = "has trouble with its UPS"
			d.steps = []Step{briefly("Check the UPS, its cable and its server"), readLogStep(s.Name)}
		}

		return d
	},
	effect:   "If the power ends, the node shuts down or dies, and guests may lose their storage.",
	resolved: "a warning about the UPS of %s has ended",
})

// Loops has the arguments of the warning LoopFails.
type Loops struct {
	Names []string `json:"loops"` // as in loops.json of pmsapp support
}

// LoopFails warns that a background loop has panicked. Its subject is a node.
var LoopFails = declare(declaration[Loops]{
	Kind: "loop-fails", Level: Warn, Delay: 5, View: "nodes", Topic: service,
	Means: "Background work has hit a bug within the last hour.",
	describe: func(s Subject, a Loops) description {
		return description{
			summary: "has hit a bug in pmsApp",
			text: fmt.Sprintf("background work on %s has hit a bug in pmsApp within the last hour, and may be "+
				"left undone (%s)", s, strings.Join(a.Names, ", ")),
			steps: []Step{
				advise("Report it, with a support bundle", "pmsapp support"),
				readLogStep(s.Name),
			},
		}
	},
	effect:   "None is known: the work has restarted.",
	resolved: "%s has not hit the bug again lately",
})
