package warning

// GuestNotFreezing warns that schedules have failed to freeze a guest several times in a row. Its subject is a volume.
var GuestNotFreezing = declare(declaration[Guest]{
	Kind: "guest-freeze-fails", Level: Warn, Delay: 5, View: "schedules", Topic: backups,
	Means: "A guest could not be frozen in three runs in a row, so its snapshots are only crash-consistent.",
	describe: func(_ Subject, a Guest) description {
		return description{
			summary: "cannot be frozen, so its snapshots are only crash-consistent",
			who:     a.describe(),
			text: a.describe() + " could not be frozen in the last runs (" + a.Why +
				"), so its snapshots are only crash-consistent",
			steps: []Step{
				advise("Read why on its host", "journalctl -u pmsapp-proxmox-freeze"),
				detail(`If it is not to be frozen, switch freezing off in its option "QEMU Guest Agent" in Proxmox`),
			},
		}
	},
	effect:   stopsNone + "After a restore this guest starts as after a power cut.",
	resolved: "the warning about the freeze of %s has ended",
})
