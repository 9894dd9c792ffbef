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

const takeCommand = "pmsapp volume take-kept-blocks"

// DataUnreadable warns that no replica can read some ranges of a volume or its snapshots. Its subject is a volume.
var DataUnreadable = declare(declaration[Loss]{
	Kind: dataUnreadable, Level: Critical, Delay: 1, View: "volumes", Topic: service,
	Cases: []Case{{"No replica can read some ranges of a volume or snapshot.",
		"[Restore them, or accept the loss](RECOVERY.md#data-is-corrupt)."}},
	Worse:    "The loss doubles.",
	severity: func(a Loss) int { return max(bits.Len64(uint64(a.Bytes/4096)), 1) },
	brief:    lossBrief,
	text:     lossText,
	remedy: func(s Subject, a Loss) *Remedy {
		if a.Where == LossUnlocated {
			return &Remedy{Label: "Scrub the volume", Effect: "All replicas are read, to find the unreadable ranges.",
				Command: "pmsapp volume scrub " + s.Name, Path: pathOf("volumes", s) + "/scrub", Body: Body{}}
		}

		r := acknowledgeRemedy(dataUnreadable, s, "The warning ends, for the volume and its snapshots. The data does "+
			"not come back, and reading it still fails."+
			textIf(a.Kept > 0, " Its kept version is deleted after a day.", ""))
		r.Label = "Accept the loss"

		return r
	},
	effect:   "Whoever reads these bytes gets an I/O error, and backups lack them.",
	resolved: "the unreadable data of %s is rewritten, deleted or accepted as lost",
	affects:  func(s Subject, a Loss) []Subject { return snapshotsOf(s.Name, a.Snapshots) },
	buttons:  func(Subject, Loss) []Button { return []Button{volumeButton(), remedyButton()} },
	steps:    lossSteps,
})

func lossBrief(s Subject, a Loss) Brief {
	if a.MayBeOn != "" {
		return NewBrief("has data that no working replica can read",
			"Bring the missing disk back: it may have that data.", "pmsapp status --all")
	}

	switch a.Where {
	case LossUnlocated:
		return NewBrief("had unreadable data in its last scrub", "Scrub it again, to find out what is still lost.",
			"pmsapp volume scrub", s.Name)
	case LossInSnapshots:
		return NewBrief("has snapshots with data that no replica can read",
			"See what is lost. Then delete these snapshots, or accept the loss.", a.showCommand(s))
	}

	if a.Kept > 0 {
		return NewBrief("has data that no replica can read",
			"Restore it from a backup, or take the kept version, which may be older.", takeCommand, s.Name)
	}

	return NewBrief("has data that no replica can read",
		"See what is lost. Then restore it from a backup, or accept the loss.", a.showCommand(s))
}

func lossText(s Subject, a Loss) string {
	accept := "or accept the loss with " + acknowledgeCommand(dataUnreadable, s)
	first := textIf(a.MayBeOn != "", "bring "+a.MayBeOn+" back, which may have that data; otherwise ", "")
	size := textIf(a.IsApproximate, "up to ", "") + humanize.ExactSize(a.Bytes)

	switch others := len(a.Snapshots) - 1; a.Where {
	case LossUnlocated:
		return fmt.Sprintf("the last scrub of %s found data that no replica can read; run pmsapp volume scrub %s to "+
			"see what is still lost", s, s.Name)
	case LossInSnapshots:
		return fmt.Sprintf("no replica can read %s of snapshot %s of %s, %s%s; %sdelete %s, %s", size,
			a.Snapshots[others], s, a.describePlaces(), describeAffected(a.Snapshots[:others]), first,
			textIf(others > 0, "these snapshots", "it"), accept)
	}

	take := textIf(a.Kept > 0, "take the kept version, which may be older, with "+takeCommand+" "+s.Name+", ", "")

	return fmt.Sprintf("no replica can read %s of %s, %s%s; %srestore that data from a backup or overwrite it, %s%s",
		size, s, a.describePlaces(), describeAffected(a.Snapshots), first, take, accept)
}

func lossSteps(s Subject, a Loss) []Step {
	if a.Where == LossUnlocated {
		return nil
	}

	all := []Step{step("See which ranges"+textIf(a.IsShare, " and files", "")+" are lost:", a.showCommand(s))}
	if a.MayBeOn != "" {
		all = append(all, step("Bring "+a.MayBeOn+" back, if you can. It may have that data."))
	}
	if a.Where == LossInVolume {
		all = append(all,
			step("If a disk was away and is back, have the ranges read again:", "pmsapp volume scrub "+s.Name),
			step("Restore the affected files from a backup, or from a snapshot that is intact."))
	}
	if a.Kept > 0 {
		all = append(all, step("Or take the version that a returning replica had. It may lack later writes, so check "+
			"the files afterwards:", takeCommand+" "+s.Name))
	}
	if len(a.Snapshots) > 0 {
		all = append(all, step("Delete the affected snapshots, unless you need the rest of their data."))
	}

	return append(all, step("Accept the loss of what you cannot restore:", acknowledgeCommand(dataUnreadable, s)))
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
	Cases: []Case{{"The replicas of a snapshot differ.", "Delete it, and test the nodes' memory."}},
	part:  func(a Mismatch) string { return a.Snapshot },
	brief: func(s Subject, a Mismatch) Brief {
		return NewBrief("has a snapshot whose replicas differ", "Delete that snapshot, and test the nodes' memory.",
			"pmsapp snapshot delete", humanize.Arguments("", s.Name, a.Snapshot))
	},
	text: func(s Subject, a Mismatch) string {
		return fmt.Sprintf("%s of snapshot %s of %s differ between its replicas, and nobody knows which is right; "+
			"test the nodes' memory, and run pmsapp snapshot delete %s", humanize.ExactSize(a.Bytes), a.Snapshot, s,
			humanize.Arguments("", s.Name, a.Snapshot))
	},
	effect:   stopsNone + "A rollback to this snapshot, or a clone of it, may get wrong data.",
	resolved: "%s no longer has that snapshot with differing replicas",
	affects:  func(s Subject, a Mismatch) []Subject { return []Subject{Snapshot(s.Name, a.Snapshot)} },
	buttons:  func(Subject, Mismatch) []Button { return []Button{volumeButton()} },
})
