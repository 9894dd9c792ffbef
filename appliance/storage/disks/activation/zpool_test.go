package activation

import (
	"testing"

	"github.com/pmsapp/pmsapp/internal/mounttable"
)

func TestZpoolIsReportedOnlyIfNothingImportsIt(t *testing.T) {
	const header, cacheUnit = "\x00\x01\x00\x00", zpoolImports + "/zfs-import-cache.service"

	for name, c := range map[string]struct {
		files files
		want  string
	}{
		"the cache has another zpool": {nil, causeZpoolCache},
		"the scan is skipped":         {files{zpoolImports + "/zfs-import-scan.service": ""}, causeZpoolCache},
		"another zpool has a unit":    {files{zpoolImports + "/zfs-import@b.service": ""}, causeZpoolCache},
		"Proxmox has another storage": {files{"etc/pve/storage.cfg": "\tpool my-tank2\n"}, causeZpoolCache},
		"the cache has it":            {files{zpoolCache: header + "\x13\x00\x00\x00my-tank\x00"}, ""},
		"a cache in XDR has it":       {files{zpoolCache: "\x01\x01\x00\x00\x00\x00\x00\x07my-tank\x00"}, ""},
		"the cache is empty":          {files{zpoolCache: ""}, ""},
		"the cache is no nvlist":      {files{zpoolCache: "text"}, ""},
		"it has the root":             {files{mounttable.File: "1 1 0:1 / / rw - zfs my-tank/ROOT/pve-1 rw\n"}, ""},
		"it has a unit":               {files{zpoolImports + `/zfs-import@my\x2dtank.service`: ""}, ""},
		"it is a storage of Proxmox":  {files{"etc/pve/storage.cfg": "zfspool: z\n\tpool my-tank/data\n"}, ""},
		"the storages are unknown":    {files{"etc/pve/other": ""}, ""},
		"the machine runs TrueNAS":    {files{"usr/bin/midclt": ""}, ""},
		"an admin imports it":         {files{adminsUnit: "ExecStart=/sbin/zpool import my-tank"}, ""},
		"an admin changed the scan":   {files{unitDir + "/zfs-import-scan.service.d/own.conf": ""}, ""},
	} {
		m := newMachineWithZvol(t)
		m.write(files{cacheUnit: "", zpoolCache: header + "\x13\x00\x00\x00my-tank2\x00"})
		m.write(c.files)

		got := m.Inspect(t.Context(), "/dev/zd0")
		if causesOf(got) != c.want || got != nil && IsProven(got[0]) {
			t.Errorf("%s: got the findings %v, want %q, and no proof", name, got, c.want)
		}
	}
}

func TestZpoolIsNotReportedWithoutTheUnitsOfOpenZFS(t *testing.T) {
	m := newMachineWithZvol(t)
	m.write(files{zpoolCache: "\x01\x01\x00\x00"})

	if got := m.Inspect(t.Context(), "/dev/zd0"); got != nil {
		t.Errorf("got the findings %v, want none", got)
	}
}

func newMachineWithZvol(t *testing.T) *fakeMachine {
	m := newMachine(t, settings{files: files{"run/udev/data/b230:0": "S:zvol/my-tank/pmsapp\n"}})
	m.addDevice("zd0", files{"dev": "230:0"})

	return m
}
