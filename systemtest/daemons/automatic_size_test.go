package daemons

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/systemtest/rig/loop"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// newSharedDiskSite starts one machine with default settings, whose state and pool share a file system. On btrfs the
// pool is a subvolume.
func newSharedDiskSite(t *testing.T, fileSystem string, size, volumeSize int64) *oneDiskSite {
	s := &oneDiskSite{mounts: []string{loop.Mount(t, fileSystem, size)}}
	if fileSystem == "btrfs" {
		testsite.Must(t, exec.Command("btrfs", "subvolume", "create", s.pool(0)).Run())
	}

	s.Site = testsite.New(t, testsite.Options{Nodes: 1, Change: func(_ int, c *config.Config) {
		c.State, c.Pools = filepath.Join(s.mounts[0], "state"), []string{s.pool(0)}
	}})
	s.disk = export(s.Site, api.NewVolume{Size: volumeSize, Replicas: 1})
	s.AwaitTrue("the automatic size", func() bool { return s.firstPool().Bounds.Automatic > 0 })

	return s
}

func (s *oneDiskSite) firstPool() api.Pool {
	return s.AwaitStatus("the pool", func(st api.Status) bool { return len(st.Nodes[0].Pools) > 0 }).Nodes[0].Pools[0]
}

func (s *oneDiskSite) freeOnDisk() int64 {
	var fs unix.Statfs_t
	s.Must(unix.Statfs(s.mounts[0], &fs))

	return int64(fs.Bavail) * int64(fs.Bsize)
}

// allocate lets another program take space on the disk, and returns its file.
func (s *oneDiskSite) allocate(bytes int64) string {
	file, err := os.Create(filepath.Join(s.mounts[0], "download"))
	s.Must(err)
	defer file.Close()

	s.Must(unix.Fallocate(int(file.Fd()), 0, 0, bytes))

	return file.Name()
}

func TestMonthOfHourlySnapshotsFailsNoWrite(t *testing.T) {
	t.Parallel()

	for _, fileSystem := range []string{"ext4", "xfs", "btrfs"} {
		t.Run(fileSystem, func(t *testing.T) {
			t.Parallel()

			const volumeSize = 96 * oneDiskStep
			s := newSharedDiskSite(t, fileSystem, 512<<20, volumeSize)
			s.fill()

			for hour := range int64(30 * 24) {
				if s.isRefused(hour*oneDiskStep%volumeSize, byte(2+hour%200)) {
					t.Fatalf("expected no refusal, got one in hour %d with %d snapshots and %+v", hour, s.snapshots(),
						s.firstPool())
				}

				// A month within a minute looks like an attack, unless the snapshots expire.
				s.Run("snapshot create v --scheduled --expire 40d --name", fmt.Sprint("hour-", hour))
			}

			kept, free, reserve := s.snapshots(), s.freeOnDisk(), s.firstPool().Bounds.Reserve
			t.Logf("%d snapshots are left; %d MiB are free, and the reserve has %d MiB", kept, free>>20, reserve>>20)
			if kept < 24 || kept > 500 || reserve == 0 || free < reserve {
				t.Errorf("expected some of the snapshots and a free reserve, got %d, %d and %d", kept, free, reserve)
			}
		})
	}
}

func TestSnapshotsYieldBelowASizeThatThePoolCannotReach(t *testing.T) {
	t.Parallel()
	s := newSharedDiskSite(t, "ext4", 480<<20, 64<<20)
	s.Run("pool set node1 --size 380M", s.pool(0)+"/")

	for hour := range byte(12) {
		s.writeHead(2 + hour)
		s.Run("snapshot create v --scheduled --expire 40d --name", fmt.Sprint("hour-", hour))
	}

	if exported := s.Run("site export"); !strings.Contains(exported, "size: 380M") {
		t.Errorf("expected only the admin's size in the export, got:\n%s", exported)
	}
}

func TestFloodOfOtherFilesCostsNoSnapshotAlsoAfterRestart(t *testing.T) {
	t.Parallel()
	s := newSharedDiskSite(t, "ext4", 1<<30, 700<<20)

	for hour := range byte(3) {
		s.writeHead(2 + hour)
		s.Run("snapshot create v --scheduled --expire 40d --name", fmt.Sprint("hour-", hour))
	}

	before := s.firstPool()
	s.Must(s.Kill(0))
	download := s.allocate(s.freeOnDisk() - 24<<20)
	s.Must(s.Start(0))

	if !s.isRefused(100<<20, 1) {
		t.Error("expected new data to be refused within the reserve, but it was written")
	}

	status := s.AwaitStatus("the full pool", func(st api.Status) bool { return testsite.HasAlert(st, "pool-full") })
	if after := s.firstPool(); s.snapshots() != 3 || after.Size < before.Size*99/100 {
		t.Errorf("expected 3 snapshots and the size %d, got %d and %+v", before.Size, s.snapshots(), after)
	}
	if text := strings.Join(status.Warnings, "\n"); !strings.Contains(text, "it stops at its reserve of") {
		t.Errorf("expected the warning to name the reserve, got %q", text)
	}

	// The pool may still provision twice the size of its file system outside the reserve.
	s.Must(os.Remove(download))
	s.Run("volume create other --size 300M --replicas 1")
	if s.isRefused(100<<20, 1) {
		t.Error("expected new data to fit after the flood, but it was refused")
	}
}

func TestOtherFilesCauseNoRefusalWhileMeasuringIsSlow(t *testing.T) {
	t.Parallel()
	s := newSharedDiskSite(t, "xfs", 8<<30, 256<<20)
	s.Run("pool set node1 --size 400M", s.pool(0))

	// So many files take longer to add up than a report waits.
	many := filepath.Join(s.pool(0), "many")
	s.Must(os.Mkdir(many, 0o700))
	for i := range 60_000 {
		s.Must(os.WriteFile(filepath.Join(many, fmt.Sprint(i)), nil, 0o600))
	}

	for round := range int64(6) {
		download := s.allocate(1 << 30)

		var guests sync.WaitGroup
		for guest := range int64(4) {
			guests.Go(func() {
				if err := s.disk.WriteAt(s.Ctx, pattern(oneDiskStep, 1), (4*round+guest)*oneDiskStep); err != nil {
					t.Errorf("expected a write to succeed beside a large file, got %v", err)
				}
			})
		}

		if p := s.firstPool(); p.Free < 300<<20 {
			t.Errorf("expected a pool that is almost empty, got %+v", p)
		}

		guests.Wait()
		s.Must(os.Remove(download))
		s.firstPool()
	}

	if events := s.Run("event list"); strings.Contains(events, "pool-f") {
		t.Errorf("expected no event about a full pool, got:\n%s", events)
	}
}
