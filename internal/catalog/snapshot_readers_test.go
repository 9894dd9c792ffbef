package catalog

import (
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
)

func TestLeaderReplacesListOfReadSnapshots(t *testing.T) {
	m := newMachine(t)
	m.three()
	m.do(FinishUpgrade{To: Version})

	for _, want := range [][]ids.ID{{{1}, {2}}, {{3}}, nil} {
		m.do(SetReadSnapshots{Epoch: m.s.Epoch, Snapshots: want})

		if got := m.s.View().ReadSnapshots; !slices.Equal(got, want) {
			t.Errorf("got the read snapshots %v, want %v", got, want)
		}
	}

	m.fails(ErrInvalid, SetReadSnapshots{Epoch: m.s.Epoch, Snapshots: make([]ids.ID, MaxReadSnapshots+1)})
}

func TestDeletionForSpaceNeedsFinishedUpgrade(t *testing.T) {
	if got := minVersion(DropSnapshot{ForSpace: true}, SnapshotsSince); got != IncidentsSince {
		t.Errorf("the command needs version %d, want %d", got, IncidentsSince)
	}
	if got := minVersion(DropSnapshot{}, SnapshotsSince); got != SnapshotsSince {
		t.Errorf("an ordinary deletion needs version %d, want %d", got, SnapshotsSince)
	}
}
