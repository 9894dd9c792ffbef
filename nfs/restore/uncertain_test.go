package restore

import (
	"testing"

	"github.com/pmsapp/pmsapp/internal/filetree"
)

func TestUncertainFilesAreReplacedAndNeverContinued(t *testing.T) {
	w := newWorld(t)
	w.write("file", "its own bytes")
	want := dump(t, w)["file"]
	past := w.past()

	old, err := find(past, "file")
	w.must(err)
	w.write(destination{}.temporary(old.Ref).name, "its")

	w.v.mu.Lock()
	w.v.tree = w.v.tree.WithUncertainFiles(filetree.Proof{})
	w.v.mu.Unlock()

	cfg := w.from(past)
	cfg.IsSoleWriter = true
	if report, err := Run(t.Context(), cfg); err != nil || report.Files != 1 {
		t.Fatalf("expected one restored file, got %+v (%v)", report, err)
	}
	if got := dump(t, w)["file"]; got != want {
		t.Errorf("expected %s, got %s", want, got)
	}
}
