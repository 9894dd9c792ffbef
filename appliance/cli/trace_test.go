package cli

import (
	"io"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// TestShowTrace: the report of a trace fits into 80 columns, and has a sentence, a table and two time lines.
func TestShowTrace(t *testing.T) {
	one := api.TraceRequest{Kind: "write", Bytes: 4096, Initiator: "iqn.2026-01.test:host1", Seconds: 0.0008,
		Steps: []api.TraceSpan{{Step: "data", End: 0.00002}, {Step: "disk", Node: "node1", Begin: 0.00002, End: 0.0003},
			{Step: "replica", Node: "a-node-with-a-rather-long-name", Begin: 0.00002, End: 0.00078},
			{Step: "answer", Begin: 0.00078, End: 0.0008}}}
	trace := api.Trace{Volume: "vm1", Node: "node1", Seconds: 5, Arrived: 4000, Followed: 3998,
		Summary: []string{"Most of the time of writes (73 %) is spent waiting for the disk of " +
			"a-node-with-a-rather-long-name."},
		Trips: []api.TraceTrip{{Node: "node2", Median: 0.0001}},
		Groups: []api.TraceGroup{{Kind: "write", UpTo: 4096, Requests: 3998, Median: 0.0008, P99: 0.004,
			Steps: []api.TraceStep{{Step: "order", P99: 0.00001},
				{Step: "disk", Node: "node1", Median: 0.00028, P99: 0.002, Share: 0.1},
				{Step: "replica", Node: "node2", Median: 0.00076, P99: 0.0039, Share: 0.88, SlowShare: 1}},
			Typical: one, Slowest: one}}}
	var out strings.Builder
	if err := (&env{globals: &globals{}, Out: &out}).show(trace, func(w io.Writer) {
		showTrace(w, trace)
	}); err != nil {
		t.Fatal(err)
	}
	t.Logf("\n%s", out.String())
	for _, want := range []string{"4000 requests in 5 s", "\nWRITES UP TO 4 KIB ", "\nnetwork, disk of node2  0.76 ms ",
		"\nA typical write of 4 KiB took 0.80 ms", "\nThe slowest write of 4 KiB took", "| ###"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("it does not have %q", want)
		}
	}
	if strings.Contains(out.String(), "earlier requests") {
		t.Error("it has a step for which nobody waits")
	}
	for line := range strings.Lines(out.String()) {
		if len(line) > 80 {
			t.Errorf("a line of %d characters: %s", len(line), line)
		}
	}
}
