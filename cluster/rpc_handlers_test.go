package cluster

import (
	"os"
	"strings"
	"testing"
)

// TestClusterAnswersTheCallsOfOtherReleases looks for a handler of each call in testdata/calls.txt. That file may gain
// lines, but must not lose any.
func TestClusterAnswersTheCallsOfOtherReleases(t *testing.T) {
	recorded, err := os.ReadFile("testdata/calls.txt")
	if err != nil {
		t.Fatal(err)
	}

	c := &Cluster{mu: make(chanMutex, 1)}
	c.serveDiskProbes()
	for _, method := range strings.Fields(string(recorded)) {
		if c.handler(method) == nil {
			t.Errorf("the call %q has no handler, want one", method)
		}
	}
}
