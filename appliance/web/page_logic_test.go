package web

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// TestPageLogic runs the unit tests in the directory pagetest.
func TestPageLogic(t *testing.T) {
	node, err := exec.LookPath("node")
	if err != nil {
		t.Skip("needs node")
	}

	// Go repeats a cached test only if a file has changed that the test's own process has looked at.
	for _, input := range []string{"pagetest", "testdata/tasks.txt", "../api/openapi.txt", "../../docs/CLI.md"} {
		err := filepath.WalkDir(input, func(name string, _ fs.DirEntry, _ error) error {
			_, err := os.Stat(name)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}

	run := exec.CommandContext(t.Context(), node, "--test", "--test-reporter=dot", "pagetest/*.test.mjs")
	if out, err := run.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
