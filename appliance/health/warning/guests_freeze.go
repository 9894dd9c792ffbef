package warning

import "fmt"

// GuestNotFreezing warns that schedules have failed to freeze a guest several times in a row. Its subject is a volume.
var GuestNotFreezing = declare(declaration[Guest]{
	Kind: "guest-freeze-fails", Level: Warn, Delay: 5, View: "schedules", Topic: backups, Cases: []Case{
		{"A guest could not be frozen in three runs in a row, so its snapshots are only crash-consistent.",
			"On its host, `journalctl -u pmsapp-proxmox-freeze` says why."}},
	brief: func(_ Subject, a Guest) Brief {
		return byFirstStep("cannot be frozen, so its snapshots are only crash-consistent").WithSubject(a.describe())
	},
	text: func(_ Subject, a Guest) string {
		return fmt.Sprintf("%s could not be frozen in the last runs (%s), so its snapshots are only crash-consistent: "+
			"read journalctl -u pmsapp-proxmox-freeze on its host", a.describe(), a.Why)
	},
	effect:   stopsNone + "After a restore this guest starts as after a power cut.",
	resolved: "the warning about the freeze of %s has ended",
	steps: func(_ Subject, a Guest) []Step {
		return []Step{
			step("On the host of the guest, read why the freeze has failed:", "journalctl -u pmsapp-proxmox-freeze"),
			step("If " +
				"guest " + a.ID +
				` is not to be frozen, switch freezing off in its option "QEMU Guest Agent" in Proxmox.`),
		}
	},
})
