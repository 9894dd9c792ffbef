package warning

import (
	"fmt"
	"strings"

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

// gapWords has the texts of a reason: the cause, the step that removes it, that step's command, and other advice.
type gapWords struct{ cause, step, command, otherwise string }

func (g GuestGap) words() gapWords {
	const lacksConfig = "Have pvestatd run on the host, with the current plugin."
	switch g {
	case GapOverlay:
		return gapWords{"a live restore has not ended", "See on the host what it waits for.", "pmsapp-guests finish",
			""}
	case GapScratch:
		return gapWords{"a disk is a scratch volume", "Make it an ordinary volume.",
			"pmsapp volume make-permanent VOLUME", ""}
	case GapUnscheduled:
		return gapWords{"no schedule backs up the disks", "Add the disks to a schedule.",
			"pmsapp schedule set NAME --volumes PATTERNS", "If they need no backup, give them the label backup=none."}
	case GapPaused:
		return gapWords{"the schedule is paused", "Resume the schedule.", "pmsapp schedule resume NAME", ""}
	case GapNoConfig:
		return gapWords{"no host has reported the configuration", lacksConfig, "systemctl restart pvestatd",
			"If a guest is gone, delete its disks, or give them the label backup=none."}
	case GapStaleConfig:
		return gapWords{"the reported configuration lacks a disk", lacksConfig, "systemctl restart pvestatd",
			"If the guest does not use that disk, qm disk rescan or pct rescan lists it as unused."}
	default:
		return gapWords{"no repository gets all disks", "Let one schedule back up all disks of a guest.",
			"pmsapp schedule set NAME --volumes PATTERNS", ""}
	}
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
	Kind: "guest-backup-missing", Level: Warn, Delay: 15, View: "backups", Topic: backups, Cases: []Case{
		{"New backups [lack a guest](PLUGIN.md#guests-that-are-missing).", "Do what the text says."}},
	Worse:    "More guests are missing for the same reason.",
	part:     func(a MissingGuests) string { return string(a.Reason) },
	severity: func(a MissingGuests) int { return a.Count },
	brief: func(_ Subject, a MissingGuests) Brief {
		w, who := a.Reason.words(), "guest "+a.First[0].ID
		if a.Count > 1 {
			who = fmt.Sprintf("%d guests", a.Count)
		}
		return NewBrief(fmt.Sprintf("lack %s: %s", who, w.cause), w.step, w.command).WithSubject("new backups")
	},
	text: func(_ Subject, a MissingGuests) string {
		w := a.Reason.words()
		return strings.TrimSpace(fmt.Sprintf("new backups lack %s, because %s. %s (%s). %s", a.describe(), w.cause,
			strings.TrimSuffix(w.step, "."), w.command, w.otherwise))
	},
	effect:   stopsNone + "The missing guests cannot be restored as a whole from new backups.",
	resolved: "a warning about guests that new backups lack has ended",
	steps: func(_ Subject, a MissingGuests) []Step {
		switch a.Reason {
		case GapOverlay:
			return []Step{step("See on the host of the guest what its live restore waits for. A lock that an "+
				"aborted task has left needs \"qm unlock\".", "pmsapp-guests finish")}
		case GapScratch:
			return []Step{step("Make each disk of the guest an ordinary volume:",
				"pmsapp volume make-permanent VOLUME")}
		case GapUnscheduled:
			return []Step{
				step("Add the disks of the guest to a schedule that makes backups."),
				step("If they need no backup, give them the label backup=none."),
			}
		case GapPaused:
			return []Step{step("Resume the schedule that backs up the guest:", "pmsapp schedule resume NAME")}
		case GapSplit:
			return []Step{step("Let one schedule back up all disks of the guest, so that one repository has them all.")}
		}

		return []Step{
			step("Install the current plugin on the host of the guest, and restart the service that reports its "+
				"configuration:", "systemctl restart pvestatd"),
			step("If no guest uses the disk any more, delete it, or give it the label backup=none."),
		}
	},
})
