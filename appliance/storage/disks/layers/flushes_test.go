package layers

import "testing"

func TestEachLayerThatIgnoresFlushesIsFound(t *testing.T) {
	const (
		mounts, syncs  = "proc/self/mountinfo", reportDir + "/sync"
		kernelsCache   = "sys/block/sda/queue/write_cache"
		disksCache     = "sys/block/sda/device/scsi_disk/0:0:0:0/cache_type"
		parameters     = "sys/module/zfs/parameters/"
		onZFS          = "1 1 0:1 / / rw - zfs rpool/root rw\n"
		withoutBarrier = "1 1 0:1 / /srv rw - ext4 /dev/sda rw,nobarrier\n"
	)
	type files = map[string]string

	for name, c := range map[string]struct {
		path  string
		files files
		want  string
	}{
		"a zvol":            {"/dev/zd0", files{syncs: "rpool\tdisabled\nrpool/pmsapp\tdisabled\n"}, causeZFSSync},
		"a sound zvol":      {"/dev/zd0", files{syncs: "rpool\tdisabled\nrpool/pmsapp\tstandard\n"}, ""},
		"a state on ZFS":    {"/var/lib/pmsapp", files{mounts: onZFS, syncs: "rpool/root\tdisabled\n"}, causeZFSSync},
		"a disk beside ZFS": {"/dev/sda", files{mounts: onZFS, syncs: "rpool/root\tdisabled\n"}, ""},
		"a file system on a zvol": {"/srv/pool",
			files{mounts: "1 1 0:1 / /srv rw - xfs /dev/zd0 rw\n", syncs: "rpool/pmsapp\tdisabled\n"}, causeZFSSync},
		"a loop device on ZFS": {"/dev/loop0", files{mounts: onZFS, syncs: "rpool/root\tdisabled\n", "dev/loop0": "",
			"sys/block/loop0/loop/backing_file": "/image"}, causeZFSSync},
		"zfs_nocacheflush": {"/dev/zd0", files{parameters + "zfs_nocacheflush": "1\n"}, causeZFSModule},
		"zil_nocacheflush": {"/dev/zd0", files{parameters + "zil_nocacheflush": "1\n"}, causeZFSModule},
		"ZFS that flushes": {"/dev/zd0", files{parameters + "zfs_nocacheflush": "0\n"}, ""},
		"nobarrier":        {"/srv/pool", files{mounts: withoutBarrier}, causeMountOption},
		"nobarrier without a cache": {"/srv/pool",
			files{mounts: withoutBarrier, kernelsCache: "write through", disksCache: "write through"}, ""},
		"a volatile overlay": {"/srv/pool",
			files{mounts: "1 1 0:1 / / rw - overlay overlay rw,volatile\n"}, causeMountOption},
		"a hidden cache": {"/dev/sda", files{kernelsCache: "write through"}, causeHiddenCache},
	} {
		onMachine(t, func(m *machine) {
			sound := files{"dev/sda": "", kernelsCache: "write back", disksCache: "write back\n",
				"sys/block/sda/dev": "8:0", "sys/class/block/sda/dev": "8:0",
				"sys/class/block/sda/queue/write_cache": "write back",
				"run/udev/data/b8:0":                    "E:ID_FS_TYPE=zfs_member\nE:ID_FS_LABEL=rpool\n"}
			for _, set := range []files{sound, c.files} {
				for file, text := range set {
					m.write(file, text)
				}
			}

			got := ""
			for _, finding := range IgnoredFlushes(m.Root, c.path) {
				got += finding.Cause
			}

			if got != c.want {
				m.t.Errorf("%s has the findings %q, want %q", name, got, c.want)
			}
		})
	}
}
