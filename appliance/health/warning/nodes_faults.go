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
	Kind: "state-disk", Level: Critical, Delay: 1, View: "nodes", Topic: disks, Cases: []Case{
		{"The state directory of a node is full, or almost.", "Free some space in that file system."},
		{"A running node has lost its state directory.", "Put the files back before the node is stopped."},
		{"The disk of the state directory hangs or fails.", "[Replace it](RECOVERY.md#a-node-lost-its-catalog)."}},
	Note:  "Such a node cannot record changes, or become the leader.",
	Worse: "The directory becomes full, its disk fails, or its files are gone.",
	severity: func(a StateDirectory) int {
		return map[StateCause]int{StateLow: 1, StateFull: 2, StateStalls: 2, StateFails: 3, StateGone: 4}[a.Cause]
	},
	brief: func(s Subject, a StateDirectory) Brief {
		disk := "the system disk of " + s.Name
		switch a.Cause {
		case StateGone:
			return NewBrief("has lost the files of its state directory", "Put them back before the node is stopped.")
		case StateStalls:
			return NewBrief("does not complete a write", "Check the disk, and what keeps it busy.").WithSubject(disk)
		case StateFails:
			return NewBrief("fails", "Check it. If it is dead, replace the node.", "pmsapp node replace", s.Name,
				"NEW").WithSubject(disk)
		}
		return NewBrief(textIf(a.Cause == StateFull, "is full", "is almost full"),
			"Delete files there that are not pmsApp's, such as old logs.", "df -h",
			humanize.Word(a.Path)).WithSubject(disk)
	},
	text: func(s Subject, a StateDirectory) string {
		where := fmt.Sprintf("the state directory %s of %s", a.Path, s)
		switch a.Cause {
		case StateGone:
			return where + " does not have the node's files any more: the node goes on only until it is stopped, " +
				"cannot be started again, and does not become the leader; put the files back now, or see " +
				"\"A node lost its catalog\" in /usr/share/doc/pmsapp/RECOVERY.md"
		case StateFull:
			return where + " is full, so the node cannot record changes and cannot lead: free some space there"
		case StateStalls, StateFails:
			return fmt.Sprintf("%s: %s since %s: the node cannot record changes; check the disk (dmesg, "+
				"smartctl -a)", where, a.Error, second(a.Since))
		}
		return fmt.Sprintf("%s is almost full: %d MiB are free; free some space there, or the node will be unable to "+
			"record changes", where, a.Free>>20)
	},
	effect: "With a full or failing system disk, this node does not count for the quorum. Guests may then stop if " +
		"another node fails.",
	resolved: "the system disk of %s is in order again",
	buttons: func(s Subject, a StateDirectory) []Button {
		return []Button{replaceNodeButton(s.Name).onlyIf(a.Cause == StateFails)}
	},
	steps: func(s Subject, a StateDirectory) []Step {
		if a.Cause == StateGone {
			return []Step{step("Do not stop " + s.Name + ". Move its files back to " + a.Path +
				": a copy does not help.")}
		}

		if a.Cause == StateStalls {
			return []Step{
				readKernelLogStep(s.Name),
				step("If the log has no errors, the disk is probably overloaded. Move other work off it."),
			}
		}

		if a.Cause == StateFails {
			return []Step{
				readKernelLogStep(s.Name),
				step("If the disk is dead, replace the node."),
			}
		}

		return []Step{step("See what fills the file system on "+s.Name+", and delete something. Leave the files of "+
			"pmsApp alone.", "df -h "+humanize.Word(a.Path))}
	},
})

// ClockOffset has the arguments of the warning Clock.
type ClockOffset struct {
	Seconds int64  `json:"seconds"`      // how far the clock is ahead; negative: it is behind
	Of      string `json:"of,omitempty"` // the only other node; empty: the clock is compared with those of most nodes
}

