package warning

import (
	"fmt"
	"math/bits"
	"strconv"
	"strings"

	"github.com/pmsapp/pmsapp/internal/humanize"
)

// This file defines the warnings about data that no repair can bring back.

// LossPlace says what the ranges and files of a Loss belong to.
type LossPlace string

// These are the places of a loss.
const (
	LossInVolume    LossPlace = "volume"
	LossInSnapshots LossPlace = "snapshot"  // to the last of Loss.Snapshots; the volume has no unaccepted loss
	LossUnlocated   LossPlace = "unlocated" // a scrub has counted the bytes, but their ranges are not recorded
)

// ByteRange is a range of a volume or a snapshot.
type ByteRange struct {
	Offset int64 `json:"offset"`
	Length int64 `json:"length"`
}

// Loss has the arguments of the warning DataUnreadable. It names only the first ranges and files.
type Loss struct {
	Where         LossPlace   `json:"where"`
	Bytes         int64       `json:"bytes"`
	IsApproximate bool        `json:"approximate,omitempty"` // the ranges include readable bytes
	Ranges        []ByteRange `json:"ranges,omitempty"`
	MoreRanges    int         `json:"more_ranges,omitempty"`
	IsShare       bool        `json:"share,omitempty"`
	Files         []string    `json:"files,omitempty"`
	MoreFiles     int         `json:"more_files,omitempty"`
	Snapshots     []string    `json:"snapshots,omitempty"` // all that have unreadable ranges, the oldest first
	// MayBeOn names a missing disk that may have the ranges intact, as in "disk sdb of node1".
	MayBeOn string `json:"may_be_on,omitempty"`
	// Kept is the part of Bytes of which a snapshot keeps the version of a replica that was away.
	Kept int64 `json:"kept,omitempty"`
}

// dataUnreadable is the kind of DataUnreadable, whose functions cannot refer to their own row.
const dataUnreadable Kind = "data-unreadable"

// DataUnreadable warns that no replica can read some ranges of a volume or its snapshots. Its subject is a volume.
var DataUnreadable = declare(declaration[Loss]{
	Kind: dataUnreadable, Level: Critical, Delay: 1, View: "volumes", Topic: service,
	Means:    "No replica can [read some ranges](RECOVERY.md#data-is-corrupt) of a volume or snapshot.",
	Worse:    "The loss doubles.",
	severity: func(a Loss) int { return max(bits.Len64(uint64(a.Bytes/4096)), 1) },
	describe: describeLoss,
	isByHand: true,
	effect:   "Whoever reads these bytes gets an I/O error, and backups lack them.",
	resolved: "the unreadable data of %s is rewritten, deleted or accepted as lost",
	affects:  func(s Subject, a Loss) []Subject { return snapshotsOf(s.Name, a.Snapshots) },
	buttons:  func(Subject, Loss) []Button { return []Button{volumeButton(), remedyButton()} },
})

func describeLoss(s Subject, a Loss) description {
	size := textIf(a.IsApproximate, "up to ", "") + humanize.ExactSize(a.Bytes)
	d := description{steps: a.steps(s)}

	switch others := len(a.Snapshots) - 1; a.Where {
	case LossUnlocated:
		d.summary = "had unreadable data in its last scrub"
		d.text = "the last scrub of " + s.String() + " found data that no replica can read"
	case LossInSnapshots:
		d.summary = "has snapshots with data that no replica can read"
		d.text = fmt.Sprintf("no replica can read %s of snapshot %s of %s, %s%s", size, a.Snapshots[others], s,
			a.describePlaces(), describeAffected(a.Snapshots[:others]))
	default:
		d.summary = "has data that no replica can read"
		d.text = fmt.Sprintf("no replica can read %s of %s, %s%s", size, s, a.describePlaces(),
			describeAffected(a.Snapshots))
	}

	if a.MayBeOn != "" {
		d.summary = "has data that no working replica can read"
		d.text += "; " + a.MayBeOn + " may have that data"
	}

	return d
}

