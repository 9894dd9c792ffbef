package catalog

import (
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

func TestFloorLeavesTheWayBackToThePreviousRelease(t *testing.T) {
	if Floor > OldestProgram || OldestProgram > Version {
		t.Errorf("got the floor %d, the oldest program %d and the version %d, want them in this order", Floor,
			OldestProgram, Version)
	}
}

func TestRestoreRaisesABackupToTheFloorAndNoFurther(t *testing.T) {
	for upgraded, want := range map[int]int{0: Floor, SpaceSince: Floor, Floor: Floor, OldestProgram: OldestProgram} {
		node, volume := ids.Node{1}, ids.Volume{1}
		backup := Empty()
		backup.Upgraded = upgraded
		backup.Nodes = map[ids.Node]Node{node: {ID: node, Name: "a", Version: max(BaseVersion, upgraded)}}
		backup.Volumes = map[ids.Volume]Volume{volume: {ID: volume, Name: "vm", Replicas: []Place{{Node: node}}}}

		st := RestoredState(backup, ids.Lineage{1}, nil, time.Now())

		if err := st.MayWrite(Floor); st.Upgraded != want || err != nil {
			t.Errorf("from version %d: got version %d and the error %v, want %d", upgraded, st.Upgraded, err, want)
		}
		if upgraded == 0 && (st.Volumes[volume].Wanted != 1 || len(st.TargetHistory.Names) != 1) {
			t.Errorf("got %+v and the targets %+v, want both migrated", st.Volumes[volume], st.TargetHistory)
		}
		if backup.Upgraded != upgraded || backup.Volumes[volume].Wanted != 0 {
			t.Errorf("from version %d: the backup itself has changed", upgraded)
		}
	}
}
