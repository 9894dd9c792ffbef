package filerestore

import (
	"errors"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/ids"
)

func TestRestoreGoesOnOnlyWithItsOwnSnapshotAndClock(t *testing.T) {
	const until = 1000

	for name, c := range map[string]struct {
		snapshotClock, shareClock int64
		want                      error
	}{
		"both are unchanged":            {until, until + 1, nil},
		"another snapshot has the name": {until + 1, until + 2, errCannotContinue},
		"the clock was reset":           {until, until - 1, errCannotContinue},
	} {
		v := catalog.Volume{ID: ids.NewVolume(), FileRestore: &catalog.FileRestore{Before: "before", Until: until}}
		x := catalog.Snapshot{Name: "before", Files: &catalog.TreeImageLocation{Clock: c.snapshotClock}}
		st := &catalog.State{Snapshots: map[ids.Volume][]catalog.Snapshot{v.ID: {x}},
			Trees: map[ids.Volume]*filetree.Tree{v.ID: filetree.New(1<<20, 1, c.shareClock)}}

		if _, err := formerSnapshot(st, v); !errors.Is(err, c.want) {
			t.Errorf("%s: expected %v, got %v", name, c.want, err)
		}
	}
}
