package catalog

import (
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
)

func expectVolumeOrder(t *testing.T, s *State, want ...string) {
	t.Helper()

	var got []string
	for v := range s.EachVolume() {
		got = append(got, v.Name)
	}

	if !slices.Equal(got, want) {
		t.Errorf("expected the volumes %q, got %q", want, got)
	}
}

func TestPublishedStateSortsOnceAndPassesItsOrderToNoCopy(t *testing.T) {
	s := Empty()
	s.setVolume(Volume{ID: ids.Volume{1}, Name: "b"})
	s.setVolume(Volume{ID: ids.Volume{2}, Name: "a"})
	s.Publish()

	if &s.volumeKeys()[0] != &s.volumeKeys()[0] {
		t.Error("expected a published state to sort its volumes once, but it has sorted them twice")
	}

	slices.Reverse(s.AllVolumes())
	expectVolumeOrder(t, s, "a", "b")

	renamed := s.clone()
	renamed.setVolume(Volume{ID: ids.Volume{2}, Name: "c"})
	expectVolumeOrder(t, renamed, "b", "c")

	renamed.Publish()
	expectVolumeOrder(t, renamed, "b", "c")
	expectVolumeOrder(t, s, "a", "b")
}
