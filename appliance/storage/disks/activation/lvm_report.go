package activation

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/storage/blockdev"
)

// linkOfLabel begins the link that udev makes to each physical volume. Its UUID follows.
const linkOfLabel = "/dev/disk/by-id/lvm-pv-uuid-"

// Volume is a logical volume that exists, or is about to be made.
type Volume struct {
	Group, Name string
	Tags        []string // its own and those of its group
	// NewDisks are the disks of a group that does not exist yet. LVM adds them to its devices file by itself.
	NewDisks []blockdev.Device

	exists, lacksDisk                           bool
	disks                                       []physicalVolume
	isGroupManual, isManual, isSkipped          bool
	missingDisks                                int // of its group
	groupID, mapperUUID, path, pathOfDeviceNode string
}

type physicalVolume struct {
	device blockdev.Device
	id     string // without hyphens, as in the devices file
}

func (v Volume) title() string { return v.Group + "/" + v.Name }

// row is a line of a report of LVM, by the names of its columns.
type row map[string]string

// report runs lvs, vgs or pvs without taking a lock. LVM before 2.03.12 lacks the optional columns.
func (m Machine) report(ctx context.Context, kind, columns, optional string, more ...string) (rows []row) {
	args := append([]string{"--readonly", "--foreign", "--binary", "--reportformat", "json"}, more...)

	out, err := m.Run(ctx, kind+"s", append(args, "--options", columns+optional)...)
	if err != nil && optional != "" {
		out, err = m.Run(ctx, kind+"s", append(args, "--options", columns)...)
	}

	var output struct {
		Report []map[string][]row `json:"report"`
	}
	if err != nil || json.Unmarshal(out, &output) != nil {
		return nil
	}

	for _, report := range output.Report {
		rows = append(rows, report[kind]...)
	}

	return rows
}

// onlyOn returns the arguments with which LVM reads exactly some devices, whatever the machine's configuration hides.
// So it never reads a LUN, which may hang until this very node serves it.
func onlyOn(devices []blockdev.Device) []string {
	var accepted strings.Builder
	for _, device := range devices {
		fmt.Fprintf(&accepted, `"a|^/dev/%s$|",`, regexp.QuoteMeta(device.Name()))
	}

	return []string{"--config", `devices{filter=["a|.*|"] global_filter=[` + accepted.String() +
		`"r|.*|"] use_devicesfile=0 hints="none"}`}
}

// volumesOn returns the logical volumes on some devices for which isWanted is true.
func (m Machine) volumesOn(ctx context.Context, devices []blockdev.Device, isWanted func(Volume) bool) (all []Volume) {
	const columns = "vg_name,lv_name,vg_uuid,lv_uuid,vg_tags,lv_tags,lv_attr,lv_path,lv_dm_path," +
		"lv_skip_activation,vg_missing_pv_count"

	for _, r := range m.report(ctx, "lv", columns, ",vg_autoactivation,lv_autoactivation", onlyOn(devices)...) {
		if v := volumeOf(r); isWanted(v) {
			all = append(all, v)
		}
	}
	if all == nil {
		return nil
	}

	for _, r := range m.report(ctx, "pv", "pv_name,pv_uuid,vg_uuid", "", onlyOn(devices)...) {
		disk := physicalVolume{blockdev.Under(m.Root, r["pv_name"]), withoutHyphens(r["pv_uuid"])}

		for i, v := range all {
			switch {
			case v.groupID != r["vg_uuid"]:
			case strings.HasPrefix(r["pv_name"], "/dev/") && disk.device.Exists():
				all[i].disks = append(v.disks, disk)
			case m.isLeftUnread(r["pv_uuid"]):
				all[i].missingDisks--
			}
		}
	}

	return all
}

// isLeftUnread reports whether udev has found a physical volume on a device that is not local, such as a LUN of a SAN.
// LVM calls it missing only because it was not allowed to read that device.
func (m Machine) isLeftUnread(id string) bool {
	device := blockdev.Under(m.Root, linkOfLabel+id)

	return device.Exists() && !device.Local()
}

func volumeOf(r row) Volume {
	const healthColumn = 8 // of lv_attr
	attributes := r["lv_attr"]
	missingDisks, _ := strconv.Atoi(r["vg_missing_pv_count"])

	return Volume{
		Group: r["vg_name"], Name: r["lv_name"], Tags: splitTags(r["vg_tags"] + "," + r["lv_tags"]),
		exists:           true,
		isGroupManual:    r["vg_autoactivation"] == "0",
		isManual:         r["lv_autoactivation"] == "0",
		isSkipped:        r["lv_skip_activation"] == "1",
		missingDisks:     missingDisks,
		lacksDisk:        len(attributes) > healthColumn && attributes[healthColumn] == 'p',
		groupID:          r["vg_uuid"],
		mapperUUID:       "LVM-" + withoutHyphens(r["vg_uuid"]+r["lv_uuid"]),
		path:             r["lv_path"],
		pathOfDeviceNode: r["lv_dm_path"],
	}
}

func splitTags(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' })
}

func withoutHyphens(id string) string { return strings.ReplaceAll(id, "-", "") }

// activeVolumes describes the logical volumes among some devices. It reads the machine's other disks only if a volume
// group extends beyond these volumes.
func (m Machine) activeVolumes(ctx context.Context, devices []blockdev.Device) []Volume {
	var below []blockdev.Device
	for _, device := range devices {
		if device.IsLVM() {
			below = append(below, slices.DeleteFunc(device.Parts(), blockdev.Device.IsLVM)...)
		}
	}

	isAmong := func(v Volume) bool {
		return slices.ContainsFunc(devices, func(d blockdev.Device) bool { return d.MapperUUID() == v.mapperUUID })
	}

	all := m.volumesOn(ctx, below, isAmong)
	if len(all) == 0 || slices.ContainsFunc(all, func(v Volume) bool { return v.missingDisks > 0 }) {
		all = m.volumesOn(ctx, append(below, m.localDevicesWith("LVM2_member")...), isAmong)
	}

	return all
}

// localDevicesWith returns the machine's own devices that may have a signature.
func (m Machine) localDevicesWith(signature string) []blockdev.Device {
	return slices.DeleteFunc(blockdev.All(m.Root), func(d blockdev.Device) bool {
		kind, _, isKnown := d.Signature()

		return isKnown && kind != signature || d.Size() == 0 || !d.Local()
	})
}
