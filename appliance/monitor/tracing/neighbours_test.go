package tracing

import (
	"slices"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/iotrace"
)

func TestReportNamesOnlyTheNeighbourThatMatters(t *testing.T) {
	r := write(time.Millisecond, 50*time.Millisecond, 80*time.Millisecond)
	r.Calls[0].Disk = iotrace.DiskWait{Took: 2 * time.Millisecond, Neighbour: ids.Volume{1}}
	r.Calls[1].Disk = iotrace.DiskWait{Took: 70 * time.Millisecond, Neighbour: ids.Volume{2}}

	n := names
	n.Volume = func(v ids.Volume) string { return []string{1: "mail", 2: "copy"}[v[0]] }

	want := []string{"The volume copy keeps the disk of node2 busy, and the two volumes take turns there."}
	if got := Report(result(r), n).Summary[1:]; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
