package ownfile

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// TestReplace: files of others stay as they are, also those with similar names and those behind a link.
func TestReplace(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "token")
	others := []string{file + ".new", file + ".next", filepath.Join(dir, "linked")}
	err := os.Symlink(others[2], file)
	for _, other := range others {
		err = errors.Join(err, os.WriteFile(other, []byte("theirs"), 0o644))
	}
	if err := errors.Join(err, Replace(file, []byte("first")), Replace(file, []byte("ours"))); err != nil {
		t.Fatal(err)
	}
	for _, other := range others {
		if b, err := os.ReadFile(other); string(b) != "theirs" {
			t.Errorf("%s: %q, %v", other, b, err)
		}
	}
	b, _ := os.ReadFile(file)
	if info, err := os.Lstat(file); err != nil || info.Mode() != 0o600 || string(b) != "ours" {
		t.Errorf("%q, %v, %v", b, info, err)
	}
	if err := Replace(dir, nil); err == nil {
		t.Error("a folder was replaced")
	}
	if all, _ := os.ReadDir(dir); len(all) != len(others)+1 {
		t.Errorf("something is left: %v", all)
	}
}
