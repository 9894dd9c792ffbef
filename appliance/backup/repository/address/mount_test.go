package address

import (
	"net/netip"
	"testing"
)

// TestMountIn: the innermost mount counts. If two mounts have the same mount point, the later one counts.
func TestMountIn(t *testing.T) {
	const table = `22 1 8:1 / / rw shared:1 - ext4 /dev/sda1 rw
30 22 0:50 / /mnt/my\040files rw - nfs storage:/files/sub rw,vers=3,mountaddr=192.0.2.9,addr=192.0.2.1
31 30 8:17 / /mnt/my\040files/usb rw - ext4 /dev/sdb1 rw
32 22 0:51 / /mnt/nas rw - autofs systemd-1 rw
33 32 0:52 / /mnt/nas rw shared:7 master:2 - nfs4 [2001:db8::1]:/backups rw,addr=2001:db8::1
broken - line
`
	files := Mount{netip.MustParseAddr("192.0.2.1"), "/files/sub"}
	for dir, want := range map[string]Mount{"": {}, "/mnt": {}, "/mnt/my files": files, "/mnt/my files/usb2": files,
		"/mnt/my files/usb/b": {}, "/mnt/nasty": {}, "/mnt/nas/b": {netip.MustParseAddr("2001:db8::1"), "/backups"}} {
		if got := mountIn(table, dir); got != want {
			t.Errorf("%q: %+v", dir, got)
		}
	}
}