func (a Loss) steps(s Subject) (all []Step) {
	// The short advice must not give up data that a missing disk may have.
	next := advise
	if a.MayBeOn != "" {
		next = step
		all = append(all, advise("Bring the missing disk back first"))
	}

	scrub := "pmsapp volume scrub " + s.Name
	if a.Where == LossUnlocated {
		return append(all, next("Scrub it again, to see what is still lost", scrub).withRemedy(Remedy{
			Label: "Scrub the volume", Path: pathOf("volumes", s) + "/scrub", Body: Body{},
			Effect: "All replicas are read, to find the unreadable ranges."}))
	}

	see := next
	if a.Kept > 0 {
		see = detail
	}

	all = append(all, see("See what is lost", a.showCommand(s)))
	switch {
	case a.Where == LossInSnapshots:
		all = append(all, next("Then delete "+textIf(len(a.Snapshots) > 1, "these snapshots", "it")+
			", or accept the loss"))
	case a.Kept > 0:
		all = append(all, next("Restore that data from a backup, or overwrite it"),
			next("Or take the kept version, which may be older", "pmsapp volume take-kept-blocks "+s.Name),
			detail("That version may lack later writes, so check the files afterwards"))
	default:
		all = append(all, next("Then restore that data from a backup, overwrite it, or accept the loss"))
	}

	if a.Where == LossInVolume {
		all = append(all, detail("If a disk was away and is back, have the ranges read again", scrub))
	}
	if a.Where == LossInVolume && len(a.Snapshots) > 0 {
		all = append(all, detail("Delete the affected snapshots, unless you need the rest of their data"))
	}

	return append(all, acknowledge(step("To accept the loss"), dataUnreadable, s, "Accept the loss",
		"The warning ends, for the volume and its snapshots. The data does not come back, and reading it still "+
			"fails."+textIf(a.Kept > 0, " Its kept version is deleted after a day.", "")))
}

// showCommand returns the command that lists all ranges and files.
func (a Loss) showCommand(s Subject) string {
	if a.Where == LossInSnapshots {
		return "pmsapp snapshot show " + humanize.Arguments("", s.Name, a.Snapshots[len(a.Snapshots)-1])
	}

	return "pmsapp volume show " + s.Name
}

// describePlaces names the files if they are known, and otherwise the ranges.
func (a Loss) describePlaces() string {
	var names []string
	for _, path := range a.Files {
		names = append(names, strconv.Quote(shortenPath(path)))
	}
	if len(names) > 0 {
		return "in " + humanize.Plural(names, "the file ", "the files ") +
			humanize.Abridged(names, len(names)+a.MoreFiles)
	}

	for _, r := range a.Ranges {
		names = append(names, fmt.Sprintf("%d to %d", r.Offset, r.Offset+r.Length-1))
	}

	return "at the bytes " + humanize.Abridged(names, len(names)+a.MoreRanges)
}

func describeAffected(snapshots []string) string {
	switch len(snapshots) {
	case 0:
		return ""
	case 1:
		return "; the snapshot " + snapshots[0] + " is affected, too"
	}

	return fmt.Sprintf("; %d snapshots are affected, too", len(snapshots))
}

// shortenPath keeps the end of a long path, so that the advice still fits into the text of an alarm.
func shortenPath(path string) string {
	const maxBytes = 100
	if len(path) <= maxBytes {
		return path
	}

	return "..." + strings.ToValidUTF8(path[len(path)-maxBytes:], "")
}

// Mismatch has the arguments of the warning SnapshotDiffers.
type Mismatch struct {
	Snapshot string `json:"snapshot"`
	Bytes    int64  `json:"bytes"`
}

// SnapshotDiffers warns that the replicas of a snapshot have different data. A scrub cannot know which is right, so it
// changes none. Its subject is a volume.
var SnapshotDiffers = declare(declaration[Mismatch]{
	Kind: "snapshot-differs", Level: Warn, Delay: 1, View: "volumes", Topic: service,
	Means: "The replicas of a snapshot differ.", Example: Mismatch{Snapshot: "SNAPSHOT"},
	part: func(a Mismatch) string { return a.Snapshot },
	describe: func(s Subject, a Mismatch) description {
		return description{
			summary: "has a snapshot whose replicas differ",
			text: fmt.Sprintf("%s of snapshot %s of %s differ between its replicas, and nobody knows which is "+
				"right", humanize.ExactSize(a.Bytes), a.Snapshot, s),
			steps: []Step{
				advise("Test the nodes' memory, and delete that snapshot",
					"pmsapp snapshot delete "+humanize.Arguments("", s.Name, a.Snapshot)),
			},
		}
	},
	effect:   stopsNone + "A rollback to this snapshot, or a clone of it, may get wrong data.",
	resolved: "%s no longer has that snapshot with differing replicas",
	affects:  func(s Subject, a Mismatch) []Subject { return []Subject{Snapshot(s.Name, a.Snapshot)} },
	buttons:  func(Subject, Mismatch) []Button { return []Button{volumeButton()} },
})
