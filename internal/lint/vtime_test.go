package lint

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

// TestVirtualTime checks that all bubbles are made by package vtime, which says why.
func TestVirtualTime(t *testing.T) {
	direct := []byte("synctest." + "Test(")
	var found []string
	err := filepath.WalkDir("../..", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || filepath.Ext(path) != ".go" {
			return err
		}
		src, err := os.ReadFile(path)
		if bytes.Contains(src, direct) {
			found = append(found, path)
		}
		return err
	})
	if err != nil || len(found) != 1 || found[0] != "../../internal/vtime/vtime.go" {
		t.Errorf("call vtime.Test instead of synctest.Test: %v (%v)", found, err)
	}
}
