package cli

import (
	"errors"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

func TestTokenForAFullClusterIsRefusedOnlyToAPerson(t *testing.T) {
	nodes := make([]api.Node, catalog.MaxNodes)

	_, err := judgeNewNode(nodes, true)
	var refusal *api.Error
	if !errors.As(err, &refusal) {
		t.Fatalf("expected a refusal, got %v", err)
	}

	note, err := judgeNewNode(nodes, false)
	if err != nil {
		t.Errorf("expected a token for a script, got %v", err)
	}

	for _, text := range []string{refusal.Hint, note} {
		for _, want := range []string{"pmsapp node drain", "pmsapp node remove", "reinstalled"} {
			if !strings.Contains(text, want) {
				t.Errorf("expected %q in %q", want, text)
			}
		}
	}

	nodes[3].State = api.NodeNotJoined
	note, err = judgeNewNode(nodes, true)
	if note != "" || err != nil {
		t.Errorf("expected a token for a former node, got %q and %v", note, err)
	}
}

func TestTokenNotesThatEvenVotesDoNotHelp(t *testing.T) {
	for size := 1; size < catalog.MaxNodes; size++ {
		note, err := judgeNewNode(make([]api.Node, size), true)

		want := size == 3 || size == 5
		if err != nil || strings.Contains(note, "survive no more failures") != want {
			t.Errorf("%d nodes: expected a note: %v; got %q and %v", size, want, note, err)
		}
	}
}
