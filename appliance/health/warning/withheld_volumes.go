package warning

import "github.com/pmsapp/pmsapp/internal/humanize"

// Withholding has the arguments of the warning VolumeWithheld.
type Withholding struct {
	Repository string `json:"repository,omitempty"` // absent: it was removed
}

// VolumeWithheld warns of a restored volume that no host gets, because the cluster that made its backup may still offer
// the same disk. Its subject is that volume. It has no remedy, because only a person knows whether that cluster is off.
var VolumeWithheld = declare(declaration[Withholding]{
	Kind: "volume-withheld", Level: Warn, Delay: 15, View: "backups", Topic: backups,
	Means: "A restored volume is closed to hosts until you [confirm](RESTORE.md#restore-the-whole-site) that its " +
		"former cluster is off.",
	describe: func(s Subject, a Withholding) description {
		repository, first := humanize.Word(a.Repository), ""
		if a.Repository == "" {
			repository, first = "REPOSITORY", "add the repository again, and "
		}

		return description{
			summary: "is restored, but closed to hosts",
			text: "no host gets " + s.String() +
				", because the cluster that made its backup may still offer the same disk",
			steps: []Step{
				advise("If the former cluster is off for good, "+first+"confirm that",
					"pmsapp repository set "+repository+" --former-cluster-off"),
				step("For a trial, delete the volume, and restore it with --trial"),
			},
		}
	},
	effect:   "The guest cannot use this disk.",
	resolved: "%s no longer waits for the confirmation that its former cluster is off",
	buttons: func(_ Subject, a Withholding) []Button {
		return []Button{repositoryButton(a.Repository).onlyIf(a.Repository != ""), volumeButton()}
	},
})
