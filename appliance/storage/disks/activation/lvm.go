package activation

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/storage/blockdev"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// InspectNew returns why the next boot would not activate a logical volume that is about to be made. The first of its
// tags is the one that the advice names.
func (m Machine) InspectNew(ctx context.Context, v Volume) []api.PoolFinding {
	config, ok := m.readLVMConfig(ctx)
	if !ok {
		return nil
	}

	if len(v.NewDisks) == 0 {
		for _, r := range m.report(ctx, "vg", "vg_tags", ",vg_autoactivation", v.Group) {
			v.Tags = slices.Concat(v.Tags, splitTags(r["vg_tags"]))
			v.isGroupManual = r["vg_autoactivation"] == "0"
		}
	}

	return findingsOf(m.obstaclesOfVolume(config, v))
}

func (m Machine) obstaclesOfVolumes(ctx context.Context, devices []blockdev.Device) (all []obstacle) {
	if !slices.ContainsFunc(devices, blockdev.Device.IsLVM) {
		return nil
	}

	config, ok := m.readLVMConfig(ctx)
	if !ok {
		return nil
	}

	for _, v := range m.activeVolumes(ctx, devices) {
		all = append(all, m.obstaclesOfVolume(config, v)...)
	}

	return all
}

// obstaclesOfVolume returns the obstacles in an order in which their commands work: LVM changes only what it sees.
func (m Machine) obstaclesOfVolume(c lvmConfig, v Volume) []obstacle {
	all := slices.Concat(m.hiddenDisks(c, v), m.forbiddenActivation(c, v))
	if m.isActivatedByAdmin(v.Group) {
		return all
	}

	return append(all, m.forbiddenAutoactivation(c, v)...)
}

// hiddenDisks returns the disks of the volume's group that LVM does not see. It activates only whole groups by itself.
func (m Machine) hiddenDisks(c lvmConfig, v Volume) (all []obstacle) {
	if c.is(keyUseDevicesFile, "1") && len(c.values[keyDevicesFile]) == 1 && !c.is(keyDevicesFile, "") {
		file := filepath.Join("/etc/lvm/devices", c.values[keyDevicesFile][0])

		text, err := os.ReadFile(filepath.Join(m.Root, file))
		if err == nil {
			return disksNotInFile(v, file, string(text))
		}
		if !errors.Is(err, fs.ErrNotExist) { // It may exist, and then LVM ignores the filters.
			return nil
		}
	}

	devices := slices.Clone(v.NewDisks)
	for _, disk := range v.disks {
		devices = append(devices, disk.device)
	}

	for _, filter := range [][2]string{{keyGlobalFilter, causeGlobalFilter}, {keyFilter, causeFilter}} {
		if names, entries := filteredOut(c, filter[0], devices); names != nil {
			all = append(all, obstacle{cause: filter[1],
				summary: "LVM's " + filepath.Base(filter[0]) + " hides " + humanize.Names(names),
				todo:    "put " + strings.Join(entries, ", ") + " at the beginning of " + m.placeOf(filter[0])})
		}
	}

	return all
}

// filteredOut returns the names of the devices that a filter hides, and the entries that would accept them.
func filteredOut(c lvmConfig, key string, devices []blockdev.Device) (names, entries []string) {
	const futureLink = linkOfLabel + "0" // A blank disk gets one like it when it becomes a physical volume.

	for _, device := range devices {
		paths, best := device.Aliases(), device.Path()
		isHidden := c.rejects(key, paths) && c.rejects(key, append(paths, futureLink))
		if c.missesLinks && device.MapperName() == "" {
			isHidden, best = isHidden || c.rejects(key, paths[:1]), paths[0]
		}

		if isHidden {
			names = append(names, device.Name())
			entries = append(entries, fmt.Sprintf(`"a|^%s$|"`, strings.ReplaceAll(best, "+", "[+]")))
		}
	}

	return names, entries
}

func disksNotInFile(v Volume, file, text string) (all []obstacle) {
	for _, disk := range v.disks {
		if !strings.Contains(text, "PVID="+disk.id) {
			all = append(all, obstacle{cause: causeDevicesFile, summary: file + " lacks " + disk.device.Name(),
				// Debian 12 lacks the link to this command.
				todo: "add it", command: "lvm lvmdevices --adddev " + humanize.Word(disk.device.Path())})
		}
	}

	return all
}

