package catalog

import (
	"slices"
	"testing"
	"time"
)

func TestRevocationsAreBoundedAndVolumesEvictNoUser(t *testing.T) {
	many := make([]uint64, MaxRevocations)
	for i := range many {
		many[i] = uint64(i)
	}

	st, err := (&State{Upgraded: Version}).After(time.Now(),
		RecordRevocations{Revocations: Revocations{Users: []uint64{7}, Volumes: many}},
		RecordRevocations{Revocations: Revocations{Volumes: []uint64{0, MaxRevocations}}})
	if err != nil {
		t.Fatal(err)
	}

	got := st.Revocations
	if !slices.Equal(got.Users, []uint64{7}) || !slices.Equal(got.Volumes, append(many[2:], 0, MaxRevocations)) {
		t.Errorf("expected the user, and all volumes' entries but the oldest, got %v and %d entries from %d on",
			got.Users, len(got.Volumes), got.Volumes[0])
	}
}
