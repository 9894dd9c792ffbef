package blockdev

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// This file finds the devices of btrfs and ZFS, for whose files stat(2) returns no real device number.

// mountOf returns the source and the type of the file system that has a path.
func mountOf(root, path string) (source, kind string) {
	mount := Mounts(root).Of(path)

	return mount.Source, mount.Type
}

// mountedFrom returns the device from which the file system of a path is mounted. A btrfs is returned as a single
// Device whose lower layers are all its disks, like a RAID.
func mountedFrom(root, path string) Device {
	source, kind := mountOf(root, path)
	if !strings.HasPrefix(source, "/dev/") {
		return Device{}
	}
	d := byDeviceNumber(root, source)
	if kind == "btrfs" && d.dir != "" {
		if member, _ := filepath.Glob(filepath.Join(root, "sys/fs/btrfs/*/devices", d.Name())); len(member) == 1 {
			return deviceAt(root, filepath.Dir(filepath.Dir(member[0])))
		}
	}
	return d
}

// BackingDevices returns all devices that a path depends on: the Layers below it, and those of the ZFS pools among
// them.
//
// The kernel does not expose the member devices of a ZFS pool. So they are taken to be the partitions and disks on
// which udev has found a ZFS label with the pool's name. That also matches cache devices and spares, which is why
// Layers does not include ZFS members.
func BackingDevices(root, path string) []Device {
	all := Under(root, path).Layers()
	var pools []string
	if source, kind := mountOf(root, resolveLinks(root, path)); kind == "zfs" && all == nil {
		pool, _, _ := strings.Cut(source, "/")
		pools = append(pools, pool)
	}
	for _, d := range all {
		if pool, _, isZvol := strings.Cut(d.Zvol(), "/"); isZvol {
			pools = append(pools, pool)
		}
	}
	if pools == nil {
		return all
	}
	names, _ := os.ReadDir(filepath.Join(root, "sys/class/block"))
	for _, n := range names {
		d := Named(root, n.Name())
		if u := d.udevProperties(); u["ID_FS_TYPE"] == "zfs_member" && slices.Contains(pools, u["ID_FS_LABEL"]) {
			for _, l := range d.Layers() {
				if !slices.Contains(all, l) {
					all = append(all, l)
				}
			}
		}
	}
	return all
}

// resolveLinks returns a path without symbolic links, or as it is if it does not exist.
func resolveLinks(root, path string) string {
	real, err := filepath.EvalSymlinks(filepath.Join(root, path))
	if err != nil {
		return path
	}
	return filepath.Join("/", strings.TrimPrefix(real, root))
}
