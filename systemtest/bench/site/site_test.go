package site

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/lan"
	"github.com/pmsapp/pmsapp/systemtest/rig/loop"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

var (
	volumeCounts = flag.String("volumes", "0",
		"measures sites of full size with so many volumes, such as 60,600; 0: the small form")
	snapshotCount = flag.Int("snapshots", 40, "the snapshots of each volume in a site of full size; at least 6")
	fileCount     = flag.Int("files", 1_000_000, "the files in the share of a site of full size")
	binary        = flag.String("binary", "", "measures this program instead of the one of this source tree")
)

const kib, mib, gib, tib = 1 << 10, 1 << 20, 1 << 30, 1 << 40

// The indexes of the nodes. Between the steps, the first one leads.
const leader, follower, witness = 0, 1, 2

// stepTimeout ends a step that hangs.
const stepTimeout = 15 * time.Minute

// shape is the size of a site.
type shape struct {
	disk      int64 // the size of each pool's disk
	archive   int64 // the size of each of the volumes that fill the pools
	volumes   int
	snapshots int // of each volume
	files     int
	regions   int   // how many regions of the database's volume have data
	memory    int64 // the memory limit of a storage node, by "Memory" in docs/SIZING.md
}

// shapeWith returns the shape of a site of full size with so many volumes, or the small form for 0.
func shapeWith(volumes int) shape {
	if volumes == 0 {
		return shape{disk: 64 * gib, archive: 16 * gib, volumes: 6, snapshots: 12, files: 100, regions: 16,
			memory: gib}
	}
	n := max(volumes, archives+1)
	// The catalog's limit allows no 40 snapshots of 600 volumes.
	snapshots := min(max(*snapshotCount, 6), catalog.MaxAllSnapshots/n-1) // the later steps need six
	return shape{disk: 16e12 / mib * mib, archive: 4 * tib, volumes: n, snapshots: snapshots,
		files: *fileCount, regions: 256, memory: gib * int64(1+n/500)}
}

// site is a cluster of two storage nodes and a witness, with its guests.
type site struct {
	*testsite.Site
	shape
	pools  [2]*loop.Device
	names  []string          // of the guests' volumes
	guests []*initiator.Disk // a session for each volume
	writes atomic.Int64      // how many writes the guests have made
	report report
}

// TestSite takes a site through its life, and compares what each step costs with its target.
func TestSite(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("needs root, for loop devices and a network namespace")
	}
	if *binary == "" {
		*binary = program.Build(t)
	}
	if !lan.Inside() { // In a network of its own, the loopback interface counts only this site's traffic.
		lan.RunIsolated(t, nil)
		return
	}
	lan.Sh(t, "ip link set lo up")
	var first *site
	for count := range strings.SplitSeq(*volumeCounts, ",") {
		volumes, err := strconv.Atoi(count)
		if err != nil {
			t.Fatalf("-volumes takes numbers, such as 60,600: %v", err)
		}
		size := shapeWith(volumes)
		t.Run(fmt.Sprint(size.volumes, "-volumes"), func(t *testing.T) {
			s := newSite(t, size)
			defer s.printReport()
			s.runSteps()
			if first == nil {
				first = s
			} else {
				s.compareWith(first)
			}
		})
	}
}

func (s *site) runSteps() {
	s.startWithAgedPools()
	s.createGuests()
	s.makeHistory()
	s.readOldestSnapshot()
	s.snapshotQuietDisks()
	s.resync()
	s.reconcile()
	s.scrub()
	s.rollBack()
	s.fillShare()
	s.joinWitness()
	s.extractOffline()
}

// memoryLimit returns the limit that the manual advises for a node.
func (s *site) memoryLimit(node int) int64 {
	if node == witness {
		return 256 * mib
	}

	return s.memory
}

func newSite(t *testing.T, size shape) *site {
	s := &site{Site: testsite.Prepare(t), shape: size}
	for i := range s.pools {
		s.pools[i] = testsite.LoopDevice(t, s.disk)
	}
	s.Launch(testsite.Options{Binary: *binary, Nodes: 3, Witness: true, NFS: true, MemoryLimit: s.memoryLimit,
		Pool: testsite.Pools(s.pools[0].Path, s.pools[1].Path), Timeout: stepTimeout,
		Change: func(_ int, c *config.Config) {
			c.Volumes.OverSubscription, c.Scrub.Interval = 0, 0
			// A busy machine must not begin elections or resyncs, because they would be counted.
			c.Timeouts.Cluster = config.ClusterTimeouts{Heartbeat: 2 * time.Second, Election: 2 * time.Second,
				Lease: 2 * time.Second}
			c.Timeouts.Peers.NoopTimeout, c.Timeouts.Peers.Recovery = 20*time.Second, 30*time.Second
			c.Timeouts.SnapshotHold = 7 * time.Second
		}})
	t.Cleanup(s.closeGuests)
	s.makeLeader(leader)
	return s
}

// forEach calls f for the numbers from 0 to n-1, several at a time.
func (s *site) forEach(n int, f func(ctx context.Context, i int) error) {
	s.T.Helper()
	errs := make([]error, 8)
	var work sync.WaitGroup
	for w := range errs {
		work.Go(func() {
			for i := w; i < n && errs[w] == nil; i += len(errs) {
				errs[w] = f(s.Ctx, i)
			}
		})
	}
	work.Wait()
	s.Must(errors.Join(errs...))
}

// makeLeader hands the leadership to a node, and waits until all is in sync.
func (s *site) makeLeader(node int) {
	s.T.Helper()
	name := s.Nodes[node].Name
	s.Await(name+" to lead", func(ctx context.Context) (bool, error) {
		err := s.Client().Transfer(ctx, name)
		return err == nil, err
	})
	s.waitInSync()
}

// clearWriteIntents clears all write-intent bits at once, by hand-overs. The bits would otherwise stay for a while.
func (s *site) clearWriteIntents() {
	s.makeLeader(follower)
	s.makeLeader(leader)
	s.waitForIdleDisks()
}

// waitInSync waits until all volumes are served, reconciled and in sync. It asks for one volume after the other,
// because the status of all would cost the leader more than the work that is measured.
func (s *site) waitInSync() {
	s.T.Helper()
	for _, name := range s.names {
		s.Await(name+" to be in sync", func(ctx context.Context) (bool, error) {
			v, err := s.Client().Volume(ctx, name)
			return err == nil && v.Served && v.Dirty == 0 && !slices.ContainsFunc(v.Replicas, isBehind), err
		})
	}
}

func isBehind(r api.Replica) bool { return r.State != "in sync" || r.Missed > 0 }

// stop stops nodes by SIGTERM, and start starts them again.
func (s *site) stop(nodes ...int) {
	s.T.Helper()
	s.notePeaks()
	for _, i := range nodes {
		s.Must(s.Terminate(i, stepTimeout))
	}
}

func (s *site) start(nodes ...int) {
	s.T.Helper()
	for _, i := range nodes {
		s.Must(s.Start(i))
	}
}
