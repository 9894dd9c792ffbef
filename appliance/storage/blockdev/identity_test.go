package blockdev

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// TestIdentity: a device is found by its identity under any name, and a partition is not taken for its disk.
func TestIdentity(t *testing.T) {
	root := t.TempDir()
	for name, text := range map[string]string{
		"sdb/device/wwid": "naa.5", "sdb/size": "8", "sdb/sdb1/partition": "1", "sdb/sdb1/size": "8",
		"sdc/device/wwid": "naa.5", "sdc/size": "0", // the same disk, before it was unplugged
		"dm-0/dm/uuid": "LVM-a", "dm-0/dm/name": "vg-pool", "dm-0/size": "8",
		"vda/size": "8", "vdb/size": "8", "vdc/serial": "S", "vdc/size": "8", "zd0/size": "8",
	} {
		path := filepath.Join(root, "sys/class/block", name)
		if os.MkdirAll(filepath.Dir(path), 0o700) != nil || os.WriteFile(path, []byte(text+"\n"), 0o600) != nil {
			t.Fatal("cannot write", path)
		}
	}
	if err := os.Symlink("sdb/sdb1", filepath.Join(root, "sys/class/block/sdb1")); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string][]string{"sdb": {"/dev/sdb"}, "sdb1": {"/dev/sdb1"}, "sdc": {"/dev/sdb"},
		"dm-0": {"/dev/mapper/vg-pool"}, "vda": {"/dev/vda", "/dev/vdb"}, "vdc": {"/dev/vdc"}, "zd0": nil} {
		d := Named(root, name)
		got := WithIdentity(root, d.Identity())
		if !slices.Equal(got, want) || d.Identity().Unique() != (len(want) == 1) || d.Gone() != (name == "sdc") {
			t.Errorf("%s is %q, and is found at %v", name, d.Identity(), got)
		}
	}
}
