package blockdev

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// machine is a root directory with /sys and /dev, as the kernel has them.
type machine struct {
	*testing.T
	root string
}

func (m machine) write(path, text string) {
	m.Helper()
	path = filepath.Join(m.root, path)
	err := os.MkdirAll(filepath.Dir(path), 0o755)
	if to, link := strings.CutPrefix(text, "-> "); link && err == nil {
		err = os.Symlink(filepath.Join(m.root, to), path)
	} else if err == nil {
		err = os.WriteFile(path, []byte(text), 0o600)
	}
	if err != nil {
		m.Fatal(err)
	}
}

// add adds a device with its directory below /sys/devices. files are pairs of a name and a text.
func (m machine) add(dir string, files ...string) {
	m.Helper()
	name := filepath.Base(dir)
	dir = "sys/devices/" + dir
	m.write(dir+"/size", "1\n")
	m.write("sys/class/block/"+name, "-> "+dir)
	m.write("dev/"+name, "")
	for pair := range slices.Chunk(files, 2) {
		m.write(dir+"/"+pair[0], pair[1])
	}
}

// stack adds a device that is made of others.
func (m machine) stack(name, uuid string, parts ...string) {
	m.Helper()
	files := []string{"dm/uuid", uuid + "\n"}
	for _, p := range parts {
		files = append(files, "slaves/"+p, "-> sys/class/block/"+p)
	}
	m.add("virtual/"+name, files...)
}

func TestLayers(t *testing.T) {
	m := machine{t, t.TempDir()}
	ours := []string{"device/vendor", "PMSAPP  \n", "device/vpd_pg80", "\x00\x80\x00\x20abc"}
	m.add("pci/sda")
	m.add("pci/sda/sda3", "partition", "3\n")
	m.add("pci/sdb")
	m.add("session1/sdc", ours...)
	m.add("session1/sdc/sdc1", "partition", "1\n")
	m.add("session2/sdd", ours...)
	m.add("virtio/sde", ours...) // the hypervisor passes SCSI through
	m.add("rport-0:0-0/sdf")
	m.add("virtual/zd0")
	m.add("virtual/zd0/zd0p1", "partition", "1\n")
	m.add("virtual/loop0", "loop/backing_file", "/dev/sdc1\n")
	m.stack("md0", "", "sda3", "sdb")
	m.stack("md1", "", "sdb", "sdc")
	m.stack("dm-0", "CRYPT-LUKS2-x", "md0")
	m.stack("dm-1", "LVM-x", "sda3")
	m.stack("dm-2", "part1-LVM-x", "dm-1")
	m.stack("dm-3", "mpath-x", "sdc", "sdd")
	m.stack("dm-4", "part1-mpath-x", "dm-3")
	m.stack("dm-5", "LVM-y", "dm-4")
	m.stack("dm-6", "mpath-y", "sdf")
	for _, disk := range []string{"sdg", "sdh"} {
		m.add("pci/" + disk)
		m.add("pci/"+disk+"/"+disk+"1", "partition", "1\n")
		m.add("pci/"+disk+"/"+disk+"2", "partition", "2\n")
	}
	m.write("dev/disk/by-id/ata-G", "-> dev/sdg")
	m.write("etc/pve/qemu-server/100.conf",
		"#scsi2: /dev/sdb\nscsi0: pms:vm-100-disk-0\nscsi1: /dev/disk/by-id/ata-G,ssd=1\n")
	m.write("etc/pve/lxc/101.conf", "mp0: mp=/srv,volume=/dev/sdh1\n")

	for name, want := range map[string]string{
		"sda": "local", "sda3": "local", "sdb": "local", "md0": "local", "dm-0": "local", "sdh2": "local",
		"sdc": "remote sdc", "sdc1": "remote sdc", "sde": "sde", "md1": "remote sdc", "loop0": "remote sdc",
		"dm-3": "remote sdc sdd", "dm-4": "remote sdc sdd", "dm-5": "remote sdc sdd",
		"sdf": "remote", "dm-6": "remote", "zd0": "", "zd0p1": "", "dm-1": "", "dm-2": "", "missing": "",
		"sdg": "100", "sdg1": "100", "sdh": "101", "sdh1": "101",
	} {
		d := Under(m.root, "/dev/"+name)
		var got []string
		if d.Local() {
			got = append(got, "local")
		}
		if d.Remote() {
			got = append(got, "remote")
		}
		for _, l := range d.LUNs() {
			if got = append(got, l.Device); l.Serial != "abc" {
				t.Errorf("%s has the serial number %q", l.Device, l.Serial)
			}
		}
		if got := strings.TrimSpace(strings.Join(append(got, d.Guest()), " ")); got != want {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
	}

	m.write("srv/pool1/file", "")
	var st unix.Stat_t
	if err := unix.Stat(m.root, &st); err != nil {
		t.Fatal(err)
	}
	m.write(fmt.Sprintf("sys/dev/block/%d:%d", unix.Major(uint64(st.Dev)), unix.Minor(uint64(st.Dev))),
		"-> sys/class/block/dm-5")
	if got := Under(m.root, "/srv/pool1").LUNs(); len(got) != 2 {
		t.Error("a directory lies on the LUNs below its file system:", got)
	}
}
