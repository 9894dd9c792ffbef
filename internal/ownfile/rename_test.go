package ownfile

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestRootRemovesAndRenamesNothingBehindALink(t *testing.T) {
	link := linkedPool(t, 4711, 0)
	file := filepath.Join(link, "pool")
	must(t, os.WriteFile(file+".new", []byte("new"), 0o600))

	for name, err := range map[string]error{"Remove": Remove(file), "Commit": Commit(file)} {
		if !errors.Is(err, errLeadsOut) {
			t.Errorf("%s: expected a refusal of the link, got %v", name, err)
		}
	}

	got, err := os.ReadFile(file)
	if err != nil || len(got) > 0 {
		t.Errorf("expected the empty file behind the link to stay, got %q and %v", got, err)
	}
}

func TestRootRemovesAndRenamesInTheDaemonsDirectory(t *testing.T) {
	file := filepath.Join(linkedPool(t, 4711, 4711), "pool")
	must(t, os.WriteFile(file+".new", []byte("new"), 0o600), Commit(file))

	got, err := os.ReadFile(file)
	if string(got) != "new" {
		t.Errorf("expected the new content, got %q and %v", got, err)
	}

	must(t, Remove(file))

	for _, absent := range []string{file, filepath.Join(file, "below")} {
		err := Remove(absent)
		if !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%s: expected os.ErrNotExist, got %v", absent, err)
		}
	}
}
