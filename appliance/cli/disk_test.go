package cli

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
)

func TestListDisks(t *testing.T) {
	var got strings.Builder
	listDisks(&got, api.Disks{Silent: []string{"c"}, Disks: []api.NodeDisk{
		{Node: "a", Name: "sda", Size: 1 << 30, Model: "M", Serial: "S", Use: api.DiskPool, Pools: []string{"/p"},
			Health: api.DiskFailing, Faults: []string{"it fails"}, Wear: new(int64(0)), Celsius: new(int64(40)),
			Errors: new(int64(7))},
		{Node: "a", Name: "vdb", Path: "/dev/vdb", Use: api.DiskFree, Health: api.DiskUnknown, Note: "it is virtual"},
		{Node: "b", Name: "vda", Use: api.DiskUsed, Holds: "mounted at /", Note: "it is virtual"}}})
	for _, want := range []string{"\tM\tS\tfailing\t0 %\t40 C\t7\tpool /p\n", "\tunknown\t-\t-\t-\tfree: /dev/vdb\n",
		"\tused: mounted at /\nsda on a: it fails\nvdb on a, vda on b: it is virtual\nc did not answer.\n"} {
		if !strings.Contains(got.String(), want) {
			t.Errorf("%q is missing in\n%s", want, &got)
		}
	}
}
