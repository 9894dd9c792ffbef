package catalog

import (
	"reflect"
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

	first, second := s.volumeKeys(), s.volumeKeys()
	if &first[0] != &second[0] {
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

func TestPublishingMakesNoTwoStatesDiffer(t *testing.T) {
	s := Empty()
	s.setVolume(Volume{ID: ids.Volume{1}, Name: "a"})
	plain, next := s.clone(), s.clone()
	s.Publish()
	next.Publish()

	changed, isComplete := next.ReplicaChanges(s)
	if len(changed) > 0 || !isComplete || !next.HasSameConfiguration(s) {
		t.Errorf("expected no change between two published copies, got %v (complete: %v)", changed, isComplete)
	}

	if got, want := s.Digests(), plain.Digests(); !reflect.DeepEqual(got, want) {
		t.Errorf("expected the digests %v, got %v", want, got)
	}
}
