package demo

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// TestFreshDir: a second demo removes what the first one has made, and leaves what the user has put there since.
func TestFreshDir(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	err := errors.Join(freshDir(dir), os.MkdirAll(filepath.Join(dir, "node3", "pool"), 0o700),
		os.Mkdir(filepath.Join(dir, "tree"), 0o700), os.WriteFile(filepath.Join(dir, "env"), nil, 0o600),
		os.WriteFile(filepath.Join(dir, "node.qcow2"), nil, 0o600), freshDir(dir))
	if err != nil {
		t.Fatal(err)
	}
	left, _ := filepath.Glob(filepath.Join(dir, "*"))
	if want := []string{filepath.Join(dir, marker), filepath.Join(dir, "node.qcow2")}; !slices.Equal(left, want) {
		t.Errorf("%q is left", left)
	}
	if err := freshDir(filepath.Dir(dir)); !errors.Is(err, ErrFailed) {
		t.Errorf("a directory of somebody else: %v", err)
	}
}
