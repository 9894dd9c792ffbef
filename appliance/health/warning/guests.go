package warning

import (
	"fmt"
	"strings"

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
	Kind: "guest-partly-backed-up", Level: Warn, Delay: 15, View: "backups", Topic: backups, Cases: []Case{
		{"Only some disks of a guest are backed up.", "Back up the others, or give them `backup=0`."}},
	brief: func(_ Subject, a Guest) Brief {
		return NewBrief("has no backup of "+humanize.Names(a.Disks),
			"Move each such disk to pmsApp and into a schedule, or give it backup=0 in Proxmox.").WithSubject(
			a.describe())
	},
	text: func(_ Subject, a Guest) string {
		return fmt.Sprintf("the backups of %s lack %s: move each disk to pmsApp and add it to a schedule, or give it "+
			"backup=0 in Proxmox if it needs none", a.describe(), humanize.Names(a.Disks))
	},
	effect:   stopsNone + "A restore would bring this guest back without these disks.",
	resolved: "the backups of %s no longer lack disks",
	steps: func(_ Subject, a Guest) []Step {
		return []Step{
			step("In Proxmox, move " + strings.Join(a.Disks,
				", ") + " of guest " + a.ID + " to pmsApp. Then let a schedule back up these volumes."),
			step("If a disk needs no backup, give it the option backup=0 in Proxmox."),
		}
	},
})

// GuestNotStarting warns that a guest has failed the boot test of its backup. Its subject is a volume.
var GuestNotStarting = declare(declaration[Guest]{
	Kind: "guest-proof-failed", Level: Warn, Delay: 5, View: "backups", Topic: backups, Cases: []Case{
		{"The copy of a guest has not started from its backup.", "`pmsapp-guests prove NUMBER`"}},
	brief: func(_ Subject, a Guest) Brief {
		return byFirstStep("has not started from its backup in a test").WithSubject(a.describe())
	},
	text: func(_ Subject, a Guest) string {
		return fmt.Sprintf("a copy of %s has not started from its backup (%s): run pmsapp-guests prove %s on its "+
			"host, and watch the console of the copy", a.describe(), a.Why, a.ID)
	},
	effect:   stopsNone + "This guest may not start after a restore.",
	resolved: "the warning about the boot test of %s has ended",
	steps: func(_ Subject, a Guest) []Step {
		return []Step{step("Try it again on the host of the guest, and watch the console of the copy in Proxmox:",
			"pmsapp-guests prove "+humanize.Word(a.ID))}
	},
})
