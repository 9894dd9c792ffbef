package api

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

const harmsFile = "testdata/harms.txt"

var harmsLine = regexp.MustCompile(`^([A-Z]+ /\S+) +(none|(,?(backups|locking|notifications|` +
	strings.ReplaceAll(joinKinds(allHarmKinds()), ",", "|") + `))+)( # .+)?$`)

// TestEachCallDeclaresItsHarms makes the author of a call decide which harms it can do. System tests try those:
// TestHarmfulCallsAreRefusedUnlessAccepted and TestReductionsAreAnnounced.
func TestEachCallDeclaresItsHarms(t *testing.T) {
	text, err := os.ReadFile(harmsFile)
	if err != nil {
		t.Fatal(err)
	}

	isListed := map[string]bool{}
	for line := range strings.SplitSeq(strings.TrimSpace(string(text)), "\n") {
		if entry := harmsLine.FindStringSubmatch(line); entry != nil {
			isListed[entry[1]] = true
		} else if !strings.HasPrefix(line, "#") {
			t.Errorf("expected a call and its harms in %s, got %q", harmsFile, line)
		}
	}

	for _, c := range tableOf(t) {
		if !isListed[c.pattern] {
			t.Errorf("expected a line for %s in %s: which harms can it do?", c.pattern, harmsFile)
		}

		delete(isListed, c.pattern)
	}

	for pattern := range isListed {
		t.Errorf("expected only existing calls in %s, got %s", harmsFile, pattern)
	}
}
