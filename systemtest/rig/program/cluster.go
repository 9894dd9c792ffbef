package program

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/cli/local"
)

// Cluster starts a cluster of daemons that ends with the test. If cfg has no Binary, it builds the program; if it has
// no Dir, it uses a temporary one. The test fails if a node has logged a panic. If the test fails, the end of each
// node's log is printed.
func Cluster(t testing.TB, cfg local.Config) *local.Cluster {
	t.Helper()
	if cfg.Log = slog.New(slog.DiscardHandler); cfg.Binary == "" {
		cfg.Binary = Build(t)
	}
	if cfg.Dir == "" {
		cfg.Dir = t.TempDir()
	}
	cfg.Thrifty = true
	c, err := local.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		c.Close()
		for _, n := range c.Nodes {
			b, err := os.ReadFile(n.Log)
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				t.Error(err)
			}
			if i := strings.Index(string(b), "panic"); i >= 0 {
				t.Errorf("the log of %s: %s", n.Name, b[i:min(i+6000, len(b))])
			}
			if t.Failed() {
				t.Logf("%s:\n%s", n.Name, n.Tail(40))
			}
		}
	})
	if err := c.Form(t.Context()); err != nil {
		t.Fatal(err)
	}
	return c
}
