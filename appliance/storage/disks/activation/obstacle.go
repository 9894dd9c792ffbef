package activation

import (
	"context"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// These are the values of api.PoolFinding.Cause for settings that keep the boot from activating a device.
const (
	causeFilter          = "lvm-filter"
	causeGlobalFilter    = "lvm-global-filter"
	causeDevicesFile     = "lvm-devices-file"
	causeVolumeList      = "lvm-volume-list"
	causeHostTags        = "lvm-host-tags"
	causeAutoList        = "lvm-auto-activation-list"
	causeReadOnlyList    = "lvm-read-only-list"
	causeGroupFlag       = "lvm-group-flag"
	causeVolumeFlag      = "lvm-volume-flag"
	causeSkipFlag        = "lvm-activation-skip"
	causeEventActivation = "lvm-event-activation"
	causeMissingDisk     = "lvm-missing-disk"
	causeArrayUnlisted   = "md-unlisted"
	causeArrayIgnored    = "md-ignored"
	causeArrayTwice      = "md-listed-twice"
	causeArrayMember     = "md-device-line"
	causeApplianceTag    = "appliance-tag"
	causeApplianceArray  = "appliance-array"
)

// These are the causes for what somebody has made by hand, and of which no setting is found that makes it again.
const (
	causeRAMDisk    = "ram-disk"
	causeLoop       = "loop-device"
	causeMapping    = "device-mapping"
	causeCrypttab   = "crypttab"
	causeFstab      = "fstab"
	causeArrayBuilt = "md-no-superblock"
	causeZpoolCache = "zpool-cache"
)

// IsProven tells whether a setting of the machine shows that the finding is true. The others rest on the lack of a
// setting, and a script may make up for that.
func IsProven(f api.PoolFinding) bool {
	byHand := []string{causeRAMDisk, causeLoop, causeMapping, causeCrypttab, causeFstab, causeArrayBuilt,
		causeZpoolCache}

	return !slices.Contains(byHand, f.Cause)
}

// IsArranged tells whether Machine.Arrange corrects a finding.
func IsArranged(f api.PoolFinding) bool {
	return f.Cause == causeApplianceTag || f.Cause == causeApplianceArray
}

// Lasting returns the findings that deserve a lasting warning. A machine without the node's service is a trial, where
// the node itself is started by hand, so there only the proven ones do.
func (m Machine) Lasting(all []api.PoolFinding) []api.PoolFinding {
	if m.has(unitDir+"/pmsapp.service") || m.has("/usr/lib/systemd/system/pmsapp.service") {
		return all
	}

	return slices.DeleteFunc(slices.Clone(all), func(f api.PoolFinding) bool { return !IsProven(f) })
}

// obstacle is a reason why the boot does not activate a device.
type obstacle struct {
	cause, summary, todo, command string

	remove func(context.Context) error // nil unless the setting is the appliance's own
}

func findingsOf(obstacles []obstacle) (all []api.PoolFinding) {
	for _, o := range obstacles {
		f := api.PoolFinding{Kind: api.FindingNotAtBoot, Cause: o.cause, Summary: o.summary, Todo: o.todo,
			Command: o.command}
		if !slices.Contains(all, f) {
			all = append(all, f)
		}
	}

	return all
}

// removeOwn corrects the appliance's own settings, and reports whether it has changed any. A failure leaves its
// obstacle, whose command shows the admin the error.
func (m Machine) removeOwn(ctx context.Context, obstacles []obstacle) (hasChanged bool) {
	for _, o := range obstacles {
		if o.remove != nil && o.remove(context.WithoutCancel(ctx)) == nil {
			hasChanged = true
		}
	}

	return hasChanged
}

// isAppliance has the same test as the appliance's script that writes its settings of LVM and mdadm.
func (m Machine) isAppliance() bool {
	return m.has("/etc/pmsapp-appliance") || m.has("/var/lib/pmsapp-appliance")
}
