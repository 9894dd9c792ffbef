package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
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
	for method := range strings.FieldsSeq(string(recorded)) {
		if c.handler(method) == nil {
			t.Errorf("the call %q has no handler, want one", method)
		}
	}
}

func TestCallWithoutAHandlerGetsALateOne(t *testing.T) {
	echo := func(_ context.Context, _ ids.Node, body json.RawMessage) (any, error) { return body, nil }

	c := &Cluster{mu: make(chanMutex, 1)}
	c.cfg.LateHandler = func(_ context.Context, method string) (Handler, error) {
		if method == "early" {
			return nil, errors.New("the node is starting")
		}

		return map[string]Handler{"echo": echo}[method], nil
	}

	for method, want := range map[string]string{
		"echo":  "7",
		"early": "the node is starting",
		"other": `the call "other" is not known here`,
	} {
		out := respond(t.Context(), ids.Node{}, rpcMessage{Method: method, Body: []byte("7")}, c.handler)
		if got := string(out.Body) + out.Error; got != want {
			t.Errorf("the call %q is answered with %q, want %q", method, got, want)
		}
	}
}
