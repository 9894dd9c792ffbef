package warning

import (
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// CatalogSheet warns that nobody has confirmed the recovery sheet for the catalog. Its subject is the cluster.
var CatalogSheet = declare(declaration[None]{
	Kind: "catalog-sheet", Level: Warn, Delay: 15, View: "nodes", Topic: disks, Cases: []Case{
		{"The catalog's recovery sheet is not confirmed.", "`pmsapp catalog sheet`, `pmsapp catalog confirm`."}},
	brief: func(Subject, None) Brief {
		return NewBrief("has no confirmed recovery sheet for its catalog",
			"Print the sheet, keep it in another place, and confirm that.", "pmsapp catalog sheet")
	},
	text: func(Subject, None) string {
		return "the recovery sheet for the catalog is not confirmed, and without it a restore lacks all passwords: " +
			"print it with pmsapp catalog sheet, keep it in another place, and run pmsapp catalog confirm"
	},
	effect:   stopsNone + "If all system disks are lost, the passwords of hosts have to be set again.",
	resolved: "the recovery sheet for the catalog needs no confirmation any more",
	buttons: func(Subject, None) []Button {
		return []Button{guideButton("Print and confirm the sheet…", "catalog-sheet", nil)}
	},
})

// LostSecret has the arguments of the warning SecretMissing.
type LostSecret struct {
	Kind catalog.SecretKind `json:"kind"`
	Name string             `json:"name"`
	User string             `json:"user,omitempty"`
}

// LostSecretOf returns the arguments for a secret that a restore lacked.
func LostSecretOf(missing catalog.MissingSecret) LostSecret { return LostSecret(missing) }

// describe names the secret, and the command that sets it.
func (a LostSecret) describe() (what, command string) {
	name, user := humanize.Word(a.Name), humanize.Word(a.User)

	switch a.Kind {
	case catalog.SecretOfHost:
		return "the CHAP secret of host " + a.Name, "pmsapp host set " + name + " --chap-user " + user
	case catalog.SecretOfTarget:
		return "the mutual CHAP secret of host " + a.Name, "pmsapp host set " + name + " --mutual-user " + user
	case catalog.SecretOfExport:
		return "the CHAP secret of the export of " + a.Name,
			"pmsapp lun export " + name + " --change --chap-user " + user
	case catalog.SecretOfReceiver:
		return "the address of receiver " + a.Name, "pmsapp notify add " + name + " URL --change"
	}

	return "the password for the UPS of " + a.Name, "pmsapp ups set UPS --node " + name + " --user " + user
}

// Text says what is missing, and what to do.
func (a LostSecret) Text() string {
	what, command := a.describe()

	return what + " is missing, because the catalog was restored without its key: " + command
}

// SecretMissing warns of a secret that a restore of the catalog lacked. Its subject is the cluster.
var SecretMissing = declare(declaration[LostSecret]{
	Kind: "secret-missing", Level: Warn, Delay: 15, Topic: disks, Cases: []Case{
		{"The catalog was restored without its key.", "Set the named secret again."}},
	brief: func(_ Subject, a LostSecret) Brief {
		what, _ := a.describe()

		return byFirstStep("lacks " + what)
	},
	text:     func(_ Subject, a LostSecret) string { return a.Text() },
	part:     func(a LostSecret) string { return string(a.Kind) + " " + a.Name },
	effect:   "A host cannot log in without its secret, and a receiver gets no messages.",
	resolved: "a secret is no longer missing",
	steps: func(_ Subject, a LostSecret) []Step {
		what, command := a.describe()

		return []Step{step("Set "+what+" again:", command)}
	},
})
