package appliance

import (
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
)

// TestNodeAnswersTheCallsOfOtherReleases compares the names of the calls between nodes with testdata/calls.txt. That
// file may gain lines, but must not lose any.
func TestNodeAnswersTheCallsOfOtherReleases(t *testing.T) {
	recorded, err := os.ReadFile("testdata/calls.txt")
	if err != nil {
		t.Fatal(err)
	}

	n := connectedWitness(t)
	methods := slices.AppendSeq(slices.Collect(maps.Keys(n.rpcHandlers())), maps.Keys(n.subjectRPC))

	got, want := slices.Sorted(slices.Values(methods)), strings.Fields(string(recorded))
	if !slices.Equal(got, want) {
		t.Errorf("a node answers the calls\n%q, want\n%q", got, want)
	}
}
