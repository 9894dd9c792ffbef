package setup

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// machine makes a root directory with files, and returns its path. The keys are paths, and the values texts. A text
// "-> b" makes a link to b. A path may be followed by a blank and some letters: then the file is as many MiB long as
// there are letters, and blank after its text.
func machine(t *testing.T, files map[string]string) string {
	t.Helper()
	root := t.TempDir()
	for name, text := range files {
		name, size, blank := strings.Cut(name, " ")
		path := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		var err error
		if to, link := strings.CutPrefix(text, "-> "); link {
			err = os.Symlink(to, path)
		} else {
			err = os.WriteFile(path, []byte(text), 0o600)
		}
		if blank && err == nil {
			err = os.Truncate(path, int64(len(size))<<20) // one MiB for each letter
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return root
}

func TestPlaces(t *testing.T) {
	const mib16 = "xxxxxxxxxxxxxxxx"
	root := machine(t, map[string]string{
		"proc/self/mountinfo": "22 1 8:1 / / rw - ext4 /dev/sda1 rw\n23 22 8:1 /a /a rw - ext4 /dev/sda1 rw\n",
		"sys/block/sda/size":  "32768\n", "sys/block/sda/dev": "8:0\n", "sys/block/sda/sda1/partition": "1\n",
		"sys/block/sda/sda1/dev": "8:1\n", "dev/sda " + mib16: "boot",
		"sys/block/sdb/size": "32768\n", "sys/block/sdb/dev": "8:16\n", "sys/block/sdb/device/vendor": "ATA     \n",
		"sys/block/sdb/device/model": "FAST 1  \n", "dev/sdb " + mib16: "",
		"run/udev/data/b8:16":       "N:sdb\nE:ID_SERIAL_SHORT=S1\n",
		"dev/disk/by-id/wwn-0x5000": "-> ../../sdb", "dev/disk/by-id/ata-FAST_1_S1": "-> ../../sdb",
		"dev/disk/by-path/pci-0": "-> ../../sdb",
		"sys/block/sdc/size":     "32768\n", "sys/block/sdc/dev": "8:32\n", "dev/sdc " + mib16: "secret",
		"sys/block/sdc/sdc1/partition": "1\n", "sys/block/sdc/sdc1/dev": "8:33\n",
		"run/udev/data/b8:33": "E:ID_FS_TYPE=ntfs\nE:ID_FS_LABEL=Photos\n", "dev/disk/by-path/pci-1": "-> ../../sdc",
		"sys/block/sdd/size": "32768\n", "sys/block/sdd/dev": "8:48\n", "sys/block/sdd/holders/md0/dev": "9:0\n",
		"dev/sdd " + mib16:              "",
		"sys/devices/session1/sde/size": "32768\n", "sys/block/sde": "-> ../devices/session1/sde",
		"dev/sde " + mib16:   "",
		"sys/block/sdf/size": "32768\n", "dev/sdf " + mib16: "junk",
		"sys/devices/rport-0:0-0/sdh/size": "32768\n", "sys/block/sdh": "-> ../devices/rport-0:0-0/sdh",
		"dev/sdh " + mib16:                    "",
		"sys/devices/subsys0/nvme0n1/size":    "32768\n",
		"sys/devices/subsys0/nvme0/transport": "tcp\n", "dev/nvme0n1 " + mib16: "",
		"sys/block/nvme0n1":                   "-> ../devices/subsys0/nvme0n1",
		"sys/devices/subsys1/nvme1n1/size":    "32768\n",
		"sys/devices/subsys1/nvme1/transport": "pcie\n", "dev/nvme1n1 " + mib16: "",
		"sys/block/nvme1n1":  "-> ../devices/subsys1/nvme1n1",
		"sys/block/zd0/size": "32768\n", "dev/zd0 " + mib16: "", // a guest's disk on ZFS
		"sys/block/loop0/size": "32768\n", "sys/block/sr0/size": "32768\n", "sys/block/sdg/size": "0\n",
	})
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "letter"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	got, err := listPlaces(config.Config{Pools: []string{"/dev/disk/by-path/pci-1", dir, filepath.Join(dir, "new")}},
		root)
	if err != nil {
		t.Fatal(err)
	}
	const size = 16 << 20
	const remote = "it comes by the network, and other machines may use it"
	want := []Place{
		{Path: "/dev/nvme0n1", Name: "nvme0n1", Size: size, State: Used, Holds: remote},
		{Path: "/dev/nvme1n1", Name: "nvme1n1", Size: size, State: Free},
		{Path: "/dev/sda", Name: "sda", Size: size, State: Used, Holds: "mounted at /, /a"},
		{Path: "/dev/disk/by-id/ata-FAST_1_S1", Name: "sdb", Model: "FAST 1", Serial: "S1", Size: size, State: Free},
		{Path: "/dev/disk/by-path/pci-1", Name: "sdc", Size: size, State: Data, Holds: `a partition: ntfs "Photos"`,
			Chosen: true},
		{Path: "/dev/sdd", Name: "sdd", Size: size, State: Used, Holds: "a part of md0"},
		{Path: "/dev/sde", Name: "sde", Size: size, State: Used, Holds: remote},
		{Path: "/dev/sdf", Name: "sdf", Size: size, State: Data, Holds: "data of an unknown kind"},
		{Path: "/dev/sdh", Name: "sdh", Size: size, State: Used, Holds: remote},
		{Path: dir, Name: filepath.Base(dir), State: Used, Chosen: true},
		{Path: filepath.Join(dir, "new"), Name: "new", State: Free, Holds: "a directory that is made", Chosen: true},
	}
	if len(got) == len(want) {
		if letters := &got[len(got)-2]; !strings.Contains(letters.Holds, "letter") {
			t.Error("it does not say what is in the directory:", letters.Holds)
		} else {
			letters.Holds, letters.Size = "", 0
		}
	}
	if d := cmp.Diff(want, got); d != "" {
		t.Error(d)
	}
}

// TestOverwrittenPool: the page offers to erase a disk with data, so it has to tell of a pool behind those data.
func TestOverwrittenPool(t *testing.T) {
	path := filepath.Join(machine(t, map[string]string{"disk xxxxxxxx": ""}), "disk")
	if err := replica.FormatDevice(path, false); err != nil {
		t.Fatal(err)
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteAt([]byte("\xfc\x4e\x2b\xa9"), 4096); err != nil {
		t.Fatal(err)
	}
	var p Place
	if p.classify(path, "", "linux_raid_member"); p.State != Data || !strings.Contains(p.Holds, "last copy") {
		t.Errorf("%+v", p)
	}
}

func TestDirectoryIsProposedOnlyWithoutFreeDisk(t *testing.T) {
	root := t.TempDir()
	if err := os.Mkdir(filepath.Join(root, "srv"), 0o755); err != nil {
		t.Fatal(err)
	}

	if got := proposeDirectory(Machine{Places: []Place{{State: Used}, {State: Free}}}, root); got != nil {
		t.Errorf("expected no directory beside a free disk, got %+v", got)
	}

	disk, _ := replica.Inspect(root)
	hasSpace := !disk.IsInMemory && disk.Free > 5<<30

	got := proposeDirectory(Machine{Places: []Place{{State: Used}}}, root)
	if hasSpace && (got == nil || got.Free <= 0 || got.Free >= disk.Free) {
		t.Errorf("expected a directory with a part of the free space, got %+v", got)
	}
}

func TestSizeOfDirectoryReachesTheConfigurationFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "pmsapp.toml")
	plan := Plan{Name: "a", Pools: []string{"/srv/pmsapp"}, Sizes: map[string]int64{"/srv/pmsapp": 60 << 30}}

	c, wrong := plan.config(config.Default(), nil)
	if len(wrong) > 0 {
		t.Fatalf("expected the plan to be valid, got %+v", wrong)
	}
	if err := saveConfig(file, c); err != nil {
		t.Fatal(err)
	}

	saved, err := config.Load(file)
	if got := saved.NewPoolSize("/srv/pmsapp"); err != nil || got != 60<<30 {
		t.Errorf("expected the size 60 GiB in the file, got %d and %v", got, err)
	}

	plan.Sizes["/srv/pmsapp"] = 0
	if _, wrong := plan.config(config.Default(), nil); len(wrong) == 0 {
		t.Error("expected a directory whose size was not typed to be refused")
	}
}
