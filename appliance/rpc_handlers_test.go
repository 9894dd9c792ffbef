package appliance_test

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance"
	"github.com/pmsapp/pmsapp/appliance/extensions"
)

// TestNodeAnswersTheCallsOfOtherReleases compares the names of the calls between nodes with testdata/calls.txt. That
// file may gain lines, but must not lose any.
func TestNodeAnswersTheCallsOfOtherReleases(t *testing.T) {
	recorded, err := os.ReadFile("testdata/calls.txt")
	if err != nil {
		t.Fatal(err)
	}

	_, methods := appliance.ConnectWitness(t, extensions.All)

	got, want := slices.Sorted(slices.Values(methods)), strings.Fields(string(recorded))
	if !slices.Equal(got, want) {
		t.Errorf("a node answers the calls\n%q, want\n%q", got, want)
	}
}

func TestEachQueryIsACallThatNodesAnswer(t *testing.T) {
	_, methods := appliance.ConnectWitness(t, extensions.All)

	for _, query := range appliance.Queries() {
		if !slices.Contains(methods, query) {
			t.Errorf("expected a handler for the query %q, but a node has none", query)
		}
	}
}
