package backup

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/backup/repository/address"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// TestDirectoryMounts: a directory that shares its file system with its node is refused as a removable disk that is
// written to, and gets a warning otherwise.
func TestDirectoryMounts(t *testing.T) {
	on := func(id string) address.Mount { return address.Mount{FileSystem: id, Type: "ext4"} }
	for dir, wantText := range map[address.Mount]string{on("state"): "the state", on("root"): "the system",
		on("pool2"): "a pool", on("usb"): "", {}: "cannot tell", {FileSystem: "0:9", Type: "tmpfs"}: "memory"} {
		g := directoryMounts{dir, on("state"), on("root"), []address.Mount{on("pool1"), on("pool2")}}
		for _, c := range []struct{ removable, readOnly bool }{{false, false}, {true, false}, {true, true}} {
			text, err := g.check(catalog.Repository{ReadOnly: c.readOnly,
				Removable: c.removable})
			if err != nil {
				text = err.Error()
			}
			refused := c.removable && !c.readOnly && dir.Type == "ext4" && wantText != ""
			if (err != nil) != refused || !strings.Contains(text, wantText) || (text == "") != (wantText == "") {
				t.Errorf("%+v, %+v: %q, %v", dir, c, text, err)
			}
		}
	}
}

// TestAdvice: each bucket that may keep versions needs a lifecycle rule, with or without locks.
func TestAdvice(t *testing.T) {
	r := catalog.Repository{Address: "s3://s3.example/bucket"}
	for _, keeps := range []bool{false, true} {
		if got := adviceAfterAdd(r, true, probeResult{mayKeepVersions: keeps})[0]; strings.Contains(got,
			"lifecycle") != keeps {
			t.Error(got)
		}
	}
}

func TestDeletionFailure(t *testing.T) {
	id := catalog.BackupID{}
	full := []catalog.JobFailure{{Job: catalog.JobDelete, Cause: catalog.CauseFull, Count: 1}}
	for i, r := range []catalog.Repository{{Deletions: []catalog.BackupID{id}, Failures: full},
		{Deletions: []catalog.BackupID{id}}, {Failures: full}} {
		if err := deletionFailure(r, id); (err != nil) != (i == 0) {
			t.Errorf("%d: %v", i, err)
		}
	}
}
