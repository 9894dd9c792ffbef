package systemd

import (
	"bytes"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// TestStopOwnUnit: after a shutdown of the cluster the node stops its unit if the service manager would restart it, and
// only if the unit's main process is this one.
func TestStopOwnUnit(t *testing.T) {
	refused := errors.New("access denied")
	const own = "0::/system.slice/pmsapp.service\n"
	for name, c := range map[string]struct {
		cgroup, shown string
		stop          error
		want          string // the commands that are run
	}{
		"restarts always":         {own, "Restart=always\nMainPID=7\n", nil, "show stop"},
		"restarts after success":  {own, "Restart=on-success\nMainPID=7\n", nil, "show stop"},
		"restarts after failures": {own, "Restart=on-failure\nMainPID=7\n", nil, "show"},
		"of another process":      {own, "Restart=always\nMainPID=77\n", nil, "show"},
		"cgroups of version 1": {"5:cpu:/x\n1:name=systemd:/system.slice/pmsapp.service\n",
			"Restart=always\nMainPID=7\n",
			nil, "show stop"},
		"a shell": {"0::/user.slice/user-0.slice/session-3.scope\n", "", nil, ""},
		"may not": {own, "Restart=always\nMainPID=7\n", refused, "show stop"},
	} {
		t.Run(name, func(t *testing.T) {
			var did []string
			err := stopOwnUnit(t.Context(), c.cgroup, 7, func(_ context.Context, args ...string) (string, error) {
				did = append(did, args[0])
				if args[len(args)-1] != "pmsapp.service" {
					t.Error(args)
				}
				if args[0] == "stop" {
					return "", c.stop
				}
				return c.shown, nil
			})
			if got := strings.Join(did, " "); got != c.want || !errors.Is(err, c.stop) {
				t.Errorf("%q, %v", got, err)
			}
		})
	}
}

// TestStartsAreNotTooMany: five starts that fail at once take longer than ten seconds.
func TestStartsAreNotTooMany(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		for range 5 {
			AwaitMinLifetime(t.Context(), time.Now())
			time.Sleep(time.Second) // in virtual time: RestartSec
		}
		if d := time.Since(began); d <= 10*time.Second {
			t.Error("five starts within", d)
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		began = time.Now()
		if AwaitMinLifetime(ctx, began); time.Since(began) != 0 {
			t.Error("a node that is stopped waits")
		}
	})
}

// TestUnitFile: the packaged unit gives the node enough time to stop, restarts it only after failures, without a limit,
// and is accepted by systemd.
func TestUnitFile(t *testing.T) {
	const file = "../../../packaging/systemd/pmsapp.service"
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{"Restart=on-failure", "StartLimitIntervalSec=0", "TimeoutStopSec=30",
		"OOMPolicy=continue"} {
		if !strings.Contains(string(b), "\n"+line+"\n") {
			t.Error("it does not say", line)
		}
	}
	if StopLimit >= 30*time.Second {
		t.Error("it is killed before it says what it waits for")
	}
	analyze, err := exec.LookPath("systemd-analyze")
	if err != nil {
		t.Skip("no systemd-analyze here")
	}
	copied := filepath.Join(t.TempDir(), "pmsapp.service") // the unit must name a program that exists
	b = bytes.ReplaceAll(b, []byte("/usr/local/bin/pmsapp"), []byte("/bin/true"))
	if err := os.WriteFile(copied, b, 0o600); err != nil {
		t.Fatal(err)
	}
	out, err := exec.CommandContext(t.Context(), analyze, "verify", copied).CombinedOutput()
	if err != nil || len(out) > 0 {
		t.Errorf("%v: %s", err, out)
	}
}
