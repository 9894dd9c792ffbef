package blockdev

import (
	"slices"
	"strings"
	"testing"
)

// TestNeeded has a row for each way from a path to its disks.
func TestNeeded(t *testing.T) {
	m := machine{t, t.TempDir()}
	for _, name := range []string{"sda", "sdb", "sdc", "sdd", "sde", "sdf"} {
		m.add("pci/" + name)
		m.add("pci/"+name+"/"+name+"1", "partition", "1\n", "dev", name+"1\n")
	}
	m.stack("dm-0", "CRYPT-a", "sdb1")
	m.write("sys/fs/btrfs/uuid/devices/sda1", "-> sys/class/block/sda1")
	m.write("sys/fs/btrfs/uuid/devices/dm-0", "-> sys/class/block/dm-0")
	for name, pool := range map[string]string{"sdc1": "rpool", "sdd1": "rpool", "sde1": "tank"} {
		m.write("run/udev/data/b"+name, "E:ID_FS_TYPE=zfs_member\nE:ID_FS_LABEL="+pool+"\n")
	}
	m.write("run/udev/data/bsdf1", "E:ID_FS_TYPE=ext4\nE:ID_FS_LABEL=rpool\n")
	m.add("virtual/zd0", "dev", "230:0\n")
	m.write("run/udev/data/b230:0", "S:zvol/tank/data/pmsapp\n")
	m.stack("dm-1", "LVM-b", "zd0")
	m.write("srv/btrfs/pool/file", "")
	m.write("home/link", "-> srv/btrfs/pool")
	m.write("proc/self/mountinfo", "1 1 0:1 / / rw - zfs rpool/ROOT/pve-1 rw\n"+
		"1 1 0:1 / /srv/btrfs rw - btrfs /dev/sda1 rw\n"+
		"1 1 0:1 / /srv/xfs rw - xfs /dev/dm-1 rw\n1 1 0:1 / /srv/nfs rw - nfs nas:/export rw\n")
	for path, want := range map[string]string{
		"/dev/sdf1":       "sdf",
		"/srv/btrfs/pool": "sda sdb",
		"/home/link":      "sda sdb",
		"/var/lib/pmsapp": "sdc sdd",
		"/dev/zd0":        "sde",
		"/srv/xfs/pool":   "sde",
		"/srv/nfs/pool":   "",
	} {
		var disks []string
		for _, d := range BackingDevices(m.root, path) {
			if d.hasNamePrefix("sd") && d.readAttribute("partition") == "" {
				disks = append(disks, d.Name())
			}
		}
		if slices.Sort(disks); strings.Join(disks, " ") != want {
			t.Errorf("%s needs %q, and not %q", path, disks, want)
		}
	}
}
