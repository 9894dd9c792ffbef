package lint

import (
	"regexp"
	"testing"
)

// accessPromise matches a sentence which says that hosts have a volume during an action.
var accessPromise = regexp.MustCompile(`(?i)\b(hosts|clients|guests) can use [\w ]+ meanwhile`)

// TestAccessIsPromisedInOnePlace keeps that promise out of fixed texts, which are also shown for a volume that is down.
func TestAccessIsPromisedInOnePlace(t *testing.T) {
	const owner = "appliance/storage/replace/evacuation_preview.go"

	sources := productSources(t)
	if !accessPromise.MatchString(sources[owner]) {
		t.Fatalf("expected the promise in %s; adapt the pattern if it was reworded", owner)
	}

	delete(sources, owner)
	for file, source := range sources {
		for _, promise := range accessPromise.FindAllString(source, -1) {
			t.Errorf("%s says %q in every state; show the plan of the leader, or say what the action itself does", file,
				promise)
		}
	}
}
