package blockdev

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// This file says which program has made a device, and what that program knows it by.

// All returns all block devices of the machine, partitions included.
func All(root string) (all []Device) {
	names, _ := os.ReadDir(filepath.Join(root, "sys/class/block"))
	for _, name := range names {
		if d := Named(root, name.Name()); d.dir != "" {
			all = append(all, d)
		}
	}

	return all
}

// Exists reports whether d is a device, and not the zero value.
func (d Device) Exists() bool { return d.dir != "" }

// Parts returns the devices directly below d.
func (d Device) Parts() (parts []Device) {
	for _, part := range d.lowerDevices() {
		if part.Exists() {
			parts = append(parts, part)
		}
	}

	return parts
}

// MapperUUID returns the UUID of a device of the device mapper, whose prefix names its maker, as in "LVM-".
func (d Device) MapperUUID() string { return d.readAttribute("dm/uuid") }

// IsLVM reports whether the device is a logical volume, or an inner part of one.
func (d Device) IsLVM() bool { return strings.HasPrefix(d.MapperUUID(), "LVM-") }

// ArrayMetadata returns the format of an md array's superblocks, such as "1.2" or "none", and "" for other devices.
func (d Device) ArrayMetadata() string { return d.readAttribute("md/metadata_version") }

// BackingFile returns the file behind a loop device, and "" for other devices.
func (d Device) BackingFile() string { return d.readAttribute("loop/backing_file") }

// IsRAMDisk reports whether the device keeps its data in memory.
func (d Device) IsRAMDisk() bool { return d.hasNamePrefix("ram", "zram") }

// Signature returns the type and the label of what udev has found on the device, such as "LVM2_member". isKnown is
// false if udev has not examined the device.
func (d Device) Signature() (kind, label string, isKnown bool) {
	found := d.udevProperties()

	return found["ID_FS_TYPE"], found["ID_FS_LABEL"], len(found) > 0
}

// Aliases returns all paths of the device in /dev, the kernel's first.
func (d Device) Aliases() []string {
	own := "/dev/" + d.Name()
	all := []string{own}
	if name := d.MapperName(); name != "" { // Without udev, this is no link.
		all = append(all, "/dev/mapper/"+name)
	}

	_ = fs.WalkDir(os.DirFS(d.root), "dev", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil: // What cannot be read is left out.
		case path == "dev/shm":
			return fs.SkipDir
		case entry.Type() == fs.ModeSymlink && resolveLinks(d.root, "/"+path) == own:
			all = append(all, "/"+path)
		}

		return nil
	})

	return all
}

// HasVolatileCache reports whether the kernel sends flushes to the device.
func (d Device) HasVolatileCache() bool { return d.readAttribute("queue/write_cache") == "write back" }

// HidesVolatileCache reports whether a SCSI or SATA disk has its write cache on, while the kernel was told that it has
// none, and so drops its flushes.
func (d Device) HidesVolatileCache() bool {
	files, _ := filepath.Glob(filepath.Join(d.dir, "device/scsi_disk/*/cache_type"))
	if len(files) != 1 || d.readAttribute("queue/write_cache") != "write through" {
		return false
	}

	cache, _ := os.ReadFile(files[0])

	return strings.HasPrefix(string(cache), "write back")
}
