package advice

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/loop"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
)

const (
	mib      = 1 << 20
	hostName = "iqn.2026-11.test:host"
)

// site is a cluster, and the shell of its admin on node1.
type site struct {
	*local.Cluster
	t *testing.T

	input string // what the admin types when a command asks for something
}

func newSite(t *testing.T, cfg local.Config) *site {
	return &site{Cluster: program.Cluster(t, cfg), t: t}
}

// newSiteWithPool starts a single node.
func newSiteWithPool(t *testing.T, pool string) *site {
	return newSite(t, local.Config{Nodes: 1, NFS: true,
		Change: func(_ int, cfg *config.Config) { cfg.Pools = []string{pool} }})
}

// newDisk returns the path of a blank block device.
func newDisk(t *testing.T, size int64) string {
	dir := t.TempDir()
	return loop.New(t, filepath.Join(dir, "disk"), filepath.Join(dir, "image"), size).Path
}

// newDirectory returns an empty directory that lasts as long as the nodes.
func (s *site) newDirectory() string {
	dir, err := os.MkdirTemp(filepath.Dir(s.Nodes[0].File), "new")
	s.must(err)

	return dir
}

func (s *site) must(err error) {
	s.t.Helper()

	if err != nil {
		s.t.Fatal(err)
	}
}

// try gives a line with one command to the shell, and returns all that it prints.
func (s *site) try(ctx context.Context, line string) (string, error) {
	shell := exec.CommandContext(ctx, "sh", "-c", `pmsapp() { exec "$PROGRAM" "$@"; }; `+line)
	shell.Env = append(os.Environ(), "PROGRAM="+program.Build(s.t), "PMSAPP_CONFIG="+s.Nodes[0].File)
	shell.Stdin = strings.NewReader(s.input)

	out, err := shell.CombinedOutput()
	if err != nil {
		return string(out), fmt.Errorf("%w: %s", err, out)
	}

	return string(out), nil
}

// run repeats a line until it succeeds, because on a busy machine a node may be out of reach for a moment.
func (s *site) run(line string) (out string) {
	s.t.Helper()

	s.must(local.Wait(s.t.Context(), line, local.Timeout, func(ctx context.Context) (done bool, err error) {
		out, err = s.try(ctx, line)
		return err == nil, err
	}))

	return out
}

// await waits for a status. Unlike WaitStatus, it accepts that a removed node has ended.
func (s *site) await(what string, holds func(api.Status) bool) (status api.Status) {
	s.t.Helper()

	err := local.Wait(s.t.Context(), what, 2*local.Timeout, func(ctx context.Context) (done bool, err error) {
		status, err = s.Client().Status(ctx, false)
		return err == nil && holds(status), err
	})
	if err != nil {
		s.t.Fatalf("expected %s, got %v, with this status:\n%s", what, err, s.run("pmsapp status"))
	}

	return status
}

// createDisk creates a volume with one replica, and exports it to the host.
func (s *site) createDisk(volume string, mebibytes int) {
	s.run(fmt.Sprintf("pmsapp volume create %s --size %dM --replicas 1", volume, mebibytes))
	s.run("pmsapp lun export " + volume + " --initiator " + hostName)
}

// write fills the beginning of a volume with a letter. It stops at the first error.
func (s *site) write(volume string, letter byte, mebibytes int64) error {
	disk, err := initiator.OpenDisk(s.t.Context(), initiator.DiskConfig{Portals: []string{s.Virtual},
		Initiator: hostName, Target: targets.TargetName(volume), LUN: targets.DefaultLUN,
		Log: slog.New(slog.DiscardHandler)})
	s.must(err)
	defer disk.Close()

	for at := int64(0); at < mebibytes && err == nil; at++ {
		err = disk.WriteAt(s.t.Context(), bytes.Repeat([]byte{letter}, mib), at*mib)
	}

	return err
}

// writeUntilFull is write for more data than the pool can take.
func (s *site) writeUntilFull(volume string, letter byte, mebibytes int64) {
	s.t.Helper()

	if s.write(volume, letter, mebibytes) == nil {
		s.t.Fatalf("expected %d MiB in %s to fill the pool, but all writes have succeeded", mebibytes, volume)
	}
}

// after returns a function for step.raise that runs some lines.
func after(lines ...string) func(*site) placeholders {
	return func(s *site) placeholders {
		for _, line := range lines {
			s.run(line)
		}

		return nil
	}
}
