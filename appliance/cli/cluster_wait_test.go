package cli

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// TestInterruptedWait: whoever ends the command early is not told that its time was over.
func TestInterruptedWait(t *testing.T) {
	flags, _ := serveAPI(t, &office{})
	ctx, interrupt := context.WithCancel(t.Context())
	interrupt()
	var out strings.Builder
	status := Run(ctx, append([]string{"cluster", "wait"}, flags...), Streams{In: strings.NewReader(""), Out: &out,
		Err: &out})
	if status != failed || !strings.HasPrefix(out.String(), "pmsapp: interrupted: ") {
		t.Errorf("status %d: %s", status, &out)
	}
}

// TestJoinedMachines: the command waits for a machine that has just joined, and names one that never started. It does
// neither for a machine that was removed, or that has a newer identity.
func TestJoinedMachines(t *testing.T) {
	now := time.Now()
	use := func(name string, ago time.Duration) api.JoinToken {
		return api.JoinToken{Used: &api.TokenUse{Name: name, Time: now.Add(-ago)}}
	}
	tokens := []api.JoinToken{{}, {Used: &api.TokenUse{Node: "a", Name: "a", Time: now}}, {Used: &api.TokenUse{}},
		use("b", 0), use("old", time.Hour), use("new", time.Minute),
		{Used: &api.TokenUse{Name: "renamed", Time: now, Removed: true}}}
	joined := withoutNode(tokens, []api.Node{{Name: "a"}, {Name: "b"}})
	if len(joined) != 2 || joined[0].Name != "old" || joined[1].Name != "new" {
		t.Fatalf("%+v", joined)
	}
	if got := describeStarting(joined, now); got != "new has joined, and has not started as a node yet" {
		t.Error(got)
	}
	if got := describeStarting(joined, now.Add(joinStartTimeout)); got != "" {
		t.Error(got)
	}
	if got := notStarted(joined); len(got) != 2 || !strings.HasPrefix(got[0], "old has joined, but has not started") {
		t.Errorf("%q", got)
	}
}
