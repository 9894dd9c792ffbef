package warning

import (
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// CatalogSheet warns that nobody has confirmed the recovery sheet for the catalog. Its subject is the cluster.
var CatalogSheet = declare(declaration[None]{
	Kind: "catalog-sheet", Level: Warn, Delay: 15, View: "nodes", Topic: disks,
	Means: "The catalog's recovery sheet is not confirmed.",
	describe: func(Subject, None) description {
		return description{
			summary: "has no confirmed recovery sheet for its catalog",
			text: "the recovery sheet for the catalog is not confirmed, and without it a restore lacks all " +
				"passwords",
			steps: []Step{
				advise("Print the sheet, and keep it in another place", "pmsapp catalog sheet"),
				step("Then confirm that", "pmsapp catalog confirm"),
			},
		}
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

// secret names the secret, and the command that sets it.
func (a LostSecret) secret() (what, command string) {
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

func (a LostSecret) describe() description {
	what, command := a.secret()

	return description{
		summary: "lacks " + what,
		text:    what + " is missing, because the catalog was restored without its key",
		steps:   []Step{advise("Set it again", command)},
	}
}

// Text says what is missing, and what to do.
func (a LostSecret) Text() string { return a.describe().fullText() }

// SecretMissing warns of a secret that a restore of the catalog lacked. Its subject is the cluster.
var SecretMissing = declare(declaration[LostSecret]{
	Kind: "secret-missing", Level: Warn, Delay: 15, Topic: disks,
	Means: "A secret has to be set again, because the catalog was restored without its key.", Example: None{},
	part:     func(a LostSecret) string { return string(a.Kind) + " " + a.Name },
	describe: func(_ Subject, a LostSecret) description { return a.describe() },
	effect:   "A host cannot log in without its secret, and a receiver gets no messages.",
	resolved: "a secret is no longer missing",
})
