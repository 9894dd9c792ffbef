// Package program builds pmsapp and starts clusters of it, for tests with real daemons.
package program

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
)

// Build builds the program in the same way as a release. The result stays in the directory bin of the repository. As
// go build does nothing if it is up to date, all tests together link it only once.
func Build(t testing.TB) string { return keep(t, "pmsapp", pmsapp, shipped()) }

// BuildRace builds the program with the race detector, and keeps it in the same way. It has the tag of the unit tests
// in `make race`, so that nothing is compiled twice.
func BuildRace(t testing.TB) string {
	return keep(t, "race/pmsapp", pmsapp, []string{"CGO_ENABLED=1"}, "-race", "-tags=testing")
}

// BuildDisks builds the program that serves disks whose power can fail (systemtest/rig/powerdisk), and keeps it in the
// same way.
func BuildDisks(t testing.TB) string {
	return keep(t, "disks", "github.com/pmsapp/pmsapp/systemtest/rig/powerdisk/serve", shipped())
}

// BuildChanged builds the program with a changed source file: text, which the file must contain exactly once, is
// replaced with with.
func BuildChanged(t testing.TB, file, text, with string) string {
	t.Helper()
	return BuildWith(t, Change{file, text, with})
}

// Change replaces Text, which the source file File must contain exactly once, with With.
type Change struct{ File, Text, With string }

// BuildWith builds the program with several changes, each in another file.
func BuildWith(t testing.TB, changes ...Change) string {
	t.Helper()
	return buildFrom(t, changed(t, changes))
}

// changed returns the contents of the changed files, by their absolute paths.
func changed(t testing.TB, changes []Change) map[string]string {
	t.Helper()
	sources := map[string]string{}
	for _, c := range changes {
		file, err := filepath.Abs(c.File)
		if err != nil {
			t.Fatal(err)
		}
		source := read(t, file)
		if n := strings.Count(source, c.Text); n != 1 {
			t.Fatalf("%s has the text that is to be changed %d times: %s", file, n, c.Text)
		}
		sources[file] = strings.Replace(source, c.Text, c.With, 1)
	}
	return sources
}

func read(t testing.TB, file string) string {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// buildFrom builds the program with these contents in the place of the files with these absolute paths.
func buildFrom(t testing.TB, sources map[string]string) string {
	t.Helper()
	dir, replaced := t.TempDir(), map[string]string{}
	write := func(name string, content []byte) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	for file, source := range sources {
		replaced[file] = write(strconv.Itoa(len(replaced))+".go", []byte(source))
	}
	list, err := json.Marshal(map[string]any{"Replace": replaced})
	if err != nil {
		t.Fatal(err)
	}
	return build(t, filepath.Join(dir, "pmsapp"), pmsapp, shipped(), "-overlay", write("overlay.json", list))
}

// pmsapp is the package of the program.
const pmsapp = "github.com/pmsapp/pmsapp/cmd/pmsapp"

// shipped returns the environment variables for building a release.
func shipped() []string { return []string{"CGO_ENABLED=0"} }

// kept has the programs that this process has already built or checked. Its mutex is held while one is built.
var kept = struct {
	sync.Mutex
	made map[string]bool
}{made: map[string]bool{}}

// keep builds a program in the repository's directory bin, at most once in a process. Tests of several packages may
// need the same program at the same time. The first one builds it while the others wait, so that none starts an
// incomplete file.
func keep(t testing.TB, name, pkg string, env []string, flags ...string) string {
	t.Helper()
	bin := filepath.Join(top(t), "bin/test", name)
	kept.Lock()
	defer kept.Unlock()
	if kept.made[bin] {
		return bin
	}
	if err := os.MkdirAll(filepath.Dir(bin), 0o755); err != nil {
		t.Fatal(err)
	}
	lock, err := os.OpenFile(bin+".lock", os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		t.Fatal(err)
	}
	build(t, bin, pkg, env, flags...)
	kept.made[bin] = true
	return bin
}

// build builds a program at the path bin. It has no tables for debuggers, which would take half of the linker's time.
func build(t testing.TB, bin, pkg string, env []string, flags ...string) string {
	t.Helper()
	cmd := exec.Command("go", append(append([]string{"build", "-ldflags=-w"}, flags...), "-o", bin, pkg)...)
	cmd.Env = append(os.Environ(), env...)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("building %s: %v\n%s", pkg, err, out)
	}
	return bin
}

// top returns the repository's top folder, which has go.mod.
func top(t testing.TB) string {
	t.Helper()
	dir, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	for ; dir != "/"; dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
	}
	t.Fatal("the test does not run within the repository")
	return ""
}
