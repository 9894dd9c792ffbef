package warning

import (
	"strings"
	"testing"
)

func TestMissingGuestsCountsAllThatItOmits(t *testing.T) {
	if got := MissingGuestsOf(GapPaused, make([]Guest, 10)).describe(); !strings.HasSuffix(got, " and 7 more") {
		t.Errorf("got %q for ten guests, want three names and 7 more", got)
	}
}
