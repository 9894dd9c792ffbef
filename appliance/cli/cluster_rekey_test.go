package cli

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// slowKeys answers like a cluster whose change of keys takes an hour: it waits for node2 and node3, and after a
// minute for node3 alone.
type slowKeys struct{ begun time.Time }

func (s slowKeys) Keys(context.Context) (api.Keys, error) {
	switch took := time.Since(s.begun); {
	case took < time.Minute:
		return api.Keys{Changing: true, Waits: []string{"node2", "node3"}}, nil
	case took < time.Hour:
		return api.Keys{Changing: true, Waits: []string{"node3"}}, nil
	}
	return api.Keys{}, nil
}

// TestAwaitKeys: the command says once which nodes a change of keys is waiting for, and says it again when they
// change.
func TestAwaitKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var printed []string
		c := slowKeys{time.Now()}
		k, err := awaitKeys(t.Context(), c, api.Keys{Changing: true}, func(w string) { printed = append(printed, w) })
		if err != nil || k.Changing || !slices.Equal(printed, []string{"node2, node3", "node3"}) {
			t.Fatal(k, err, printed)
		}
	})
}

// TestWaitsForKeys: a node that runs is not to be removed, even if the change of keys waits for it.
func TestWaitsForKeys(t *testing.T) {
	got := waitsForKeys("a, b", []api.Node{{Name: "a", State: "alive"}, {Name: "b", State: "dead"},
		{Name: "c", State: "dead"}})
	if want := "Waiting for a, b. The former keys hold until then. b is offline, and gets the new ones when it is " +
		"back. If it never comes back: pmsapp node remove b."; got != want {
		t.Errorf("%q", got)
	}
}
