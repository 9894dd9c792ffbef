package admin

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// writePause is the time between two writes of a host that works during a long test. Without it the host would take a
// whole processor.
const writePause = 10 * time.Millisecond

// pmsapp runs a command as an admin does and returns its output.
func pmsapp(t testing.TB, bin, file string, args ...string) (string, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), local.Timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, bin, append(args, "--config", file)...)
	cmd.Stdin = strings.NewReader("")
	out, err := cmd.CombinedOutput()
	if strings.Contains(string(out), "panic:") || strings.Contains(string(out), "goroutine ") {
		t.Errorf("pmsapp %s: %s", strings.Join(args, " "), out)
	}
	return string(out), err
}

// refused runs a command that must fail. Its output must contain all of the words.
func refused(t testing.TB, bin, file string, args []string, words ...string) {
	t.Helper()
	out, err := pmsapp(t, bin, file, args...)
	if err == nil {
		t.Errorf("pmsapp %s succeeded: %s", strings.Join(args, " "), out)
	}
	for _, w := range words {
		if !strings.Contains(out, w) {
			t.Errorf("pmsapp %s does not say %q: %s", strings.Join(args, " "), w, out)
		}
	}
}

// declined runs a command at a terminal and answers its question with no. It returns what the terminal has shown.
func declined(t *testing.T, bin, file string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), local.Timeout)
	defer cancel()
	command := strings.Join(append([]string{bin}, args...), " ") + " --config " + file
	cmd := exec.CommandContext(ctx, "script", "-qec", command, "/dev/null")
	cmd.Env = append(cmd.Environ(), "PMSAPP_ACCEPT=")
	cmd.Stdin = strings.NewReader("n\n")
	out, err := cmd.CombinedOutput()
	if err == nil || !strings.Contains(string(out), "nothing was done") {
		t.Errorf("pmsapp %s did not ask, or did it all the same: %s, %v", strings.Join(args, " "), out, err)
	}
	return string(out)
}

// create makes a volume with the command "volume create". On a busy machine the leader may lose contact with a node
// for a moment, and then has no place for a replica there. So a refused command is repeated.
func create(c *testsite.Site, args ...string) {
	c.T.Helper()
	c.Await("a volume", func(context.Context) (bool, error) {
		out, err := pmsapp(c.T, c.Binary, c.Nodes[0].File, append([]string{"volume", "create"}, args...)...)
		return err == nil, errors.New(out)
	})
}

// serialTest makes testscript run a script at once. As a parallel test, each script would queue behind all other tests
// of the package, while its cluster keeps running beside theirs.
type serialTest struct{ *testing.T }

func (serialTest) Parallel() {}

// Verbose is false, so that a failure shows only the failed part of its script.
func (serialTest) Verbose() bool { return false }

func (t serialTest) Run(name string, script func(testscript.T)) {
	t.T.Run(name, func(t *testing.T) { script(serialTest{t}) })
}

// TestScripts runs the scripts in testdata, one after the other, on a cluster of two storage nodes and a witness.
func TestScripts(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts daemons")
	}
	bin := program.Build(t)
	c := testsite.New(t, testsite.Options{Binary: bin, Nodes: 3, Witness: true, NFS: true})

	setup := func(e *testscript.Env) error {
		e.Setenv("PATH", filepath.Dir(bin)+":"+os.Getenv("PATH"))
		e.Setenv("PMSAPP_CONFIG", c.Nodes[0].File)
		e.Setenv("PMSAPP_ACCEPT", os.Getenv("PMSAPP_ACCEPT")) // harms_test.go has the refusals
		e.Setenv("TOKEN", c.TokenFile())
		e.Setenv("NFS1", c.Nodes[0].Config.Address.NFS)
		for i, n := range c.Nodes {
			e.Setenv(fmt.Sprintf("API%d", i+1), n.Config.Address.API)
			e.Setenv(fmt.Sprintf("PORTAL%d", i+1), n.Config.Address.Portal)
			e.Setenv(fmt.Sprintf("CLUSTER%d", i+1), n.Config.Address.Cluster)
			e.Setenv(fmt.Sprintf("DIR%d", i+1), filepath.Dir(n.File))
		}
		// The configuration files in a script have variables for the cluster's addresses and directories. They are
		// replaced here.
		files, err := filepath.Glob(filepath.Join(e.WorkDir, "*.toml"))
		if err != nil {
			return err
		}
		for _, f := range files {
			b, err := os.ReadFile(f)
			if err == nil {
				err = os.WriteFile(f, []byte(os.Expand(string(b), e.Getenv)), 0o600)
			}
			if err != nil {
				return err
			}
		}
		return nil
	}

	// The order matters. snapshots.txtar runs last, because it leaves a locked snapshot in the trash. volumes.txtar
	// runs after clones.txtar, because it adds a small pool that has no space for clones.
	for _, name := range []string{"config", "check", "classes", "clones", "volumes", "tokens", "tune", "people",
		"shares", "files", "trash", "hosts", "servers", "schedules", "snapshots"} {
		// The scripts say that node1 leads. On a busy machine another node may have been elected by now.
		c.Must(program.RetryOnConflict(t.Context(), func(ctx context.Context) error {
			return c.Client().Transfer(ctx, "node1")
		}))

		testscript.RunT(serialTest{t}, testscript.Params{Files: []string{"testdata/" + name + ".txtar"}, Setup: setup,
			Cmds: map[string]func(*testscript.TestScript, bool, []string){"nfs": nfsCommand}})
		if t.Failed() {
			return // The next scripts would fail at what this one has left behind.
		}
	}

	c.AwaitStatus("no warning after all scripts", func(s api.Status) bool { return len(program.Alerts(s)) == 0 })
}
