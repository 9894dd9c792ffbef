package activation

import (
	"context"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/storage/blockdev"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// This file tells a device that is only not activated from a disk that is gone.

// These are the causes of the last finding about such a device, whose command activates it.
const (
	causeInactiveVolume = "lvm-inactive"
	causeInactiveArray  = "md-inactive"
	causeInactiveZpool  = "zpool-inactive"
)

// MayBeInactive reports whether a device with an identity is missing, and is of a kind that needs an activation.
func (m Machine) MayBeInactive(identity blockdev.Identity) bool {
	whole := wholeDevice(identity)
	needsActivation := strings.HasPrefix(string(whole), "LVM-") || arrayUUID(whole, "") != ""

	return needsActivation && !m.isContainer() && len(blockdev.WithIdentity(m.Root, whole)) == 0
}

func wholeDevice(identity blockdev.Identity) blockdev.Identity {
	whole, _, _ := strings.Cut(string(identity), ", partition ")

	return blockdev.Identity(whole)
}

// InspectMissing returns how to activate the device of a pool that is missing, after the settings that have kept the
// boot from doing so. It returns nil unless the device's disks are there. The identity is empty for a directory.
func (m Machine) InspectMissing(ctx context.Context, path string, identity blockdev.Identity) []api.PoolFinding {
	if m.MayBeInactive(identity) {
		return m.ask(ctx, Query{Missing: wholeDevice(identity)})
	}
	if zvol, isZvol := strings.CutPrefix(path, "/dev/zvol/"); isZvol {
		return m.inactiveZpool(zvol)
	}

	entry := blockdev.ReadFstab(m.Root).Of(path)
	if identity != "" || entry.Point == "/" || !strings.HasPrefix(entry.Source, "/dev/") || m.has(entry.Source) {
		return nil
	}

	all := m.ask(ctx, Query{MissingPath: entry.Source})
	if len(all) > 0 {
		all[len(all)-1].Command += " && mount " + humanize.Word(entry.Point)
	}

	return all
}

func (m Machine) findInactive(ctx context.Context, q Query) []api.PoolFinding {
	if arrayUUID(q.Missing, "") != "" {
		return m.inactiveArray(ctx, func(a stoppedArray) bool { return a.uuid == arrayUUID(q.Missing, a.metadata) })
	}

	config, ok := m.readLVMConfig(ctx)
	if !ok {
		return nil
	}

	found := m.volumesOn(ctx, m.localDevicesWith("LVM2_member"), func(v Volume) bool {
		if q.Missing != "" {
			return v.mapperUUID == string(q.Missing)
		}

		return v.path == q.MissingPath || v.pathOfDeviceNode == q.MissingPath
	})
	if len(found) != 1 || found[0].lacksDisk {
		return m.inactiveArrayBelow(ctx, q.Missing)
	}

	v := found[0]

	return inactive(m.obstaclesOfVolume(config, v), causeInactiveVolume, "the logical volume "+v.title(),
		"lvchange --activate y "+v.title())
}

// inactiveZpool finds a zpool that has a label on a disk, and is not imported.
func (m Machine) inactiveZpool(zvol string) []api.PoolFinding {
	name, _, _ := strings.Cut(zvol, "/")

	hasDisk := slices.ContainsFunc(blockdev.All(m.Root), func(d blockdev.Device) bool {
		kind, label, _ := d.Signature()

		return kind == "zfs_member" && label == name && d.Local()
	})
	if !hasDisk || m.isContainer() || m.has("/proc/spl/kstat/zfs/"+name) {
		return nil
	}

	return []api.PoolFinding{{Kind: api.FindingInactive, Cause: causeInactiveZpool,
		Summary: "the zpool " + name + " is not imported", Todo: "import it",
		Command: "zpool import " + humanize.Word(name)}}
}

func inactive(obstacles []obstacle, cause, title, command string) []api.PoolFinding {
	all := findingsOf(obstacles)
	for i := range all {
		all[i].Kind, all[i].Summary = api.FindingInactive, "the boot does not activate it, because "+all[i].Summary
	}

	return append(all, api.PoolFinding{Kind: api.FindingInactive, Cause: cause,
		Summary: title + " is not active, although its disks are there", Todo: "activate it", Command: command})
}
