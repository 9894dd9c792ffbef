package address

import (
	"net/netip"
	"testing"
	"testing/fstest"

	"github.com/pmsapp/pmsapp/internal/mounttable"
)

// TestMountIn: the innermost mount counts. If two mounts have the same mount point, the later one counts.
func TestMountIn(t *testing.T) {
	const text = `22 1 8:1 / / rw shared:1 - ext4 /dev/sda1 rw
30 22 0:50 / /mnt/my\040files rw - nfs storage:/files/sub rw,vers=3,mountaddr=192.0.2.9,addr=192.0.2.1
31 30 8:17 / /mnt/my\040files/usb rw - ext4 /dev/sdb1 rw
32 22 0:51 / /mnt/nas rw - autofs systemd-1 rw
33 32 0:52 / /mnt/nas rw shared:7 master:2 - nfs4 [2001:db8::1]:/backups rw,addr=2001:db8::1
34 22 0:60 / /tank/a rw - zfs tank/a rw
35 22 0:61 / /tank/b rw - zfs tank/b rw
36 22 8:1 /srv /bound rw - ext4 /dev/sda1 rw
`
	table, err := mounttable.Read(fstest.MapFS{mounttable.File: {Data: []byte(text)}})
	if err != nil {
		t.Fatal(err)
	}

	files, root := Mount{"0:50", "nfs", netip.MustParseAddr("192.0.2.1"), "/files/sub"}, Mount{FileSystem: "8:1",
		Type: "ext4"}
	tank := Mount{FileSystem: "zfs:tank", Type: "zfs"}
	for dir, want := range map[string]Mount{"/mnt": root, "/mnt/my files": files, "/mnt/my files/usb2": files,
		"/mnt/my files/usb/b": {FileSystem: "8:17", Type: "ext4"}, "/mnt/nasty": root, "/bound": root, "/tank/a": tank,
		"/tank/b/c": tank, "/mnt/nas/b": {"0:52", "nfs4", netip.MustParseAddr("2001:db8::1"), "/backups"}} {
		if got := mountIn(table, dir); got != want {
			t.Errorf("%q: %+v", dir, got)
		}
	}
}
