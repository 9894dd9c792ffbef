package api

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

const protectionEffectsFile = "testdata/protection_effects.txt"

var protectionEffect = regexp.MustCompile(`^([A-Z]+ /\S+) +(none|(,?(backups|locking|notifications))+)( # .+)?$`)

// TestEachCallListsItsEffectOnProtection makes the author of a call decide whether it can reduce backups, locking or
// notifications. TestReductionsAreAnnounced in systemtest/backups tries those that can.
func TestEachCallListsItsEffectOnProtection(t *testing.T) {
	text, err := os.ReadFile(protectionEffectsFile)
	if err != nil {
		t.Fatal(err)
	}

	isListed := map[string]bool{}
	for line := range strings.SplitSeq(strings.TrimSpace(string(text)), "\n") {
		if entry := protectionEffect.FindStringSubmatch(line); entry != nil {
			isListed[entry[1]] = true
		} else if !strings.HasPrefix(line, "#") {
			t.Errorf("expected a call and its effect in %s, got %q", protectionEffectsFile, line)
		}
	}

	for _, c := range tableOf(t) {
		if !isListed[c.pattern] {
			t.Errorf("expected a line for %s in %s: can it reduce backups, locking or notifications?", c.pattern,
				protectionEffectsFile)
		}

		delete(isListed, c.pattern)
	}

	for pattern := range isListed {
		t.Errorf("expected only existing calls in %s, got %s", protectionEffectsFile, pattern)
	}
}