// Clock warns that the clock of a node is off. Its subject is a node.
var Clock = declare(declaration[ClockOffset]{
	Kind: "clock", Level: Warn, Delay: 5, Topic: network, Cases: []Case{
		{Means: "The clock of a node is more than 10 s off."}},
	Worse:    "The clock is more than ten minutes off.",
	severity: func(a ClockOffset) int { return severityIf(max(a.Seconds, -a.Seconds) > 600) },
	brief: func(s Subject, a ClockOffset) Brief {
		return byFirstStep(fmt.Sprintf("is off by %v", (time.Duration(a.Seconds) * time.Second).Abs())).
			WithSubject("the clock of " + s.Name)
	},
	text: func(s Subject, a ClockOffset) string {
		how := "ahead of the others'"
		if a.Of != "" {
			how = "ahead of that of node " + a.Of
		} else if a.Seconds < 0 {
			how = "behind the others'"
		}
		return fmt.Sprintf("the clock of %s is %v %s; set the clocks by NTP (chrony or systemd-timesyncd), because "+
			"certificates, schedules and events depend on them", s, (time.Duration(a.Seconds) * time.Second).Abs(), how)
	},
	effect:   stopsNone + "Schedules, logins and backups may go wrong.",
	resolved: "the clock of %s is right again",
	steps: func(s Subject, _ ClockOffset) []Step {
		return []Step{
			step("Let "+s.Name+" set its clock by NTP:", "timedatectl set-ntp true"),
			step("Check that it reaches a time server:", "timedatectl status"),
		}
	},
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
	Kind: "power", Level: Warn, Delay: 1, Topic: network, Cases: []Case{
		{"A UPS is on battery, low or silent, or would not wait for nodes.", "See [A UPS](POWER.md#a-ups)."}},
	Worse: "The UPS goes on battery, or its battery becomes low.",
	part: func(a UPSFault) string {
		if a.Cause == UPSLogin {
			return string(UPSLogin)
		}
		return ""
	},
	severity: func(a UPSFault) int { return max(1, map[UPSCause]int{UPSBattery: 2, UPSEnding: 3}[a.Cause]) },
	brief: func(_ Subject, a UPSFault) Brief {
		switch a.Cause {
		case UPSBattery:
			return byFirstStep("runs on battery")
		case UPSEnding:
			return byFirstStep("is about to lose its power")
		case UPSLogin:
			return NewBrief("cannot log in to its UPS", "Set the UPS again, with the right user and password.")
		}
		return NewBrief("has trouble with its UPS", "Check the UPS, its cable and its server.")
	},
	text:     func(s Subject, a UPSFault) string { return s.String() + ": " + a.Summary },
	effect:   "If the power ends, the node shuts down or dies, and guests may lose their storage.",
	resolved: "a warning about the UPS of %s has ended",
	steps: func(s Subject, a UPSFault) []Step {
		switch a.Cause {
		case UPSBattery:
			return []Step{step("Bring the power back. The nodes shut down in order when the battery is low.")}
		case UPSEnding:
			return []Step{step("Shut the guests down now, unless the power comes back.")}
		case UPSLogin:
			return []Step{
				step("Set the UPS of "+s.Name+" again, with the user and the password in upsd.users of its server.",
					"pmsapp ups set UPS@HOST --user USER --node "+s.Name),
			}
		}

		return []Step{
			step("Check the cable of the UPS, and that " + s.Name + " reaches its server."),
			readLogStep(s.Name),
		}
	},
})

// Loops has the arguments of the warning LoopFails.
type Loops struct {
	Names []string `json:"loops"` // as in loops.json of pmsapp support
}

// LoopFails warns that a background loop has panicked. Its subject is a node.
var LoopFails = declare(declaration[Loops]{
	Kind: "loop-fails", Level: Warn, Delay: 5, View: "nodes", Topic: service, Cases: []Case{
		{Means: "Background work has hit a bug within the last hour."}},
	brief: func(Subject, Loops) Brief {
		return byFirstStep("has hit a bug in pmsApp")
	},
	text: func(s Subject, a Loops) string {
		return fmt.Sprintf("background work on %s has hit a bug in pmsApp within the last hour, and may be left "+
			"undone (%s); please report it, with a support bundle (pmsapp support)", s, strings.Join(a.Names, ", "))
	},
	effect:   "None is known: the work has restarted.",
	resolved: "%s has not hit the bug again lately",
	steps: func(s Subject, _ Loops) []Step {
		return []Step{
			step("Create a support bundle, and attach it to a bug report:", "pmsapp support"),
			readLogStep(s.Name),
		}
	},
})
