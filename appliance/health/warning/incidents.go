package warning

import (
	"fmt"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// This file defines the warnings that last until an admin acknowledges them (catalog.Incident).

// Rewrite has the arguments of UnusualRewrite and LocksStopped.
type Rewrite struct {
	Snapshot string    `json:"snapshot"` // the snapshot since which Bytes were overwritten
	Since    time.Time `json:"since"`    // its time
	Bytes    int64     `json:"bytes"`
	// UsualBytes is the most that was overwritten between two earlier snapshots.
	UsualBytes int64    `json:"usual_bytes,omitempty"`
	Held       []string `json:"held,omitempty"` // the snapshots that nobody can delete until the acknowledgement
	// NeedsDiscard says that a pool has space only for a rollback that discards the present state.
	NeedsDiscard bool `json:"needs_discard,omitempty"`
}

// UnusualRewrite warns that a volume may be under attack by ransomware. Its subject is a volume.
var UnusualRewrite = declare(declaration[Rewrite]{
	Kind: Kind(catalog.UnusualRewrite), Level: Critical, Delay: 1, View: "volumes", Topic: disks,
	Cases: []Case{{"A volume is overwritten far faster than usual, as by ransomware.",
		"[Check its guest](SNAPSHOTS.md#after-an-attack)."}},
	Note: "It lasts until `pmsapp warning acknowledge unusual-rewrite`.",
	brief: func(s Subject, _ Rewrite) Brief {
		return NewBrief("was overwritten far faster than usual, as by ransomware",
			"Check in the guest whether its files are intact, because an update or fstrim can cause this, too. Then "+
				"see how to go on.",
			"pmsapp volume show", s.Name)
	},
	text: func(s Subject, a Rewrite) string {
		return fmt.Sprintf("%s: %s were overwritten or deleted after snapshot %s of %s, far more than usual, as "+
			"by ransomware, a large update or fstrim; %scheck its files first; if they are damaged, stop its guest "+
			"and run %s; after that, or if they are intact, run %s%s", s, humanize.FewBytes(a.Bytes), a.Snapshot,
			minute(a.Since), a.describeHolds(), a.describeRollback(s), acknowledgeCommand(catalog.UnusualRewrite, s),
			a.describeStop())
	},
	remedy:   func(s Subject, _ Rewrite) *Remedy { return acknowledgeRemedy(catalog.UnusualRewrite, s, endsHolds) },
	effect:   "Ransomware may be encrypting the files of its guest.",
	resolved: "the unusual rewrite of %s is acknowledged",
	affects: func(s Subject, a Rewrite) []Subject {
		return snapshotsOf(s.Name, append([]string{a.Snapshot}, a.Held...))
	},
	buttons: func(s Subject, _ Rewrite) []Button {
		return []Button{guideButton("Check and recover…", "ransomware", choices{"volume": s.Name}), volumeButton(),
			remedyButton()}
	},
})

// LocksStopped warns that schedules do not lock the new snapshots of a volume. Its subject is a volume.
var LocksStopped = declare(declaration[Rewrite]{
	Kind: Kind(catalog.LocksStopped), Level: Warn, Delay: 1, View: "volumes", Topic: disks,
	Cases: []Case{{"A schedule has stopped locking, so that a rollback still fits.",
		"[Check the guest](SNAPSHOTS.md#after-an-attack), and add space."}},
	Note: "It lasts until `pmsapp warning acknowledge locks-stopped`.",
	brief: func(s Subject, _ Rewrite) Brief {
		return NewBrief("gets no new locked snapshots, because a rollback would not fit",
			"Check its files, and add space or lock for fewer days. Then acknowledge the warning.",
			acknowledgeCommand(catalog.LocksStopped, s))
	},
	text: func(s Subject, a Rewrite) string {
		return fmt.Sprintf("%s: %s have changed since the locked snapshot %s of %s, and with another lock its pools "+
			"would lack the space to roll back; %scheck its files, add space or lock for fewer days, and run %s", s,
			humanize.FewBytes(a.Bytes), a.Snapshot, minute(a.Since), a.describeHolds(),
			acknowledgeCommand(catalog.LocksStopped, s))
	},
	remedy:   func(s Subject, _ Rewrite) *Remedy { return acknowledgeRemedy(catalog.LocksStopped, s, endsHolds) },
	effect:   stopsNone + "A full pool may delete its new snapshots.",
	resolved: "the snapshots of %s are locked again",
	causes:   func(s Subject, _ Rewrite, _ Dependencies) []ID { return []ID{UnusualRewrite.ID(s)} },
	affects: func(s Subject, a Rewrite) []Subject {
		return snapshotsOf(s.Name, append([]string{a.Snapshot}, a.Held...))
	},
	buttons: func(Subject, Rewrite) []Button { return []Button{volumeButton(), remedyButton()} },
})

// SnapshotLoss has the arguments of SnapshotsLost.
type SnapshotLoss struct {
	Count    int       `json:"count"`
	Since    time.Time `json:"since"`    // when the first was deleted
	Snapshot string    `json:"snapshot"` // the name of the last one
}

// SnapshotsLost warns that a volume has lost snapshots to a full pool. Its subject is a volume.
var SnapshotsLost = declare(declaration[SnapshotLoss]{
	Kind: Kind(catalog.SnapshotsLost), Level: Warn, Delay: 1, View: "volumes", Topic: disks,
	Cases: []Case{{"A full pool has [deleted snapshots](STORAGE.md#snapshots-in-a-full-pool).",
		"Find out what has filled it. Add space, or keep fewer snapshots."}},
	Note: "It lasts until `pmsapp warning acknowledge snapshots-lost`.",
	brief: func(s Subject, _ SnapshotLoss) Brief {
		return NewBrief("has lost snapshots, because a pool was full",
			"Check its guest, and add space or keep fewer snapshots. Then acknowledge the warning.",
			acknowledgeCommand(catalog.SnapshotsLost, s))
	},
	text: func(s Subject, a SnapshotLoss) string {
		return fmt.Sprintf("%s: a full pool has deleted %d of its snapshots since %s, last %s; check whether its "+
			"guest was meant to write so much, add space or keep fewer snapshots, and run %s", s, a.Count,
			minute(a.Since), a.Snapshot, acknowledgeCommand(catalog.SnapshotsLost, s))
	},
	remedy: func(s Subject, _ SnapshotLoss) *Remedy {
		return acknowledgeRemedy(catalog.SnapshotsLost, s, "The warning ends. The snapshots do not come back.")
	},
	effect:   stopsNone + "This guest cannot be rolled back to these snapshots any more.",
	resolved: "the loss of snapshots of %s is acknowledged",
	causes:   func(s Subject, _ SnapshotLoss, _ Dependencies) []ID { return []ID{UnusualRewrite.ID(s)} },
	buttons: func(Subject, SnapshotLoss) []Button {
		return []Button{volumeButton(), addDiskButton(""), remedyButton()}
	},
})

const endsHolds = "Do this only if the files are intact, or after the rollback. Held snapshots are released, so " +
	"a full pool may delete them to let the guest write on. Schedules with locks lock new snapshots again."

// describeHolds returns a clause with its semicolon, or "" if no snapshot is held.
func (a Rewrite) describeHolds() string {
	if len(a.Held) == 0 {
		return ""
	}

	return fmt.Sprintf("until this is acknowledged, nobody can delete %s, and new snapshots are not locked; ",
		humanize.Listed(a.Held, "or"))
}

// describeStop returns a clause that begins with a semicolon, or "" if no snapshot is held.
func (a Rewrite) describeStop() string {
	if len(a.Held) == 0 {
		return ""
	}

	return "; until then its writes fail in an almost full pool, which afterwards may delete the held snapshots"
}

// describeRollback returns the command that rolls the volume back, and what it gives up.
func (a Rewrite) describeRollback(s Subject) string {
	const command = "pmsapp snapshot rollback "
	if a.NeedsDiscard {
		return command + humanize.Arguments("--discard-current", s.Name, a.Snapshot) +
			", because a pool has no space to keep the present state"
	}

	return command + humanize.Arguments("", s.Name, a.Snapshot)
}

func acknowledgeCommand[K ~string](kind K, s Subject) string {
	return fmt.Sprintf("pmsapp warning acknowledge %s --volume %s", kind, s.Name)
}

// acknowledgeRemedy returns the call that ends a warning that waits for an admin.
func acknowledgeRemedy[K ~string](kind K, s Subject, effect string) *Remedy {
	return &Remedy{Label: "Acknowledge", Effect: effect, Command: acknowledgeCommand(kind, s),
		Path: "/v1/warnings/" + string(kind) + "/acknowledge", Body: Body{"volume": s.Name}}
}
