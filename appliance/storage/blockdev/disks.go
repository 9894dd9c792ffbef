package blockdev

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// nonDiskPrefixes are the name prefixes of block devices that are not disks, or that are made of other devices.
var nonDiskPrefixes = []string{"loop", "ram", "zram", "dm-", "md", "sr", "fd", "nbd", "rbd", "drbd", "zd", "mtd"}

// Disks returns the disks of this machine that can be written, in the order of their names. root is "/", except in
// tests.
func Disks(root string) (all []Device, err error) {
	names, err := os.ReadDir(filepath.Join(root, "sys/block"))
	if err != nil && !errors.Is(err, os.ErrNotExist) { // a container may not show its disks
		return nil, fmt.Errorf("listing the disks: %w", err)
	}
	for _, n := range names {
		d := Named(root, n.Name())
		if d.dir != "" && !d.hasNamePrefix(nonDiskPrefixes...) && d.Size() > 0 && d.readAttribute("ro") != "1" &&
			d.readAttribute("hidden") != "1" {
			all = append(all, d)
		}
	}
	return all, nil
}

// Size returns the size of the device in bytes.
func (d Device) Size() int64 {
	sectors, _ := strconv.ParseInt(d.readAttribute("size"), 10, 64)
	return sectors * 512
}

// Model returns the maker and the model of a disk. It is empty if the kernel does not know them.
func (d Device) Model() string {
	vendor := d.readAttribute("device/vendor")
	if vendor == "ATA" || strings.HasPrefix(vendor, "0x") { // this is a protocol or a number, and not a vendor
		vendor = ""
	}
	return strings.TrimSpace(vendor + " " + d.readAttribute("device/model"))
}

// Serial returns the serial number of a disk. It is empty if it is not known.
func (d Device) Serial() string {
	return cmp.Or(d.readAttribute("device/serial"), d.readAttribute("serial"), d.udevProperties()["ID_SERIAL_SHORT"])
}

// partitions returns the disk's partitions.
func (d Device) partitions() (all []Device) {
	files, _ := filepath.Glob(filepath.Join(d.dir, "*/partition"))
	for _, f := range files {
		all = append(all, Device{d.root, filepath.Dir(f)})
	}
	return all
}

// HasPartitions reports whether the kernel knows of partitions on the disk.
func (d Device) HasPartitions() bool { return len(d.partitions()) > 0 }

// ForeignUse returns why a device must not become a pool: it is backed by a LUN of pmsApp, or it is passed through to a
// Proxmox guest. The result is empty if neither is the case.
func (d Device) ForeignUse() string {
	if len(d.LUNs()) > 0 {
		return "it is a LUN of pmsApp, or lies on one"
	}
	if guest := d.Guest(); guest != "" {
		return "guest " + guest + " has it"
	}
	return ""
}

// LocalUse says what on this machine uses the disk: a mounted file system, LVM or RAID. A disk that is reached over a
// network counts as used, because other machines may use it. The result is empty if nothing uses the disk.
func (d Device) LocalUse() string {
	if taken := d.ForeignUse(); taken != "" {
		return taken
	}
	if d.Remote() {
		return "it comes by the network, and other machines may use it"
	}
	var at, in []string
	mounts := Mounts(d.root)
	for _, part := range append([]Device{d}, d.partitions()...) {
		number := part.readAttribute("dev")
		for _, mount := range mounts {
			if mount.Device == number && !slices.Contains(at, mount.Point) {
				at = append(at, mount.Point)
			}
		}
		held, _ := os.ReadDir(filepath.Join(part.dir, "holders"))
		for _, h := range held {
			in = append(in, h.Name())
		}
	}
	switch {
	case len(at) > 0:
		return "mounted at " + strings.Join(at, ", ")
	case len(in) > 0:
		return "a part of " + strings.Join(in, ", ")
	}
	return ""
}

// Contents says which partitions and file systems udev has found on the disk. It is empty if there are none.
func (d Device) Contents() string {
	kind := func(u map[string]string) string {
		s := u["ID_FS_TYPE"]
		if label := u["ID_FS_LABEL"]; s != "" && label != "" {
			s += " " + strconv.Quote(label)
		}
		return s
	}
	parts := d.partitions()
	if len(parts) == 0 {
		return kind(d.udevProperties())
	}
	var found []string
	for _, p := range parts {
		found = append(found, cmp.Or(kind(p.udevProperties()), "unknown"))
	}
	if len(parts) == 1 {
		return "a partition: " + found[0]
	}
	return fmt.Sprintf("%d partitions: %s", len(parts), strings.Join(found, ", "))
}

// udevProperties returns what the database of udev knows of the device.
func (d Device) udevProperties() map[string]string {
	b, _ := os.ReadFile(filepath.Join(d.root, "run/udev/data/b"+d.readAttribute("dev")))
	found := map[string]string{}
	for line := range strings.Lines(string(b)) {
		if property, ok := strings.CutPrefix(strings.TrimSpace(line), "E:"); ok {
			key, value, _ := strings.Cut(property, "=")
			found[key] = value
		}
	}
	return found
}
