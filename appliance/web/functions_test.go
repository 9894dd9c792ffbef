package web

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// TestFunctions runs testdata/functions.mjs, which tests functions of the page that need no browser.
func TestFunctions(t *testing.T) {
	node, err := exec.LookPath("node")
	if err != nil {
		t.Skip("needs node")
	}
	script, err := filepath.Abs("testdata/functions.mjs")
	if err != nil {
		t.Fatal(err)
	}
	page, err := fs.Sub(files, "page")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if err := os.CopyFS(dir, page); err != nil {
		t.Fatal(err)
	}
	// Without this, older versions of node do not take the page's files for modules.
	if err := os.WriteFile(filepath.Join(dir, "package.json"), []byte(`{"type":"module"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	prefixes, err := filepath.Abs("../../systemtest/proxmox/testdata/prefixes.json") // The plugin has the same rules.
	if err != nil {
		t.Fatal(err)
	}
	roles, err := filepath.Abs("../api/testdata/roles.txt")
	if err != nil {
		t.Fatal(err)
	}
	run := exec.CommandContext(t.Context(), node, script, prefixes, roles)
	run.Dir = dir
	if out, err := run.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
