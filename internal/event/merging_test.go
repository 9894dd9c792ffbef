package event

import (
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// TestLossIsNeverMerged: critical events, and all that tell of lost or corrupt data, keep their own entries.
func TestLossIsNeverMerged(t *testing.T) {
	v, gone := ids.NewVolume(), []string{"monday"}
	for kind, row := range rows() {
		isLoss := row.Level == Critical || kind == ReplicaRepaired || kind == MemberForeign ||
			kind == SnapshotReclaimed || kind == TrashReclaimed || kind == VolumePurged || kind == VolumeDeleted
		for _, c := range append([]string{""}, constants(t, "cases.go")...) {
			for i, a := range []Args{{}, {Snapshots: gone}, {Damaged: gone}, {Repaired: 1}, {Unreadable: 1},
				{Differing: 1}} {
				a.Case = Case(c)
				if (isLoss || i > 0 || kind == DiskError && a.Case == NotRepaired) &&
					(Event{Kind: kind, Volume: v, Args: a}).MayMerge() {
					t.Fatalf("%s may be merged with %+v", kind, a)
				}
			}
		}
	}
}
