package web

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// TestFunctions tests functions of the page that need no browser.
func TestFunctions(t *testing.T) {
	// The plugin has the same rules for prefixes.
	runScript(t, "testdata/functions.mjs", "../../systemtest/proxmox/testdata/prefixes.json",
		"../api/testdata/roles.txt")
}

func TestFormsReadValuesAsTheNodesDo(t *testing.T) {
	runScript(t, "testdata/values.mjs", "../../internal/input/testdata/examples.json")
}

// TestLists tests what decides the lines of a list, and what joins the disks of a guest.
func TestLists(t *testing.T) { runScript(t, "testdata/lists.mjs") }

func TestEachChangeShowsAtOnce(t *testing.T) {
	runScript(t, "testdata/changes.mjs", "testdata/controls.txt")
}

func TestRansomwareGuideLeadsToAnIntactSnapshotAndEndsAllHolds(t *testing.T) {
	runScript(t, "testdata/ransomware.mjs")
}

func TestImagesAreEncodedAsTheNodesExpect(t *testing.T) { runScript(t, "testdata/images.mjs") }

// TestEachWarningHasARemedy fails for a kind of warning for which the page has neither a button nor steps.
func TestEachWarningHasARemedy(t *testing.T) {
	runScript(t, "testdata/remedies.mjs", "../health/testdata/alerts.txt", "../health/testdata/guidance.txt")
}

// TestAPICoverage fails for a call of the REST interface that the page cannot make, unless testdata/uncalled.txt has
// the reason. testdata/controls.txt names the control of each change.
func TestAPICoverage(t *testing.T) {
	runScript(t, "testdata/calls.mjs", "../api/testdata/roles.txt", "testdata/uncalled.txt", "testdata/controls.txt")
}

// TestEachTaskOfTheManualHasAControlOrAReason checks the sections of the manual's groups Operate and Protect,
// and of the pages HOSTS, SHARES, MIGRATE, RESTORE and RECOVERY.
func TestEachTaskOfTheManualHasAControlOrAReason(t *testing.T) {
	runScript(t, "testdata/tasks.mjs", "../../docs", "testdata/tasks.txt")
}

func TestEachTaskOfTheManualNamesItsControlBeforeItsCommand(t *testing.T) {
	runScript(t, "testdata/task_controls.mjs", "../../docs", "testdata/tasks.txt")
}

// runScript runs Node.js in a copy of the page's files. paths names the script, and the files that it gets.
func runScript(t *testing.T, paths ...string) {
	t.Helper()
	node, err := exec.LookPath("node")
	if err != nil {
		t.Skip("needs node")
	}
	for i := range paths {
		if paths[i], err = filepath.Abs(paths[i]); err != nil {
			t.Fatal(err)
		}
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

	// The page opens a channel to its other tabs, and a real one would keep the process alive.
	const noChannel = "--import=data:text/javascript,globalThis.BroadcastChannel=class{}"

	run := exec.CommandContext(t.Context(), node, append([]string{noChannel}, paths...)...)
	run.Dir = dir
	if out, err := run.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
