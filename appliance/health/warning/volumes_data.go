package warning

import (
	"fmt"

	"github.com/pmsapp/pmsapp/internal/humanize"
)

// This file defines the warnings about volumes whose data is in danger although all their replicas are healthy.

// WriteConflict has the arguments of the warning SeveralWriters.
type WriteConflict struct {
	Writers []string `json:"writers,omitempty"` // the initiators that write
	Refused []string `json:"refused,omitempty"` // the initiators whose writes are refused
}

// SeveralWriters warns that several Windows hosts have mounted a volume without reservations. Its subject is a volume.
var SeveralWriters = declare(declaration[WriteConflict]{
	Kind: "several-writers", Level: Critical, Delay: 1, View: "volumes", Topic: service, Cases: []Case{
		{"Several Windows hosts have mounted a volume without reservations.",
			"Disconnect all but one, or [form a failover cluster](HYPERV.md#shared-storage)."}},
	Worse:    "The writes of more than one host reach the volume.",
	severity: func(a WriteConflict) int { return severityIf(len(a.Writers) > 1) },
	brief: func(Subject, WriteConflict) Brief {
		return byFirstStep("is mounted by several Windows hosts")
	},
	text: func(s Subject, a WriteConflict) string {
		if len(a.Writers) > 1 {
			return fmt.Sprintf("%s write to %s without reservations, which destroys NTFS and ReFS: disconnect all "+
				"but one and check its file system, or form a failover cluster; a second host is refused only after "+
				"pmsapp volume set %s --use exclusive", humanize.Names(a.Writers), s, s.Name)
		}
		return fmt.Sprintf("the writes of %s to %s are refused, because it is not shared and another Windows host "+
			"has had it mounted meanwhile: take the disk offline there, and disconnect it; for a failover cluster, "+
			"run pmsapp volume set %s --use shared", humanize.Names(a.Refused), s, s.Name)
	},
	effect:   "Writes from several hosts corrupt the file system on the volume.",
	resolved: "%s is no longer mounted by several uncoordinated hosts",
	buttons:  func(Subject, WriteConflict) []Button { return []Button{volumeButton()} },
	steps: func(s Subject, _ WriteConflict) []Step {
		return []Step{
			step("On all Windows hosts but one, take the disk offline and disconnect its target."),
			step("If more than one has written, check the file system with chkdsk."),
			step("If the disk belongs to one host, have the writes of a second host refused:",
				"pmsapp volume set "+humanize.Word(s.Name)+" --use exclusive"),
			step("If the hosts are to share the disk, form a failover cluster. Its validation needs a shared "+
				"volume:", "pmsapp volume set "+humanize.Word(s.Name)+" --use shared"),
		}
	},
})

// Rescued has the arguments of the warning LostWrites.
type Rescued struct {
	Snapshot string `json:"snapshot"`
}

// LostWrites warns that a volume has lost acknowledged writes, which a snapshot has rescued. Its subject is a volume.
var LostWrites = declare(declaration[Rescued]{
	Kind: "lost-writes", Level: Warn, Delay: 5, View: "volumes", Topic: service, Cases: []Case{
		{"A volume went on without some writes, which a snapshot has.",
			"[Choose one of the two](RECOVERY.md#a-disk-went-back-in-time)."}},
	Note: "The warning ends when you delete or rename the snapshot.",
	part: func(a Rescued) string { return a.Snapshot },
	brief: func(s Subject, a Rescued) Brief {
		return NewBrief("went on without some writes, which a snapshot has",
			"Get back what you need from that snapshot, and delete it.", "pmsapp snapshot show",
			humanize.Arguments("", s.Name, a.Snapshot))
	},
	text: func(s Subject, a Rescued) string {
		return fmt.Sprintf("%s went on without acknowledged writes, which its snapshot %s has: get back what you "+
			"need, check the file systems, and then delete or rename the snapshot", s, a.Snapshot)
	},
	effect:   "The guest sees an earlier state of its disk, and its file systems may be corrupt.",
	resolved: "the snapshot with the lost writes of %s is dealt with",
	affects:  func(s Subject, a Rescued) []Subject { return []Subject{Snapshot(s.Name, a.Snapshot)} },
	buttons:  func(Subject, Rescued) []Button { return []Button{volumeButton()} },
	steps: func(s Subject, a Rescued) []Step {
		return []Step{
			step("Stop the guests that use " + s.Name + "."),
			step("Get back what you need from the snapshot " + a.Snapshot + ", and check the file systems."),
			step("Then delete or rename that snapshot."),
		}
	},
})

