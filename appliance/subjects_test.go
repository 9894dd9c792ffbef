package appliance_test

import (
	"context"
	"crypto/sha256"
	"log/slog"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance"
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/extensions"
)

// idleNode is a node that can only describe its calls.
type idleNode struct{ api.ServerNode }

func (idleNode) CatchUp(context.Context) {}

// Without its loop a subject would still answer its calls, and silently do nothing in the background.
func TestNoSubjectLosesItsLoop(t *testing.T) {
	registry, _ := appliance.ConnectWitness(t, extensions.All)

	var names []string
	for _, loop := range registry.Loops() {
		names = append(names, loop.Name)
	}
	slices.Sort(names)

	want, err := os.ReadFile("testdata/loops.txt")
	if got := strings.Join(names, "\n") + "\n"; got != string(want) {
		t.Errorf("want the loops of testdata/loops.txt (%v), but a witness has these:\n%s", err, got)
	}
}

// TestEveryCallHasAHandler compares the calls that a node serves with the declared ones. A call that is bound twice
// makes api.NewServer panic.
func TestEveryCallHasAHandler(t *testing.T) {
	registry, _ := appliance.ConnectWitness(t, extensions.All)

	server := api.NewServer(api.ServerConfig{Node: idleNode{}, Bindings: registry.Bindings(),
		Log:        slog.New(slog.DiscardHandler),
		AdminToken: func() [sha256.Size]byte { return sha256.Sum256([]byte("admin")) }})
	server.Metrics(http.NotFoundHandler())

	declared, err := os.ReadFile("api/testdata/calls.txt") // A test of that package keeps it complete.
	if err != nil {
		t.Fatal(err)
	}

	for line := range strings.Lines(string(declared)) {
		words := strings.Fields(line)
		method, path := words[0], words[1]
		if words[3] == "role" && !server.Serves(method+" "+path) {
			t.Errorf("%s %s has no handler, want its endpoint registered by a subject", method, path)
		}
	}
}
