package mounttable

import (
	"os"
	"reflect"
	"testing"
	"testing/fstest"
)

func TestPathIsInTheLastOfItsDeepestMounts(t *testing.T) {
	const text = `22 1 8:1 / / rw - ext4 /dev/sda1 rw
23 22 0:51 / /mnt/a\040b\134c rw - autofs systemd-1 rw
24 23 0:52 /x\011y /mnt/a\040b\134c ro shared:7 - nfs nas:/my\040files rw,vers=3
`
	table, err := Read(fstest.MapFS{File: {Data: []byte(text)}})
	if err != nil {
		t.Fatal(err)
	}

	for path, want := range map[string]Mount{
		`/mnt/a b\c/d`: {"0:52", "/x\ty", `/mnt/a b\c`, "nfs", "nas:/my files", []string{"ro", "rw", "vers=3"}},
		`/mnt/a b\cd`:  {"8:1", "/", "/", "ext4", "/dev/sda1", []string{"rw", "rw"}},
	} {
		if got := table.Of(path); !reflect.DeepEqual(got, want) {
			t.Errorf("%s is in %+v, want %+v", path, got, want)
		}
	}
}

func TestTableOfThisMachineIsRead(t *testing.T) {
	table, err := Read(os.DirFS("/"))
	if got := table.Of("/proc/self").Type; err != nil || got != "proc" {
		t.Errorf("/proc/self is on %q (%v), want proc", got, err)
	}
}
