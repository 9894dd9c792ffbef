package warning

import (
	"fmt"

	"github.com/pmsapp/pmsapp/internal/humanize"
)

// GuestGap is a reason why backup runs lack a guest.
type GuestGap string

// The reasons why backup runs lack a guest.
const (
	GapOverlay     GuestGap = "overlay"      // it runs from a backup
	GapScratch     GuestGap = "scratch"      // one of its disks is a scratch volume
	GapUnscheduled GuestGap = "unscheduled"  // no schedule backs up any of its disks
	GapPaused      GuestGap = "paused"       // only paused schedules would
	GapNoConfig    GuestGap = "no-config"    // its host has not reported its configuration
	GapStaleConfig GuestGap = "stale-config" // its reported configuration lacks one of its disks
	GapSplit       GuestGap = "split"        // no repository gets all its disks
)

// GuestGaps returns all reasons.
func GuestGaps() []GuestGap {
	return []GuestGap{GapOverlay, GapScratch, GapUnscheduled, GapPaused, GapNoConfig, GapStaleConfig, GapSplit}
}

// cause words the reason, and returns the steps that remove it.
func (g GuestGap) cause() (reason string, steps []Step) {
	const setVolumes = "pmsapp schedule set NAME --volumes PATTERNS"

	report := advise("Have pvestatd run on the host, with the current plugin", "systemctl restart pvestatd")

	switch g {
	case GapOverlay:
		return "a live restore has not ended", []Step{
			advise("See on the host what it waits for", "pmsapp-guests finish"),
			detail(`A lock that an aborted task has left needs "qm unlock"`)}
	case GapScratch:
		return "a disk is a scratch volume",
			[]Step{advise("Make it an ordinary volume", "pmsapp volume make-permanent VOLUME")}
	case GapUnscheduled:
		return "no schedule backs up the disks", []Step{advise("Add the disks to a schedule", setVolumes),
			step("If they need no backup, give them the label backup=none")}
	case GapPaused:
		return "the schedule is paused", []Step{advise("Resume the schedule", "pmsapp schedule resume NAME")}
	case GapNoConfig:
		return "no host has reported the configuration",
			[]Step{report, step("If a guest is gone, delete its disks, or give them the label backup=none")}
	case GapStaleConfig:
		return "the reported configuration lacks a disk", []Step{report,
			step("If the guest does not use that disk, qm disk rescan or pct rescan lists it as unused")}
	}

	return "no repository gets all disks", []Step{advise("Let one schedule back up all disks of a guest", setVolumes)}
}

// MissingGuests has the arguments of the warning GuestsMissing.
type MissingGuests struct {
	Reason GuestGap `json:"reason"`
	Count  int      `json:"count"`
	First  []Guest  `json:"guests"` // the first three
}

// MissingGuestsOf summarizes the guests that have a reason.
func MissingGuestsOf(reason GuestGap, all []Guest) MissingGuests {
	return MissingGuests{reason, len(all), all[:min(len(all), maxNamedVolumes)]}
}

func (a MissingGuests) describe() string {
	var names []string
	for _, g := range a.First {
		names = append(names, g.describe())
	}
	return humanize.Abridged(names, a.Count)
}

// GuestsMissing warns that new backup runs cannot restore some guests. There is one such warning for each reason, and
// its subject is the cluster.
var GuestsMissing = declare(declaration[MissingGuests]{
	Kind: "guest-backup-missing", Level: Warn, Delay: 15, View: "backups", Topic: backups,
	Means:    "New backups [lack a guest](PLUGIN.md#guests-that-are-missing).",
	Worse:    "More guests are missing for the same reason.",
	part:     func(a MissingGuests) string { return string(a.Reason) },
	severity: func(a MissingGuests) int { return a.Count },
	describe: func(_ Subject, a MissingGuests) description {
		reason, steps := a.Reason.cause()

		return description{
			summary: "lack " + textIf(a.Count > 1, fmt.Sprint(a.Count, " guests"), "guest "+a.First[0].ID) + ": " +
				reason,
			who:   "new backups",
			text:  "new backups lack " + a.describe() + ", because " + reason,
			steps: steps,
		}
	},
	effect:   stopsNone + "The missing guests cannot be restored as a whole from new backups.",
	resolved: "a warning about guests that new backups lack has ended",
})
