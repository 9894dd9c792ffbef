package catalog

import (
	"testing"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
)

func TestKeptSnapshotExpiresOnlyWhileItsBlocksAreNotNeeded(t *testing.T) {
	volume, point := ids.Volume{1}, ids.ID{15: 1}
	kept, others := []block.Extent{{Len: 8192}}, []block.Extent{{Off: 8192, Len: 4096}}

	s := &State{Epoch: 1, Upgraded: KeptBlocksSince,
		Volumes:   map[ids.Volume]Volume{volume: {ID: volume, Name: "v", Size: 1 << 20, Logical: 512}},
		Snapshots: map[ids.Volume][]Snapshot{}}

	record := func(ranges []block.Extent) Body {
		return RecordCorruption{Epoch: 1, Volume: volume, Found: Corruption{Unreadable: ranges}}
	}
	keep := KeepBlocks{Epoch: 1, Volume: volume, Snapshot: point, Size: 1 << 20, Ranges: kept}

	for _, step := range []struct {
		what    string
		command Body
		expires bool
	}{
		{"it is listed before its ranges are", keep, true},
		{"its ranges are recorded", record(kept), false},
		{"the command is repeated", keep, false},
		{"a part of them is rewritten", record([]block.Extent{{Len: 4096}}), false},
		{"only other ranges are left", record(others), true},
		{"they are listed again", record(kept), false},
		{"their loss is accepted", AcceptLoss{Volumes: []ids.Volume{volume}}, true},
	} {
		if _, err := step.command.apply(s, Command{}); err != nil {
			t.Fatalf("%s: %v", step.what, err)
		}

		list := s.Snapshots[volume]
		if len(list) != 1 || list[0].Name != KeptName(point) || (list[0].Until != 0) != step.expires {
			t.Fatalf("%s: expected one kept snapshot that expires: %t, got %+v", step.what, step.expires, list)
		}
	}
}
