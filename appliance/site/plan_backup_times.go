package site

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// This file reports the volumes that are restored from another instant than that of the run. The backups of one instant
// have the same time, because one command has made their snapshots.

// Instant is a complete run, and the time of its own backups.
type Instant struct {
	Run  string
	Time time.Time
}

func formatMinute(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 MST") }

// wasFrozenForRun tells whether the run has made a backup of a frozen guest. Such a backup has an instant of its own by
// design, so that is not worth a remark.
func (p *planner) wasFrozenForRun(b api.Backup) bool {
	return b.Consistency == api.FileSystemConsistent && b.Name == p.Name
}

// otherInstant says how a backup differs in time from the run. It is empty if it does not.
func (p *planner) otherInstant(b api.Backup) string {
	switch {
	case p.wasFrozenForRun(b):
	case b.Time.Before(p.Time):
		return "its backup is older than the run: " + formatMinute(b.Time)
	case b.Time.After(p.Time):
		return "its backup is newer than the run: " + formatMinute(b.Time)
	}
	return ""
}

// describeInstants returns a sentence for each other instant from which volumes are restored. If that splits a
// consistency group, the sentence names the run that has the whole group. The parameter chosen maps the id of each
// volume to the backup from which it is restored.
func (p *planner) describeInstants(chosen map[string]*api.Backup) (out []string) {
	if name := humanize.Word(truncateName(p.PassedOver)); p.PassedOver != "" {
		out = append(out, printable(fmt.Sprintf("Run %s is newer, but has newer data of only some of the volumes that "+
			"were backed up together. If these do not depend on the others, restore with --run %s.", name, name)))
	}
	volumes, parted := map[int64][]string{}, map[int64][]string{}
	frozenFor := map[int64]string{} // the run of a frozen guest's instant, which is not that run's own
	for _, b := range p.Backups {
		switch at, taken := b.Time.UnixNano(), chosen[b.VolumeID]; {
		case taken == nil:
		case taken.ID == b.ID && p.wasFrozenForRun(b):
		case taken.ID == b.ID:
			volumes[at] = append(volumes[at], truncateName(b.Volume))
			if b.Consistency == api.FileSystemConsistent {
				frozenFor[at] = b.Name
			}
		case !taken.Time.Equal(b.Time):
			parted[at] = append(parted[at], truncateName(b.Volume))
		}
	}
	for _, at := range slices.Sorted(maps.Keys(volumes)) {
		then := time.Unix(0, at)
		if then.Equal(p.Time) {
			continue
		}
		text := fmt.Sprintf("The data of %s are of %s, and not of the instant of the run.",
			abbreviateNames(volumes[at]),
			formatMinute(then))
		i := slices.IndexFunc(p.Runs, func(r Instant) bool { return r.Time.Equal(then) || r.Run == frozenFor[at] })
		if others := parted[at]; len(others) > 0 && i >= 0 {
			text += fmt.Sprintf(" They were backed up together with %s. If they belong together, as a database and "+
				"its log do, restore with --run %s.", abbreviateNames(others),
				humanize.Word(truncateName(p.Runs[i].Run)))
		}
		out = append(out, printable(text))
	}
	return out
}

// abbreviateNames formats a list of volume names for a message. Of a long list it shows only the first few.
func abbreviateNames(names []string) string {
	slices.Sort(names)
	return humanize.Names(names)
}
