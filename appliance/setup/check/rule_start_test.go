package check

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/extensions"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/appliance/setup/bootstrap"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/porttest"
)

// The outcomes of a start that the log tells. Without its catalog a node would wait a minute for a leader, and fail.
var errRuns, errLost = errors.New("node runs"), errors.New("the catalog on this node's disk was lost")

// untilOutcome is a log that stops its node as soon as the outcome of the start is known.
type untilOutcome context.CancelCauseFunc

func (stop untilOutcome) Write(b []byte) (int, error) {
	for outcome, line := range map[error]string{errRuns: `msg="node runs"`, errLost: "disk was lost"} {
		if bytes.Contains(b, []byte(line)) {
			stop(outcome)
		}
	}
	return len(b), nil
}

// starts runs the node of a configuration file until it has started, or has failed to.
func starts(t *testing.T, file string) error {
	ctx, stop := context.WithCancelCause(t.Context())
	defer stop(nil)
	err := appliance.Serve(ctx, file, untilOutcome(stop),
		func(context.Context) warning.Findings { return warning.Findings{} }, extensions.All)
	if errors.Is(context.Cause(ctx), errRuns) {
		return nil
	}
	return errors.Join(err, context.Cause(ctx))
}

// TestCheckAgreesWithStart damages each file of a state directory in turn. The check has an error exactly if the node
// does not start, and the node starts without the files that it can make again.
func TestCheckAgreesWithStart(t *testing.T) {
	if testing.Short() {
		t.Skip("it starts a node dozens of times")
	}
	t.Parallel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir, kept := filepath.Join(t.TempDir(), "node"), t.TempDir()
	state, file := filepath.Join(dir, "state"), filepath.Join(t.TempDir(), "pmsapp.toml")
	must(errors.Join(os.MkdirAll(state, 0o700), os.Mkdir(dir+"/pool", 0o700)))
	port := func() string { return porttest.Reserve(t, "127.0.0.1") }
	must(os.WriteFile(file, fmt.Appendf(nil, "name = 'node1'\nstate = '%s'\npools = ['%s/pool']\n[address]\n"+
		"cluster = '%s'\napi = '%s'\nportal = '%s'\n", state, dir, port(), port(), port()), 0o600))
	c, err := config.Load(file)
	must(err)
	_, err = bootstrap.Init(t.Context(), c, nil)
	must(errors.Join(err, starts(t, file), os.CopyFS(kept, os.DirFS(dir))))

	optional := []string{"pools.places", "group", "known", "growth", "served", "names", "node.token", "web.pem",
		"admin.token", "removed", "audit.pending"}
	names := append([]string{"pools.removed", "copied", "anew"}, optional...) // a sound node lacks some of them
	entries, err := os.ReadDir(state)
	must(err)
	for _, e := range entries {
		if !e.IsDir() && !slices.Contains(names, e.Name()) {
			names = append(names, e.Name())
		}
	}
	for _, name := range names {
		path := filepath.Join(state, name)
		was, _ := os.ReadFile(filepath.Join(kept, "state", name))
		for how, damage := range map[string]func() error{
			"empty":       func() error { return os.WriteFile(path, nil, 0o600) },
			"overwritten": func() error { return os.WriteFile(path, bytes.Repeat([]byte{1}, max(len(was), 9)), 0o600) },
			"unreadable":  func() error { return errors.Join(os.RemoveAll(path), os.Mkdir(path, 0o700)) },
		} {
			must(errors.Join(os.RemoveAll(dir), os.CopyFS(dir, os.DirFS(kept)), damage()))
			f := Facts{Config: c}
			f.Node.Cluster, f.Node.Witness, f.Node.Err = cluster.PeekIdentity(state)
			f.Start = startOf(f)
			findings := Report{Findings: append(f.checkIdentity(), f.checkStart()...)}
			err := starts(t, file)
			if (err != nil) != (findings.Errors() > 0) || err != nil && slices.Contains(optional, name) {
				t.Errorf("%s is %s: the start says %v, and the check %+v", name, how, err, findings.Findings)
			}
		}
	}
}

// TestOwners: the check, which root runs, names a pool that the user of the service cannot open, and the command.
func TestOwners(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root, to give files away")
	}
	const service, daemon, orphan = 2, 1, 64123
	for uid, want := range map[int]Severity{service: "", 0: "", daemon: Error, orphan: Warning} {
		pool := t.TempDir()
		superblock := filepath.Join(pool, "pmsapp-pool")
		if err := errors.Join(os.WriteFile(superblock, nil, 0o600), os.Chown(superblock, uid, uid)); err != nil {
			t.Fatal(err)
		}
		f := sound()
		f.Start.Owners = foreignOwners(f.Config, []Pool{{Path: pool}}, service)
		all := Judge(f)
		if (len(all) == 0) != (want == "") || want != "" && (all[0].Severity != want ||
			!strings.Contains(all[0].Do, "chown -R ") || !strings.HasSuffix(all[0].Do, pool)) {
			t.Errorf("a pool of %d: %+v", uid, all)
		}
	}
}
