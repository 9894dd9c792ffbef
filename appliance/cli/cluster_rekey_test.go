package cli

import (
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// TestWaitsForKeys: a node that runs is not to be removed, even if the change of keys waits for it.
func TestWaitsForKeys(t *testing.T) {
	got := waitsForKeys([]string{"a", "b"}, []api.Node{{Name: "a", State: "alive"}, {Name: "b", State: "dead"},
		{Name: "c", State: "dead"}})
	if want := "the former keys hold until it has reached a and b. b is offline, and gets the new ones when it is " +
		"back. If it never comes back: pmsapp node remove b"; got != want {
		t.Errorf("%q", got)
	}
}
