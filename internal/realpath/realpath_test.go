package realpath

import (
	"errors"
	"os"
	"testing"
	"testing/fstest"

	"github.com/pmsapp/pmsapp/internal/mounttable"
)

func TestLinks(t *testing.T) {
	top := t.TempDir()
	if err := errors.Join(os.MkdirAll(top+"/pool/sub", 0o700), os.Symlink("pool", top+"/link"),
		os.Symlink(top+"/link/sub", top+"/deep")); err != nil {
		t.Fatal(err)
	}
	for dir, want := range map[string]bool{"/pool": true, "/link": true, "/link/not/yet": true, "/deep/new": true,
		"/pool2": false, "": false} {
		for _, pool := range []string{"/pool", "/link/"} {
			if Of(top+pool).Contains(Of(top+dir)) != want {
				t.Errorf("%s in %s is not %v", dir, pool, want)
			}
		}
	}
	if Of("").Contains(Of(top)) || Of("/").Contains(Location{}) {
		t.Error("nowhere is somewhere")
	}
}

func TestBindMounts(t *testing.T) {
	const text = `22 1 8:1 / / rw - ext4 /dev/sda1 rw
23 22 8:17 / /data rw - xfs /dev/sdb1 rw
24 22 8:17 /pool/my\040copies /mnt/in rw - xfs /dev/sdb1 rw
25 22 8:17 /copies /mnt/beside rw - xfs /dev/sdb1 rw
26 22 8:17 / /mnt/all rw - xfs /dev/sdb1 rw
27 22 8:17 /pool /srv/pool rw - xfs /dev/sdb1 rw
28 22 8:33 /pool /mnt/other rw - xfs /dev/sdc1 rw
29 23 8:49 / /data/pool/usb rw - ext4 /dev/sdd1 rw
30 23 0:51 / /data/pool/nas rw - nfs4 nas:/backups rw
`
	table, err := mounttable.Read(fstest.MapFS{mounttable.File: {Data: []byte(text)}})
	if err != nil {
		t.Fatal(err)
	}

	for dir, want := range map[string]bool{"/mnt/in": true, "/mnt/in/a": true, "/mnt/all/pool/a": true,
		"/data/pool/a": true, "/mnt/beside": false, "/mnt/all": false, "/mnt/other/a": false, "/pool/a": false,
		"/data/pool/usb/a": false, "/data/pool/nas/a": false} {
		for _, pool := range []string{"/data/pool", "/srv/pool"} {
			if locate(table, pool).Contains(locate(table, dir)) != want {
				t.Errorf("%s in %s is not %v", dir, pool, want)
			}
		}
	}
}
