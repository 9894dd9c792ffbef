package corruption

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

func (m *fakeMirror) ReplaceUnreadable(_ context.Context, off int64, data []byte) error {
	m.s.bad = block.Subtract(m.s.bad, []block.Extent{{Off: off, Len: int64(len(data))}})

	return nil
}

// keep lists a snapshot that keeps some ranges, and cannot read the bad ones.
func (s *site) keep(ranges, bad []block.Extent) {
	id := ids.New()
	s.snapshots[id] = &fakeSnapshot{s: s, bad: bad}
	s.Do(catalog.KeepBlocks{Epoch: s.State().Epoch, Volume: s.volume.ID, Pool: s.volume.Replicas[1].Pool, Snapshot: id,
		Size: s.volume.Size, Ranges: ranges})
}

func TestUnreadableKeptBlockHoldsUpNoOtherAndYieldsToNoOlderVersion(t *testing.T) {
	s := newSite(t)
	s.bad = blocks(0, 3)
	s.mirror.Verify(s.bad)
	s.keep(blocks(0, 2), nil)
	s.keep(blocks(1, 2), blocks(1, 1))

	taken, err := s.tracker.TakeKept(t.Context(), s.volume.ID)

	if taken != 2*4096 || !errors.Is(err, errKeptUnreadable) || !slices.Equal(s.bad, blocks(1, 1)) {
		t.Errorf("expected two blocks to be taken and an error for the second, got %d bytes, %v left, and: %v",
			taken, s.bad, err)
	}
}
