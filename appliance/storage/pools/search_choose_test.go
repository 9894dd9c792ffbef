package pools

import (
	"errors"
	"strings"
	"syscall"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/storage/blockdev"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// TestChoose has the cases that real disks cannot show at will: they hang, fail, or have no serial number.
func TestChoose(t *testing.T) {
	id := ids.NewPool()
	at := func(name string, device uint64, disk blockdev.Identity, err error) probeResult {
		s := probeResult{name: name, key: locationKey{device: device}, disk: disk, err: err}
		if err == nil {
			s.found = replica.PathInfo{Pool: id}
		}
		return s
	}
	const none = "anonymous"
	for _, c := range []struct {
		what string
		disk blockdev.Identity
		seen []probeResult
		want string // a name, or a part of the error
	}{
		{"the original hangs, and a copy answers", "S1",
			[]probeResult{at("sdb", 1, "S2", nil), at("sdc", 2, "S1", errOpening)}, "does not answer"},
		{"another disk hangs under its name", "S1",
			[]probeResult{at("sdb", 1, "S2", errOpening), at("sdc", 2, "S1", nil)}, "sdc"},
		{"the original gives errors, and a copy answers", "S1",
			[]probeResult{at("sdb", 1, "S1", syscall.EIO), at("sdc", 2, "S2", nil)}, "sdb"},
		{"the machine was moved, and its disks have new serial numbers", "S1", []probeResult{at("sdb", 1, "S2", nil)},
			"sdb"},
		{"another disk under its name cannot be read", "S1", []probeResult{at("sdb", 1, "S2", syscall.EIO)},
			"another disk"},
		{"its disk has two cables", "S1", []probeResult{at("sdb", 1, "S1", nil), at("sdc", 2, "S1", nil)}, "sdb"},
		{"its disk has answered under a second name first", "S1",
			[]probeResult{at("sdb", 1, "S1", errOpening), at("by-id", 1, "S1", nil)}, "sdb"},
		{"two copies", "S1", []probeResult{at("sdb", 1, "S2", nil), at("sdc", 2, "S3", nil)}, "one of them is a copy"},
		{"a disk without a serial number has another name", none,
			[]probeResult{at("sdb", 1, none, replica.ErrNotEmpty), at("sdc", 2, none, nil)}, "sdc"},
		{"it has a copy", none, []probeResult{at("sdb", 1, none, nil), at("sdc", 2, none, nil)},
			"one of them is a copy"},
		{"another one without a serial number hangs", none,
			[]probeResult{at("sdb", 1, none, nil), at("sdc", 2, none, errOpening)}, "sdb"},
		{"it may be the one that hangs", none,
			[]probeResult{at("sdb", 1, none, errOpening), at("sdc", 2, none, errors.New("other"))}, "does not answer"},
	} {
		name, err := choosePath(poolRecord{ID: id, Name: "sdb", Disk: c.disk}, c.seen)
		if name != c.want && (err == nil || strings.HasPrefix(c.want, "sd") || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: %q, %v", c.what, name, err)
		}
	}
}
