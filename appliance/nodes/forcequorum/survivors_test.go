package forcequorum

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

func TestSurvivorsOutlastARestartUntilTheyHaveRejoined(t *testing.T) {
	dir := t.TempDir()
	expect := func(when string, err error, want ...string) {
		t.Helper()

		got := new(Survivors).Names(dir)
		if err != nil || !slices.Equal(got, want) {
			t.Fatalf("%s: expected the survivors %q, got %q and the error %v", when, want, got, err)
		}
	}

	var s Survivors
	expect("with a corrupt file", os.WriteFile(filepath.Join(dir, survivorsFile), []byte(`["a", 1`), 0o600))
	expect("after one has stopped", errors.Join(s.Add(dir, []string{"c", "b"}), s.Add(dir, []string{"c"})), "b", "c")

	st := catalog.Empty()
	st.Nodes[ids.Node{2}], st.Nodes[ids.Node{3}] = catalog.Node{Name: "b"}, catalog.Node{Name: "c"}
	st.Former = []ids.Node{{3}}
	expect("after one has rejoined", s.Prune(dir, st), "c")

	st.Former = nil
	expect("after both have rejoined", s.Prune(dir, st))
}
