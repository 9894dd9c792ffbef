package mirror_test

import (
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/internal/block"
)

func TestMembersRecordZeroThatIsSkippedForHole(t *testing.T) {
	s := newSite(t)
	for _, n := range s.nodes {
		watch, err := n.store.MetadataDirs()[0].WatchZeroed(s.vol.ID)
		s.ok(err)
		s.ok(watch.DropEarlier(s.vol.Lineage, 1))
	}

	s.request(block.Read, 0, make([]byte, 512)) // it ends when the mirror has opened
	done := make(chan error, 1)
	s.m.Submit(&block.Request{Op: block.Zero, Off: 1 << 30, Len: 64 << 20,
		Done: func(r *block.Request) { done <- r.Err }})
	s.ok(<-done)

	for i, n := range s.nodes {
		watch, err := n.store.MetadataDirs()[0].WatchZeroed(s.vol.ID)
		s.ok(err)

		if watch.IsEmpty {
			t.Errorf("expected member %d to have recorded the range, but its record is empty", i)
		}
	}
}

func TestMembersRecordOnlyAMapThatAsksForIt(t *testing.T) {
	s := newSite(t)
	s.request(block.Write, 8192, slices.Repeat([]byte{1}, 4096))
	for _, n := range s.nodes {
		watch, err := n.store.MetadataDirs()[0].WatchZeroed(s.vol.ID)
		s.ok(err)
		s.ok(watch.DropEarlier(s.vol.Lineage, 1))
	}

	for _, want := range []bool{false, true} {
		r := &block.Request{Op: block.Map, Off: 8192, Len: 4096, Record: want}
		s.ok(block.Do(s.m, r))
		if block.TotalLen(r.Extents) != r.Len {
			t.Errorf("expected the Map to find the data once, got %v", r.Extents)
		}

		for i, n := range s.nodes {
			record, _ := n.store.MetadataDirs()[0].ZeroedRanges(s.vol.ID)
			if got := record.Overlaps(r.Off, r.Len); got != want {
				t.Errorf("expected member %d to have recorded the range: %v, got %v", i, want, got)
			}
		}
	}
}
