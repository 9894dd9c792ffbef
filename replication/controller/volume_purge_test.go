package controller

import (
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

func TestPurgeIsConfirmedOnlyByAFencedPoolWhoseNodeHasNoReplica(t *testing.T) {
	s := newLastCopyScript(t, "node a a.1 a.2; node b b.1; volume v a.1; copy v a.2 Lv 1048576")
	s.runAll("core a; lead; commit; open a")

	var gone []catalog.PendingPurge
	for i := range minConfirmedPurges {
		gone = append(gone, catalog.PendingPurge{Volume: ids.Volume{0xff, byte(i)}, Pool: poolID("a.1")})
	}

	// The node b is off, and the replica of v is deleted only in one of the pools of a.
	s.c.noteReplicaDeleted(place("a.1"), volumeID("v"))
	awaited := []catalog.PendingPurge{{Volume: gone[0].Volume, Pool: poolID("b.1")},
		{Volume: volumeID("v"), Pool: poolID("a.1")}}

	for _, test := range []struct{ gone, want []catalog.PendingPurge }{{gone[1:], nil}, {gone, gone}} {
		view := s.w.change()
		view.Deleted = append(view.Deleted, ids.NewVolume())
		view.PendingPurges = slices.Concat(awaited, test.gone)
		s.w.view = view
		s.step(ViewChanged{View: view})

		var got []catalog.PendingPurge
		for _, effect := range s.props {
			if command, isConfirmation := effect.(Propose).P.(catalog.ConfirmPurges); isConfirmation {
				got = append(got, command.Purges...)
			}
		}

		if !slices.Equal(got, test.want) {
			t.Errorf("with %d deleted replicas: expected %d confirmations, got %v", len(test.gone), len(test.want), got)
		}
	}
}