// Unsquashed has the arguments of the warning RootNotSquashed.
type Unsquashed struct {
	Clients    []string `json:"clients"`    // the clients of the share rules that squash to user or group 0
	Correction string   `json:"correction"` // the flags of share export that correct the first of these rules
}

const shareSquash = "share-squash"

func (a Unsquashed) command(s Subject) string {
	return "pmsapp share export " + s.Name + " " + a.Correction
}

// RootNotSquashed warns that a rule of a share squashes users to root. Its subject is the volume of a share.
var RootNotSquashed = declare(declaration[Unsquashed]{
	Kind: shareSquash, Level: Warn, Delay: 15, View: "shares", Topic: service, Cases: []Case{
		{"A rule of a share squashes to user or group 0, which is root.",
			"Export it again, or `pmsapp warning acknowledge share-squash`."}},
	brief: func(s Subject, a Unsquashed) Brief {
		return NewBrief("gives squashed users the rights of root",
			"Correct its rule, or acknowledge the warning share-squash if you mean that.", a.command(s))
	},
	text: func(s Subject, a Unsquashed) string {
		return fmt.Sprintf("%s squashes users of %s to user or group 0, so they have the rights of root: correct "+
			"each rule as in %s, or confirm them with %s", s, humanize.Names(a.Clients), a.command(s),
			acknowledgeCommand(shareSquash, s))
	},
	remedy: func(s Subject, _ Unsquashed) *Remedy {
		r := acknowledgeRemedy(shareSquash, s, "The warning ends, and squashed users keep the rights of root.")
		r.Label = "Keep the rights of root"

		return r
	},
	effect:   stopsNone + "Users of these clients can reach files that are not theirs.",
	resolved: "the rules of %s that squash to root are corrected or confirmed",
	buttons:  func(Subject, Unsquashed) []Button { return []Button{volumeButton()} },
})

// Barred has the arguments of the warnings LUNBarred and TargetBarred.
type Barred struct {
	Hosts []string `json:"hosts"` // those that have yet to open the volume again
}

const lunBarred = "lun-barred"

// LUNBarred warns that hosts get no I/O to a mapped LUN whose content has gone back. Its subject is the volume.
var LUNBarred = declare(declaration[Barred]{
	Kind: lunBarred, Level: Warn, Delay: 15, View: "volumes", Topic: service, Cases: []Case{
		{"A host has yet to open a mapped LUN whose content has gone back.",
			"[Lift the bar](ISCSI.md#old-disks-on-a-host)."}},
	brief: func(s Subject, a Barred) Brief {
		return NewBrief("has gone back in time, and is barred to "+humanize.Names(a.Hosts),
			"Stop using the disk there, log out, and log in again. If this warning stays, lift the bar.",
			acknowledgeCommand(lunBarred, s))
	},
	text: func(s Subject, a Barred) string {
		return fmt.Sprintf("%s has gone back in time, and is barred to %s, whose caches may be too new: stop using "+
			"the disk there, log out, and log in again; if this warning stays, lift the bar with %s", s,
			humanize.Names(a.Hosts), acknowledgeCommand(lunBarred, s))
	},
	remedy: func(s Subject, _ Barred) *Remedy {
		r := acknowledgeRemedy(lunBarred, s, "The hosts can use the disk again. One that still has it mounted, or "+
			"runs a guest on it, corrupts it.")
		r.Label = "Lift the bar"

		return r
	},
	effect:   "These hosts get I/O errors from this LUN. Their other LUNs work.",
	resolved: "%s is no longer barred to any host",
	buttons:  func(Subject, Barred) []Button { return []Button{volumeButton()} },
})

// TargetBarred warns that hosts get no I/O at the own target of a volume or of its snapshot, because they may have a
// former disk. Its subject is the volume.
var TargetBarred = declare(declaration[Barred]{
	Kind: "target-barred", Level: Warn, Delay: 1, View: "volumes", Topic: service, Cases: []Case{
		{"A host still has an old disk.", "[Remove it](ISCSI.md#old-disks-on-a-host)."}},
	brief: func(_ Subject, a Barred) Brief {
		return NewBrief("is barred to "+humanize.Names(a.Hosts)+", which may still have an old disk",
			"Stop using the disk there, remove it, log out, and log in again.")
	},
	text: func(s Subject, a Barred) string {
		return fmt.Sprintf("%s is barred to %s, which may still have a former disk or its caches: stop using the "+
			"disk there, remove it, log out, and log in again", s, humanize.Names(a.Hosts))
	},
	effect:   "These hosts get I/O errors from this disk, or cannot log in to its target.",
	resolved: "the target of %s is no longer barred to any host",
	buttons:  func(Subject, Barred) []Button { return []Button{volumeButton()} },
})
