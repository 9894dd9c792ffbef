package cli

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// TestUsed: tables show how much space things use, and do not show 0 where that is unknown.
func TestUsed(t *testing.T) {
	var b strings.Builder
	volumeTable(&b, []api.Volume{{Name: "v", Used: new(int64(3 << 30)), Reason: "why"}, {Name: "old"}})
	trashTable(&b, []api.Trashed{{Name: "gone", ID: "1", Used: new(int64(2 << 30)), Snapshots: new(int64(1 << 30))},
		{Name: "part", ID: "2", Used: new(int64(2 << 30))}, {Name: "unknown", ID: "3"}})
	showVolume(&b, api.Volume{Name: "v", Used: new(int64(0)), Snapshots: new(int64(1 << 20))}, nil)
	for _, line := range []string{"REPLICAS\tUSED\tWHY\n", "\t3 GiB\twhy\n", "old\t0 B\t-\t-\t-\t-\n",
		"REPLICAS\tUSED\tID\n",
		"\t3 GiB\t1\n", "\t2 GiB\t2\n", "\t-\t3\n",
		"used\t0 B in the pool of each replica, and 1 MiB for its snapshots\n"} {
		if !strings.Contains(b.String(), line) {
			t.Errorf("%q is not in\n%s", line, b.String())
		}
	}
}
