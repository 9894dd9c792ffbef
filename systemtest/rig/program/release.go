package program

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// Release builds the program at a commit of this repository's history. If the clone does not have that commit, the
// test is skipped. A commit never changes, so its program stays in the user's cache directory, for all later tests
// of all checkouts.
func Release(t testing.TB, commit string) string {
	t.Helper()
	root, err := exec.Command("git", "rev-parse", "--show-toplevel").Output()
	if err != nil {
		t.Skip("this is no git checkout, so there is no release to compare with")
	}
	top := strings.TrimSpace(string(root))
	id, err := exec.Command("git", "-C", top, "rev-parse", "--verify", "--short=12", commit+"^{commit}").Output()
	if err != nil {
		t.Skipf("this clone does not have commit %s: git fetch --unshallow", commit)
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		t.Fatal(err)
	}
	return buildOnceAt(t, filepath.Join(cache, "pmsapp/releases", "pmsapp-"+strings.TrimSpace(string(id))),
		func(bin string) {
			if _, err := os.Stat(bin); err == nil {
				return
			}
			Build(t) // Then the build cache has the libraries, and only the release's own packages are compiled.
			dir := t.TempDir()
			for _, c := range []*exec.Cmd{
				exec.Command("git", "-C", top, "archive", "--output", filepath.Join(dir, "source.tar"), commit),
				exec.Command("tar", "-xf", filepath.Join(dir, "source.tar"), "-C", dir),
			} {
				if out, err := c.CombinedOutput(); err != nil {
					t.Fatalf("%s: %v\n%s", strings.Join(c.Args, " "), err, out)
				}
			}
			// With -trimpath the build cache is used, wherever dir is.
			r := recipe{pkg: "./cmd/pmsapp", dir: dir, env: []string{"GOWORK=off"},
				flags: []string{"-trimpath"}, fastCompile: true}
			if err := os.Rename(r.build(t, bin+".new"), bin); err != nil {
				t.Fatal(err)
			}
		})
}
