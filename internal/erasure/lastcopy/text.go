package lastcopy

import (
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/internal/humanize"
)

// maxDescribed is how many copies a sentence describes. It counts the others.
const maxDescribed = 6

// String describes the copy, as in "the snapshot monday of erp".
func (c Copy) String() string {
	switch {
	case c.Kind == Volume:
		return "the newest data of " + c.Name
	case c.Kind == Trash:
		return "the deleted volume " + c.Name
	case c.Kind == Sources:
		return "the deleted " + c.snapshotNames() + " that clones read"
	case c.Kind == Rescued:
		return "the rescued writes in the " + c.snapshotNames()
	case c.Kind == Blocks && len(c.Snapshots) > 0:
		return fmt.Sprintf("%s of %s or its snapshots that the other replicas cannot read", humanize.ExactSize(c.Bytes),
			c.Name)
	case c.Kind == Blocks:
		return fmt.Sprintf("%s of %s that the other replicas cannot read", humanize.ExactSize(c.Bytes), c.Name)
	case c.HasLock && len(c.Snapshots) == 1:
		return "the locked " + c.snapshotNames()
	}

	return "the " + c.snapshotNames()
}

func (c Copy) snapshotNames() string {
	return humanize.Plural(c.Snapshots, "snapshot ", "snapshots ") + humanize.Names(c.Snapshots) + " of " + c.Name
}

// List describes some copies, as the object of a sentence.
func List(all []Copy) string {
	var parts []string
	for _, c := range all[:min(len(all), maxDescribed)] {
		parts = append(parts, c.String())
	}

	return humanize.Abridged(parts, len(all))
}

// Describe says what only a place has, in a clause that begins with the name of the place.
func Describe(place string, all []Copy) string {
	verb := " has"
	if slices.ContainsFunc(all, func(c Copy) bool { return c.Kind == Blocks }) {
		verb = " may have"
	}

	return place + verb + " the only good copy of " + List(all)
}

// HowToSave says what keeps some copies from being lost, in a clause.
func HowToSave(all []Copy) string {
	switch {
	case slices.ContainsFunc(all, func(c Copy) bool { return c.IsAway }):
		return "bring it back first, if you can"
	case slices.ContainsFunc(all, func(c Copy) bool { return c.IsRetired }):
		return "save that data first with pmsapp pool extract"
	case slices.ContainsFunc(all, func(c Copy) bool { return c.Kind == Blocks }):
		return "keep it until its replicas are in sync and scrubbed"
	}

	return "keep it until that data is copied"
}

// AfterLoss says what is left to do when the loss of some copies was accepted. It is empty if there are none.
func AfterLoss(all []Copy) string {
	if len(all) == 0 {
		return ""
	}

	return "Keep the old disk, and do not erase it. If it ever works again, pmsapp pool extract may still read " +
		List(all) + " from it."
}
