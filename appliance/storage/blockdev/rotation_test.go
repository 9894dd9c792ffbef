package blockdev

import "testing"

func TestRotates(t *testing.T) {
	m := machine{t, t.TempDir()}
	m.add("pci/sda", "queue/rotational", "1\n")
	m.add("pci/sda/sda1", "partition", "1\n")
	m.add("pci/nvme0n1", "queue/rotational", "0\n")
	m.add("pci/nvme0n1/nvme0n1p1", "partition", "1\n")
	m.stack("dm-0", "LVM-a", "nvme0n1p1")
	m.write("sys/devices/virtual/dm-0/queue/rotational", "1\n")
	m.stack("dm-1", "LVM-b", "nvme0n1p1", "sda1")
	m.write("proc/self/mountinfo",
		"1 1 0:1 / / rw - ext4 /dev/nvme0n1p1 rw\n1 1 0:1 / /srv/a\\040b rw - btrfs /dev/sda1 rw\n"+
			"1 1 0:1 / /tank rw - zfs tank rw\n")
	for path, want := range map[string][2]bool{"/dev/sda1": {true, true}, "/dev/dm-0": {false, true},
		"/dev/dm-1": {true, true}, "/srv/a b/pool": {true, true}, "/srv/a bc": {false, true}, "/tank/pool": {}} {
		if rotates, known := Rotates(m.root, path); [2]bool{rotates, known} != want {
			t.Errorf("%s: rotates %v, known %v", path, rotates, known)
		}
	}
}
