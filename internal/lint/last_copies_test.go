package lint

import (
	"regexp"
	"strings"
	"testing"
)

// givesUpAPlace matches the commands by which an admin's call takes a replica, a pool or a node out of the catalog.
var givesUpAPlace = regexp.MustCompile(
	`catalog\.(RetireReplica|DropReplica|ForgetReplica|ForgetPool|RemoveNode)\{|controller\.RemoveReplica\{`)

// TestEveryWayOutOfServiceAsksForConsent finds a new way to give up a place, which has to ask package lastcopy first
// (invariant 43).
func TestEveryWayOutOfServiceAsksForConsent(t *testing.T) {
	const replace = "appliance/storage/replace/"

	checks := map[string]struct{ file, call string }{
		"appliance/nodes/remove.go":            {"appliance/nodes/remove.go", "lastcopy.CheckConsent("},
		"appliance/volumes/volume_replicas.go": {"appliance/volumes/volume_replicas.go", "b.checkConsent("},
		replace + "pool_remove.go":             {replace + "pool_remove.go", "m.checkClosing("},
		replace + "plan_evacuation.go":         {replace + "pool_replace.go", "m.checkConsent("},
	}

	sources := productSources(t)
	for file, source := range sources {
		if _, isKnown := checks[file]; !isKnown && strings.HasPrefix(file, "appliance/") {
			for _, command := range givesUpAPlace.FindAllString(source, -1) {
				t.Errorf("%s uses %s}; call lastcopy.CheckConsent first, and list the file here", file, command)
			}
		}
	}

	for file, check := range checks {
		if !givesUpAPlace.MatchString(sources[file]) || !strings.Contains(sources[check.file], check.call) {
			t.Errorf("expected %s to give up a place after %s) in %s", file, check.call, check.file)
		}
	}
}
