package event

import (
	"cmp"

	"github.com/pmsapp/pmsapp/internal/humanize"
)

// Guidance is what a notification tells an admin about an event.
type Guidance struct {
	Headline string // what has happened, in one short clause; empty: the event's text is short enough
	Effect   string // what it means for guests, in full sentences
	Do       string // the next step, in full sentences and without a command
	Command  string // performs the step, or shows what it needs; words in capitals are placeholders
}

// Guidance returns what an admin has to know about the event. Each kind that reports trouble has its own, and
// isTrouble is false for the other kinds.
func (e Event) Guidance() (_ Guidance, isTrouble bool) {
	if text, g := e.blameLayer(); text != "" {
		return g, true
	}

	a := e.Args // An entry that an old release has written, or that has left the log, has no arguments.
	a.Volume, a.Node, a.Name = cmp.Or(a.Volume, "VOLUME"), cmp.Or(a.Node, "NODE"), cmp.Or(a.Name, "NAME")

	if find := RowOf(e.Kind).Guidance; find != nil {
		if g := find(a); g != (Guidance{}) {
			return g, true
		}
	}

	return Guidance{Effect: "This is a notice, and not a fault.", Do: "If you expect it, you need not do anything."},
		false
}

// Sentences and commands that several kinds share.
const (
	stopsNone    = "This does not stop guests. "
	showStatus   = "pmsapp status"
	showAuditLog = "pmsapp event list --kind command"
	showNodeLog  = "journalctl -u pmsapp -e"

	checkGuest      = "Check the file systems in the guest, and restore what is missing from a snapshot or a backup."
	oneReplicaLess  = stopsNone + "This guest's disk has one replica less until the copy is complete."
	suspectIntruder = "If no admin has meant to do that, suspect an intruder, and look up who it was."
)

// guest names the guest that owns the event's volume, or else the volume.
func (a Args) guest() string { return cmp.Or(a.Guest, "volume "+a.Volume) }

// pool names the pool with the given path, by its disk if that is known.
func (a Args) pool(path string) string { return cmp.Or(a.Disks[path], "pool "+path) }

// disk names the disk that the event is about, with its node.
func (a Args) disk() string {
	if a.Pool == "" {
		return "a disk of " + a.Node
	}
	return a.pool(a.Pool) + " of " + a.Node
}

// replaceDisk is the command that replaces the event's disk.
func (a Args) replaceDisk() string {
	return "pmsapp pool replace " + a.Node + " " + humanize.Word(cmp.Or(a.Pool, "OLD")) + " NEW"
}

// listSnapshots is the command that lists the snapshots of the event's volume.
func (a Args) listSnapshots() string { return "pmsapp snapshot list " + a.Volume }

// linkName names the link that the event is about.
func (a Args) linkName() string {
	return "the link between " + cmp.Or(a.From, "a node") + " and " + cmp.Or(a.To, "another")
}
