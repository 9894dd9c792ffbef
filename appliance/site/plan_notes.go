package site

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/settings"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// maxValue is the length of the longest setting value for which a note prints the CLI command that sets it. Only a
// forged site.json has a longer value.
const maxValue = 32 << 10

// printable replaces control characters in a text from site.json, so that the text is safe to show in a terminal.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return ' '
		}
		return r
	}, text)
}

// settingTitle returns the title of a setting for messages, followed by the name of its owner, such as a volume or a
// host.
func settingTitle(row settings.Row, owner string) string {
	return printable(strings.TrimSpace(row.Title + " " + truncateName(owner)))
}

func (p *planner) note(format string, a ...any) {
	p.notes = append(p.notes, humanize.Capital(printable(fmt.Sprintf(format, a...))))
}

// noteLeftOut adds a note about a setting that is not restored, with the reason and the CLI command that sets it.
func (p *planner) noteLeftOut(t settingTarget, row settings.Row, value, why string) {
	again := ""
	// What is always left out includes production's addresses, heartbeat and destinations, which a trial must not take.
	isProductions := row.Restore == settings.LeftOut && p.IsTrial(p.st)
	if len(value)+len(t.Name) <= maxValue && !isProductions {
		again = row.Line(t.Owner, value)
	}
	p.note("Not restored: %s, because %s.%s", settingTitle(row, t.Name), why, reasonIf(again != "", " To set it: "+
		again))
}

// noteUnknown adds a note about a setting that only a later release knows.
func (p *planner) noteUnknown(x Setting) {
	p.note("Not restored: %.100q%s, because this release does not know that setting. It was %.200q.", x.Name,
		reasonIf(x.Of != "", " of "+truncateName(x.Of)), x.Value)
}

// noteWeakerProtection warns if a restored value weakens the cluster's protection. An attacker who could write to the
// repository may have chosen that value.
func (p *planner) noteWeakerProtection(t settingTarget, row settings.Row) {
	if row.Caution != "" && t.skipReason == "" && p.skipReasonForOwnRun(true) == "" {
		p.note("As at the old site, %s. To end that: %s", row.Caution, row.Line(t.Owner, row.Default))
	}
}

// noteMode says what the mode of the repository means for the volumes.
func (p *planner) noteMode() {
	switch {
	case p.IsTrial(p.st):
		p.note("This is a trial: the volumes have new serial numbers, so that no host takes them for those of the " +
			"other cluster.")
	case p.needsMode:
		p.note("No host gets the volumes while the former cluster may run, because multipath would join the disks of "+
			"both. %s.", ModeAdvice(p.repository().Name))
	}
}

// UnencryptedWarning warns if the site encrypted its disks, and its data could reach unencrypted disks of a cluster.
func (s Site) UnencryptedWarning(st *catalog.State) string {
	switch wasEncrypted := slices.Contains(s.Settings, Setting{Name: settings.DiskEncryption, Value: "on"}); {
	case !wasEncrypted:
	case !st.DiskEncryption.IsOn():
		return "The old site encrypted its disks, but this cluster does not, so the restore writes the data to " +
			"unencrypted disks. To prevent that, first run pmsapp encryption on, and replace the pools."
	case len(st.UnencryptedPools()) > 0:
		return "The old site encrypted its disks, but this cluster still has unencrypted pools, to which the restore " +
			"may write data. To prevent that, first replace those that pmsapp encryption status names."
	}
	return ""
}

// notRecorded names the settings that are missing from an older site.json, which has no key "cluster".
const notRecorded = "This run does not record the following, so set them again if the old site had them: the use and " +
	"the server of volumes (pmsapp volume set), the nodes on hosts' machines (host set, leader affinity), timeouts " +
	"(tune), the settings for space (cluster space), the rules for operators (user rules), the limit of resyncs " +
	"(resync), the encryption between replicas (encryption traffic), classes of pools (pool set), home addresses " +
	"(home-address add), and repositories (repository add, repository set)."

// textWithoutHint returns the text of a refusal, without its hint, because the note that quotes it gives the CLI
// command instead.
func textWithoutHint(err error) string {
	if apiErr := new(api.Error); errors.As(err, &apiErr) {
		return fmt.Sprintf("%.1000s", apiErr.Message)
	}
	return fmt.Sprintf("%.1000s", err)
}

// Notes returns the manual steps that remain for the admin after any restore of a site.
func Notes(steps []api.SiteStep, r api.Repository) []string {
	has := func(kind string) bool {
		return slices.ContainsFunc(steps, func(s api.SiteStep) bool {
			return s.Kind == kind && s.State != api.StepSkipped
		})
	}
	isTrial := r.Trial
	notes := []string{"Users, tokens and receivers of messages are not restored: create them again, also the tokens " +
		"of plugins, with their old prefixes.",
		"Of the hypervisors' own settings, a run has only the configurations of Proxmox guests with disks in pmsApp.",
		"Snapshots, the trash, and the rooms and configuration files of the nodes are not in a backup. Those files " +
			"have the virtual address, direct cables, the UPS, and how often volumes are scrubbed."}
	if has("map") {
		notes = append(notes, "The target of mapped LUNs is named after the cluster: let those hosts discover the "+
			"targets again. They find the old LUN numbers"+reasonIf(!isTrial, " and serial numbers")+".")
	}
	if has("share") {
		notes = append(notes, "Clients of shares have to mount them again.")
	}
	if has("schedule") && isTrial {
		notes = append(notes, "Restored schedules are paused. Leave the repository to the other cluster.")
	} else if has("schedule") {
		first := ""
		if r.ReadOnly && r.AsOf.IsZero() {
			first = "pmsapp repository take-over " + r.Name + ", and then "
		}
		notes = append(notes, "Restored schedules are paused. When the site works: "+first+"pmsapp schedule resume "+
			"NAME.")
	}
	return notes
}
