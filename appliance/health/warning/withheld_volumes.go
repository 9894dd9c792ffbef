package warning

import (
	"fmt"

	"github.com/pmsapp/pmsapp/internal/humanize"
)

// Withholding has the arguments of the warning VolumeWithheld.
type Withholding struct {
	Repository string `json:"repository,omitempty"` // absent: it was removed
}

// confirmation returns the command that gives the volume to its hosts.
func (a Withholding) confirmation() string {
	return "pmsapp repository set " + textIf(a.Repository == "", "REPOSITORY", humanize.Word(a.Repository)) +
		" --former-cluster-off"
}

// VolumeWithheld warns of a restored volume that no host gets, because the cluster that made its backup may still offer
// the same disk. Its subject is that volume. It has no remedy, because only a person knows whether that cluster is off.
var VolumeWithheld = declare(declaration[Withholding]{
	Kind: "volume-withheld", Level: Warn, Delay: 15, View: "backups", Topic: backups, Cases: []Case{
		{"A restored volume is closed to hosts.", "[Confirm](RESTORE.md#restore-the-whole-site) that its former " +
			"cluster is off."}},
	brief: func(_ Subject, a Withholding) Brief {
		return NewBrief("is restored, but closed to hosts", "If the former cluster is off for good, confirm that.",
			a.confirmation())
	},
	text: func(s Subject, a Withholding) string {
		return fmt.Sprintf("no host gets %s, because the cluster that made its backup may still offer the same disk: "+
			"if that is off for good, %srun %s; for a trial, delete the volume, and restore it with --trial", s,
			textIf(a.Repository == "", "add the repository again, and ", ""), a.confirmation())
	},
	effect:   "The guest cannot use this disk.",
	resolved: "%s no longer waits for the confirmation that its former cluster is off",
	buttons: func(_ Subject, a Withholding) []Button {
		return []Button{repositoryButton(a.Repository).onlyIf(a.Repository != ""), volumeButton()}
	},
})
