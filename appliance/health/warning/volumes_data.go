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
	Kind: "several-writers", Level: Critical, Delay: 1, View: "volumes", Topic: service,
	Means: "Several Windows hosts have mounted a volume without the reservations of [a failover " +
		"cluster](HYPERV.md#shared-storage).",
	Worse:    "The writes of more than one host reach the volume.",
	severity: func(a WriteConflict) int { return severityIf(len(a.Writers) > 1) },
	describe: func(s Subject, a WriteConflict) description {
		const summary = "is mounted by several Windows hosts"

		use := "pmsapp volume set " + humanize.Word(s.Name) + " --use "
		disconnect := advise("On all Windows hosts but one, take the disk offline and disconnect its target")
		share := step("If the hosts are to share it, form a failover cluster, whose validation needs this",
			use+"shared")

		if len(a.Writers) > 1 {
			return description{
				summary: summary,
				text: fmt.Sprintf("%s write to %s without reservations, which destroys NTFS and ReFS",
					humanize.Names(a.Writers), s),
				steps: []Step{
					disconnect,
					step("Check its file system with chkdsk"),
					step("If the disk belongs to one host, have a second host refused", use+"exclusive"),
					share,
				},
			}
		}

		return description{
			summary: summary,
			text: fmt.Sprintf("the writes of %s to %s are refused, because it is not shared and another Windows "+
				"host has had it mounted meanwhile", humanize.Names(a.Refused), s),
			steps: []Step{disconnect, share},
		}
	},
	isByHand: true,
	effect:   "Writes from several hosts corrupt the file system on the volume.",
	resolved: "%s is no longer mounted by several uncoordinated hosts",
	buttons:  func(Subject, WriteConflict) []Button { return []Button{volumeButton()} },
})

// Rescued has the arguments of the warning LostWrites.
type Rescued struct {
	Snapshot string `json:"snapshot"`
}

// LostWrites warns that a volume has lost acknowledged writes, which a snapshot has rescued. Its subject is a volume.
var LostWrites = declare(declaration[Rescued]{
	Kind: "lost-writes", Level: Warn, Delay: 5, View: "volumes", Topic: service,
	Means: "A volume [went on without some writes](RECOVERY.md#a-disk-went-back-in-time), which a snapshot has.",
	Note:  "It ends when you delete or rename the snapshot.",
	part:  func(a Rescued) string { return a.Snapshot },
	describe: func(s Subject, a Rescued) description {
		return description{
			summary: "went on without some writes, which a snapshot has",
			text:    fmt.Sprintf("%s went on without acknowledged writes, which its snapshot %s has", s, a.Snapshot),
			steps: []Step{
				detail("Stop the guests that use " + s.Name),
				advise("Get back what you need from that snapshot",
					"pmsapp snapshot show "+humanize.Arguments("", s.Name, a.Snapshot)),
				step("Then check the file systems, and delete or rename the snapshot"),
			},
		}
	},
	isByHand: true,
	effect:   "The guest sees an earlier state of its disk, and its file systems may be corrupt.",
	resolved: "the snapshot with the lost writes of %s is dealt with",
	affects:  func(s Subject, a Rescued) []Subject { return []Subject{Snapshot(s.Name, a.Snapshot)} },
	buttons:  func(Subject, Rescued) []Button { return []Button{volumeButton()} },
})

// Unsquashed has the arguments of the warning RootNotSquashed.
type Unsquashed struct {
	Clients    []string `json:"clients"`    // the clients of the share rules that squash to user or group 0
	Correction string   `json:"correction"` // the flags of share export that correct the first of these rules
}

const shareSquash = "share-squash"

// RootNotSquashed warns that a rule of a share squashes users to root. Its subject is the volume of a share.
var RootNotSquashed = declare(declaration[Unsquashed]{
	Kind: shareSquash, Level: Warn, Delay: 15, View: "shares", Topic: service,
	Means: "A rule of a share squashes to user or group 0, which is root.", Example: None{},
	Note: "It lasts until you correct the rule, or acknowledge it.",
	describe: func(s Subject, a Unsquashed) description {
		return description{
			summary: "gives squashed users the rights of root",
			text: fmt.Sprintf("%s squashes users of %s to user or group 0, so they have the rights of root", s,
				humanize.Names(a.Clients)),
			steps: []Step{
				advise("Unless you mean that, correct each rule", "pmsapp share export "+s.Name+" "+a.Correction),
				acknowledge(step("Or confirm them"), shareSquash, s, "Keep the rights of root",
					"The warning ends, and squashed users keep the rights of root."),
			},
		}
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
	Kind: lunBarred, Level: Warn, Delay: 15, View: "volumes", Topic: service,
	Means: "A host has yet to open a mapped LUN whose content [has gone back](ISCSI.md#old-disks-on-a-host).",
	describe: func(s Subject, a Barred) description {
		summary := "has gone back in time, and is barred to " + humanize.Names(a.Hosts)

		return description{
			summary: summary,
			text:    fmt.Sprintf("%s %s, whose caches may be too new", s, summary),
			steps: []Step{
				advise("Stop using the disk there, log out, and log in again"),
				acknowledge(advise("If this warning stays, lift the bar"), lunBarred, s, "Lift the bar", "The hosts "+
					"can use the disk again. One that still has it mounted, or runs a guest on it, corrupts it."),
			},
		}
	},
	effect:   "These hosts get I/O errors from this LUN. Their other LUNs work.",
	resolved: "%s is no longer barred to any host",
	buttons:  func(Subject, Barred) []Button { return []Button{volumeButton(), remedyButton()} },
})

// TargetBarred warns that hosts get no I/O at the own target of a volume or of its snapshot, because they may have a
// former disk. Its subject is the volume.
var TargetBarred = declare(declaration[Barred]{
	Kind: "target-barred", Level: Warn, Delay: 1, View: "volumes", Topic: service,
	Means: "A host still has [an old disk](ISCSI.md#old-disks-on-a-host).",
	describe: func(s Subject, a Barred) description {
		barred := "is barred to " + humanize.Names(a.Hosts) + ", which may still have "

		return description{
			summary: barred + "an old disk",
			text:    fmt.Sprintf("%s %sa former disk or its caches", s, barred),
			steps:   []Step{advise("Stop using the disk there, remove it, log out, and log in again")},
		}
	},
	effect:   "These hosts get I/O errors from this disk, or cannot log in to its target.",
	resolved: "the target of %s is no longer barred to any host",
	buttons:  func(Subject, Barred) []Button { return []Button{volumeButton()} },
})
