package daemons

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/loop"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// oneDiskSite has three machines, each with its state and its pool on one ext4, and a volume that is larger than these.
type oneDiskSite struct {
	*testsite.Site
	mounts []string
	disk   *initiator.Disk
	filled int64 // how much of the volume is written
}

const oneDiskStep = 1 << 20

func newOneDiskSite(t *testing.T, poolSize string) *oneDiskSite {
	s := &oneDiskSite{}
	for range 3 {
		s.mounts = append(s.mounts, loop.MountExt4OfSize(t, 1<<30))
	}

	s.Site = testsite.New(t, testsite.Options{Nodes: 3, Change: func(i int, c *config.Config) {
		c.State, c.Pools = filepath.Join(s.mounts[i], "state"), []string{s.pool(i)}
		c.PoolSizes = map[string]string{s.pool(i): poolSize}
	}})

	s.disk = export(s.Site, api.NewVolume{Size: 700 << 20, Replicas: 3})
	settled(s.Site)

	return s
}

func (s *oneDiskSite) pool(node int) string { return filepath.Join(s.mounts[node], "pool") }

// isRefused writes at an offset, and tells whether the pool lacks the space.
func (s *oneDiskSite) isRefused(off int64, value byte) bool {
	s.T.Helper()

	err := s.disk.WriteAt(s.Ctx, pattern(oneDiskStep, value), off)
	if refused, ok := errors.AsType[*initiator.StatusError](err); ok && refused.Sense.ASC == 0x27 {
		return true
	}

	s.Must(err)

	return false
}

// writeHead writes the volume's first 40 MiB, for which there must be space.
func (s *oneDiskSite) writeHead(value byte) {
	s.T.Helper()

	for off := int64(0); off < 40*oneDiskStep; off += oneDiskStep {
		s.Must(s.disk.WriteAt(s.Ctx, pattern(oneDiskStep, value), off))
	}
}

// fill writes new data until the volume is full, or the pool.
func (s *oneDiskSite) fill() {
	for s.filled < s.disk.Geometry().Size && !s.isRefused(s.filled, 1) {
		s.filled += oneDiskStep
	}
}

func (s *oneDiskSite) snapshots() int {
	all, err := s.Client().Snapshots(s.Ctx, "v", api.Page{})
	s.Must(err)

	return len(all)
}

func TestMachineWithOneDiskKeepsItsReserve(t *testing.T) {
	t.Parallel()
	s := newOneDiskSite(t, "400M")

	t.Log("the pool's size is reached, and the scheduled snapshots pay")
	for round := range byte(5) {
		s.writeHead(2 + round)
		s.Run("snapshot create v --scheduled --name", fmt.Sprint("hourly-", round))
	}
	s.fill()
	if s.filled < 300<<20 || s.filled > 400<<20 || s.snapshots() > 1 {
		t.Fatalf("expected 300 to 400 MiB of data, and at most the last snapshot, got %d bytes and %d", s.filled,
			s.snapshots())
	}

	// Rewrites that fill a pool look like ransomware, which holds the last snapshot, and stops the guest early.
	s.Try("warning acknowledge unusual-rewrite")
	s.Try("snapshot delete v hourly-4 --yes")
	s.AwaitTrue("the guest to reach the size", func() bool {
		s.fill()
		return s.filled > 370<<20
	})

	s.Refuses("choose a size of at least", "pool set node1 --size 200M", s.pool(0))

	t.Log("the advice makes space while the guest runs")
	advice := "pmsapp pool set node1 " + s.pool(0) + " --size "
	s.AwaitTrue("the advice to raise the size", func() bool {
		out, _ := s.Try("status")
		return strings.Contains(out, advice)
	})

	file := filepath.Join(t.TempDir(), "site.yaml")
	s.Must(os.WriteFile(file, []byte(strings.ReplaceAll(s.Run("site export"), "size: 400M", "size: none")), 0o600))
	s.Run("site apply", file)
	s.Run("site diff", file)

	t.Log("without a size the guest reaches the reserve, which deletes no snapshot of a person")
	s.Run("snapshot create v --name kept")
	s.writeHead(3)
	s.writeHead(1)
	s.fill()

	status := s.AwaitStatus("the full pools", func(st api.Status) bool { return testsite.HasAlert(st, "pool-full") })
	if s.filled == s.disk.Geometry().Size || s.snapshots() != 1 || testsite.HasAlert(status, "pool-place") {
		t.Fatalf("expected a refusal, the snapshot, and no warning of the place, got %d bytes, %d snapshots and %q",
			s.filled, s.snapshots(), status.Warnings)
	}

	t.Log("each machine can still log, restart and lead")
	leader := s.Index(status.Leader)
	s.Must(s.Kill(leader))
	check(t, s.disk, 0, int(s.filled), 1)
	s.Must(s.Start(leader))
	s.AwaitHealthy()
	status = s.AwaitStatus("the reports of all pools", func(st api.Status) bool {
		return !slices.ContainsFunc(st.Nodes, func(n api.Node) bool { return n.Pools[0].State != api.PoolOK })
	})
	s.fill()

	for i, mount := range s.mounts {
		var fs unix.Statfs_t
		s.Must(unix.Statfs(mount, &fs))

		free, reserve := int64(fs.Bavail)*int64(fs.Bsize), status.Nodes[i].Pools[0].Bounds.Reserve
		t.Logf("%s has %d MiB free, and the reserve %d MiB", s.Nodes[i].Name, free>>20, reserve>>20)
		if reserve < 300<<20 || free < reserve {
			t.Errorf("expected %s to keep a reserve free, got %d of %d", s.Nodes[i].Name, free, reserve)
		}

		s.Must(os.WriteFile(filepath.Join(mount, "log"), make([]byte, 8<<20), 0o600))
	}
}
