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
	Means: "A volume is overwritten far faster than usual, [as by ransomware](SNAPSHOTS.md#after-an-attack).",
	Note:  lastsUntilAcknowledged,
	describe: func(s Subject, a Rewrite) description {
		stop := textIf(len(a.Held) > 0,
			"; until then its writes fail in an almost full pool, which afterwards may delete the held snapshots", "")

		return description{
			summary: "was overwritten far faster than usual, as by ransomware",
			text: fmt.Sprintf("%s: %s were overwritten or deleted after snapshot %s of %s, far more than usual, "+
				"as by ransomware%s%s", s, humanize.FewBytes(a.Bytes), a.Snapshot, minute(a.Since), a.describeHolds(),
				stop),
			steps: []Step{
				advise("Check in the guest whether its files are intact, because an update or fstrim can cause this, " +
					"too"),
				briefly("Then see how to go on", "pmsapp volume show "+s.Name),
				a.rollBack(s),
				acknowledge(step("After that, or if they are intact, acknowledge the warning"),
					catalog.UnusualRewrite, s, "Acknowledge", endsHolds),
			},
		}
	},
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
	Means: "A schedule has stopped locking, so that [a rollback](SNAPSHOTS.md#after-an-attack) still fits.",
	Note:  lastsUntilAcknowledged,
	describe: func(s Subject, a Rewrite) description {
		return description{
			summary: "gets no new locked snapshots, because a rollback would not fit",
			text: fmt.Sprintf("%s: %s have changed since the locked snapshot %s of %s, and with another lock its "+
				"pools would lack the space to roll back%s", s, humanize.FewBytes(a.Bytes), a.Snapshot,
				minute(a.Since), a.describeHolds()),
			steps: []Step{
				advise("Check its files, and add space or lock for fewer days"),
				acknowledge(advise("Then acknowledge the warning"), catalog.LocksStopped, s, "Acknowledge", endsHolds),
			},
		}
	},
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
	Means: "A full pool has [deleted snapshots](STORAGE.md#snapshots-in-a-full-pool).",
	Note:  lastsUntilAcknowledged,
	describe: func(s Subject, a SnapshotLoss) description {
		return description{
			summary: "has lost snapshots, because a pool was full",
			text: fmt.Sprintf("%s: a full pool has deleted %d of its snapshots since %s, last %s", s, a.Count,
				minute(a.Since), a.Snapshot),
			steps: []Step{
				advise("Check whether its guest was meant to write so much, and add space or keep fewer snapshots"),
				acknowledge(advise("Then acknowledge the warning"), catalog.SnapshotsLost, s, "Acknowledge",
					"The warning ends. The snapshots do not come back."),
			},
		}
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

const lastsUntilAcknowledged = "It lasts until you acknowledge it."

// describeHolds returns a clause that begins with a semicolon, or "" if no snapshot is held.
func (a Rewrite) describeHolds() string {
	if len(a.Held) == 0 {
		return ""
	}

	return fmt.Sprintf("; until this is acknowledged, nobody can delete %s, and new snapshots are not locked",
		humanize.Listed(a.Held, "or"))
}

func (a Rewrite) rollBack(s Subject) Step {
	text, flags := "If they are damaged, stop its guest and roll it back", ""
	if a.NeedsDiscard {
		text, flags = text+", although a pool has no space to keep the present state", "--discard-current"
	}

	return step(text, "pmsapp snapshot rollback "+humanize.Arguments(flags, s.Name, a.Snapshot))
}

// acknowledge gives a step the command and the remedy that end a warning about a volume.
func acknowledge[K ~string](x Step, kind K, volume Subject, label, effect string) Step {
	x.Commands = []string{fmt.Sprintf("pmsapp warning acknowledge %s --volume %s", kind, volume.Name)}

	return x.withRemedy(Remedy{Label: label, Effect: effect, Path: "/v1/warnings/" + string(kind) + "/acknowledge",
		Body: Body{"volume": volume.Name}})
}
