package warning

import (
	"fmt"

	"github.com/pmsapp/pmsapp/internal/humanize"
)

// This file defines the warnings about guests that could not be restored from a backup.

// Guest has the arguments of the warnings about a guest. The subject of these warnings is the volume whose catalog
// record stores the guest's configuration.
type Guest struct {
	ID    string   `json:"guest"`
	Name  string   `json:"name,omitempty"`
	Disks []string `json:"disks,omitempty"` // those that get no backup, such as scsi1
	Why   string   `json:"why,omitempty"`   // why its test copy has failed to boot
}

func (g Guest) describe() string {
	if g.Name == "" {
		return "guest " + g.ID
	}
	return fmt.Sprintf("guest %s (%s)", g.ID, g.Name)
}

// GuestPartlyBackedUp warns that some disks of a guest are not backed up. Its subject is a volume.
var GuestPartlyBackedUp = declare(declaration[Guest]{
	Kind: "guest-partly-backed-up", Level: Warn, Delay: 15, View: "backups", Topic: backups,
	Means: "Only some disks of a guest are backed up.", Example: Guest{Disks: []string{"DISK"}},
	describe: func(_ Subject, a Guest) description {
		disks := humanize.Names(a.Disks)

		return description{
			summary: "has no backup of " + disks,
			who:     a.describe(),
			text:    "the backups of " + a.describe() + " lack " + disks,
			steps: []Step{
				advise("Move each disk to pmsApp and into a schedule, or give it backup=0 in Proxmox if it needs none"),
			},
		}
	},
	effect:   stopsNone + "A restore would bring this guest back without these disks.",
	resolved: "the backups of %s no longer lack disks",
})

// GuestNotStarting warns that a guest has failed the boot test of its backup. Its subject is a volume.
var GuestNotStarting = declare(declaration[Guest]{
	Kind: "guest-proof-failed", Level: Warn, Delay: 5, View: "backups", Topic: backups,
	Means: "The copy of a guest has not started from its backup.", Example: Guest{ID: "NUMBER"},
	describe: func(_ Subject, a Guest) description {
		return description{
			summary: "has not started from its backup in a test",
			who:     a.describe(),
			text:    "a copy of " + a.describe() + " has not started from its backup (" + a.Why + ")",
			steps: []Step{
				advise("Try again on its host, and watch the copy's console",
					"pmsapp-guests prove "+humanize.Word(a.ID)),
			},
		}
	},
	effect:   stopsNone + "This guest may not start after a restore.",
	resolved: "the warning about the boot test of %s has ended",
})