// forbiddenActivation returns the settings that also bind an admin's own command.
func (m Machine) forbiddenActivation(c lvmConfig, v Volume) (all []obstacle) {
	_, hasList := c.values[keyVolumeList]

	switch {
	case c.excludes(keyVolumeList, v):
		all = append(all, m.notInList(c, keyVolumeList, causeVolumeList, v))
	case !hasList && len(c.hostTags) > 0 && !c.hasHostTag(v):
		o := obstacle{cause: causeHostTags, summary: "LVM activates only volumes with a tag of this host",
			todo: `set ` + keyVolumeList + ` = [ "@*", ` + v.listEntry() + ` ] in ` + lvmFiles()[0]}
		if v.exists {
			o.todo, o.command = "give it one", "lvchange --addtag "+humanize.Word(c.hostTags[0])+" "+v.title()
		}
		all = append(all, o)
	}

	if c.lists(keyReadOnlyList, v) {
		all = append(all, obstacle{cause: causeReadOnlyList, summary: "LVM activates it read-only",
			todo: "take the entry that matches " + v.title() + " out of " + m.placeOf(keyReadOnlyList)})
	}

	return all
}

// forbiddenAutoactivation returns the settings that bind only the activation which udev starts.
func (m Machine) forbiddenAutoactivation(c lvmConfig, v Volume) (all []obstacle) {
	add := func(applies bool, cause, summary, todo, command string) {
		if applies {
			all = append(all, obstacle{cause: cause, summary: summary, todo: todo, command: command})
		}
	}

	add(v.missingDisks > 0, causeMissingDisk, "the volume group "+v.Group+" lacks a disk",
		"connect that disk, or else take it out of the group", "vgreduce --removemissing "+v.Group)

	if c.excludes(keyAutoList, v) {
		all = append(all, m.notInList(c, keyAutoList, causeAutoList, v))
	}

	add(v.isGroupManual, causeGroupFlag, "the volume group "+v.Group+" has autoactivation switched off",
		"switch it on", "vgchange --setautoactivation y "+v.Group)
	add(v.isManual, causeVolumeFlag, v.title()+" has autoactivation switched off",
		"switch it on", "lvchange --setautoactivation y "+v.title())
	add(v.isSkipped, causeSkipFlag, v.title()+" has the flag to skip its activation",
		"clear it", "lvchange --setactivationskip n "+v.title())

	// Up to LVM 2.03.14, a generator makes units that activate the volumes instead.
	if c.is(keyEventActivation, "0") && !m.has("/lib/systemd/system-generators/lvm2-activation-generator") {
		all = append(all, obstacle{cause: causeEventActivation, summary: "LVM's event_activation is off",
			todo: "set " + m.placeOf(keyEventActivation) + " to 1"})
	}

	return all
}

func (m Machine) notInList(c lvmConfig, key, cause string, v Volume) obstacle {
	o := obstacle{cause: cause, summary: "LVM's " + filepath.Base(key) + " does not match it",
		todo: "add " + v.listEntry() + " to " + m.placeOf(key)}
	if !v.exists || !slices.Contains(c.values[key], "@"+Tag) {
		return o
	}

	o.todo, o.command = "give it the tag "+Tag, "lvchange --addtag "+Tag+" "+v.title()
	if m.isAppliance() && key == keyAutoList {
		var disks []blockdev.Device
		for _, disk := range v.disks {
			disks = append(disks, disk.device)
		}

		o.cause = causeApplianceTag
		o.remove = func(ctx context.Context) error {
			_, err := m.Run(ctx, "lvchange", append(onlyOn(disks), "--addtag", Tag, v.title())...)

			return err
		}
	}

	return o
}

// listEntry returns the entry by which a list matches the volume. The name of a new group is not chosen yet.
func (v Volume) listEntry() string {
	if v.exists {
		return `"` + v.title() + `"`
	}

	return `"@` + v.Tags[0] + `"`
}
