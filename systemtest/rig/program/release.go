package program

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// Release builds the program at a commit of this repository's history. If the clone does not have that commit, the
// test is skipped.
func Release(t testing.TB, commit string) string {
	t.Helper()
	root, err := exec.Command("git", "rev-parse", "--show-toplevel").Output()
	if err != nil {
		t.Skip("this is no git checkout, so there is no release to compare with")
	}
	top := strings.TrimSpace(string(root))
	if exec.Command("git", "-C", top, "cat-file", "-e", commit+"^{commit}").Run() != nil {
		t.Skipf("this clone does not have commit %s: git fetch --unshallow", commit)
	}
	dir, bin := t.TempDir(), filepath.Join(t.TempDir(), "pmsapp-"+commit)
	for _, c := range []*exec.Cmd{
		exec.Command("git", "-C", top, "archive", "--output", filepath.Join(dir, "source.tar"), commit),
		exec.Command("tar", "-xf", filepath.Join(dir, "source.tar"), "-C", dir),
		// With -trimpath the build cache is used, wherever dir is.
		exec.Command("go", "build", "-trimpath", "-ldflags=-w", "-o", bin, "./cmd/pmsapp"),
	} {
		if c.Args[0] == "go" {
			c.Dir, c.Env = dir, append(c.Environ(), "CGO_ENABLED=0", "GOWORK=off")
		}
		if out, err := c.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", strings.Join(c.Args, " "), err, out)
		}
	}
	return bin
}
