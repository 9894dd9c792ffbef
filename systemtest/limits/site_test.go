package limits

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/systemtest/bench/measure"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

const (
	kib = 1 << 10
	mib = 1 << 20
	gib = 1 << 30
	tib = 1 << 40
)

// waitLimit bounds each wait. The longest is that for the resync of all volumes, of which a busy machine does ten in a
// second.
const waitLimit = 20 * time.Minute

// toLoadAllFiles is the memory that each node needs for the rollback of a share of 2 million files.
const toLoadAllFiles = 2 * 600 * mib

// usage has what the table "Memory" in docs/SIZING.md asks about.
type usage struct {
	volumes, snapshots, sessions, nfsConnections int64
	hasManyFiles, hasSlowDisks                   bool
}

// ofStorageNode returns the memory that the manual asks for, if one backup runs at a time.
func (u usage) ofStorageNode() int64 {
	const program, api, backup, readCachePercent = 80 * mib, 96 * mib, 384 * mib, 10

	sum := program + api + backup + (192*u.volumes+32*u.snapshots+50*u.sessions+10*u.nfsConnections)*kib
	if u.hasManyFiles {
		sum += (160+288)*mib + toLoadAllFiles
	}
	if u.hasSlowDisks {
		sum += 544 * mib
	}

	return max(sum*100/(100-readCachePercent), gib)
}

func (u usage) ofWitness() int64 {
	const program, api = 64 * mib, 96 * mib

	sum := program + api + (16*u.volumes+2*u.snapshots)*kib
	if u.hasManyFiles {
		sum += (64+80)*mib + toLoadAllFiles
	}

	return max(sum, 256*mib)
}

// site is a cluster whose nodes have the memory that the manual asks for.
type site struct {
	*testsite.Site
	began time.Time
}

func newSite(t *testing.T, options testsite.Options, u usage) *site {
	t.Helper()

	t.Setenv("GOGC", "") // The nodes would inherit it, and need other amounts of memory.

	options.Timeout = waitLimit
	options.Admin = testsite.OnHost()

	options.MemoryLimit = func(node int) int64 {
		if options.Witness && node == options.Nodes-1 {
			return u.ofWitness()
		}

		return u.ofStorageNode()
	}

	options.Change = func(_ int, c *config.Config) {
		c.Volumes.OverSubscription, c.Scrub.Interval = 0, 0

		// All nodes share the processors here. That must begin no election, and remove no replica.
		c.Timeouts.Cluster = config.ClusterTimeouts{Heartbeat: 2 * time.Second, Election: 2 * time.Second,
			Lease: 2 * time.Second}
		c.Timeouts.Peers.NoopTimeout, c.Timeouts.Peers.Recovery = 20*time.Second, 30*time.Second
	}

	return &site{Site: testsite.New(t, options), began: time.Now()}
}

// reached logs how far the test has come, with the time and the peak memory of the nodes.
func (s *site) reached(what string) {
	s.T.Helper()

	var peaks []int64
	for _, n := range s.Nodes {
		peaks = append(peaks, measure.PeakMemory(n.PID())/mib)
	}

	s.T.Logf("%s after %v; MiB of peak memory: %v", what, time.Since(s.began).Round(time.Second), peaks)
}

// each calls a function with the numbers from 0 to count-1, for some of them at the same time. All calls must succeed.
func (s *site) each(count int, call func(i int) error) {
	s.T.Helper()

	const workers = 40 // so that the nodes can batch their work

	var next atomic.Int64
	var work sync.WaitGroup

	for range workers {
		work.Go(func() {
			for i := int(next.Add(1)) - 1; i < count && s.Ctx.Err() == nil; i = int(next.Add(1)) - 1 {
				if err := call(i); err != nil {
					s.Fail(fmt.Errorf("number %d of %d: %w", i+1, count, err))
				}
			}
		})
	}

	work.Wait()
	s.Must(nil)
}

// expectRefusal checks that a call was refused for good, so that no client repeats it, and that the refusal has these
// texts.
func (s *site) expectRefusal(err error, texts ...string) {
	s.T.Helper()

	refusal, isRefusal := errors.AsType[*api.Error](err)
	if !isRefusal || refusal.Status >= http.StatusInternalServerError {
		s.T.Errorf("expected a refusal with %q, got: %v", texts, err)
		return
	}

	for _, text := range texts {
		if !strings.Contains(refusal.Message+" "+refusal.Hint, text) {
			s.T.Errorf("expected a refusal with %q, got: %v", text, err)
		}
	}
}

// reach adds things up to their limit, and checks that the refusal of one more names the limit.
func (s *site) reach(limit int, add func(i int) error) {
	s.T.Helper()

	s.each(limit, add)
	s.expectRefusal(add(limit), fmt.Sprint(limit))
}

// failOver kills the leader, and calls check when another node serves all volumes. Then it starts the node again, and
// waits until all replicas are in sync.
func (s *site) failOver(check func()) {
	s.T.Helper()

	former := s.AwaitHealthy().Leader
	s.Must(s.Kill(s.Index(former)))

	s.AwaitStatus("another node to serve all volumes", func(status api.Status) bool {
		for _, v := range status.Volumes {
			if !v.Served || v.Epoch != status.Epoch {
				return false
			}
		}

		return status.Leader != "" && status.Leader != former
	})

	check()
	s.reached("failover")

	s.Must(s.Start(s.Index(former)))
	s.AwaitHealthy()
	s.reached("resync")
}

// addRepository adds a repository in a directory of the first node.
func (s *site) addRepository(name, dir string) error {
	return errOf(s.Client().AddRepository(s.Ctx, api.NewRepository{Name: name, Address: dir, Node: s.Nodes[0].Name}))
}

// backUp makes a backup of volumes in the only repository.
func (s *site) backUp(name string, volumes ...string) {
	s.T.Helper()

	begun, err := s.Client().CreateBackup(s.Ctx, api.NewBackup{Volumes: volumes, Name: name})
	s.Must(err)

	var job api.BackupJob

	s.Await("the backup", func(ctx context.Context) (_ bool, err error) {
		job, err = s.Client().BackupJob(ctx, begun.ID)
		return job.State == api.JobDone || job.State == api.JobFailed, err
	})

	if job.State != api.JobDone {
		s.T.Fatalf("expected the backup to succeed, got: %s", job.Why)
	}

	s.reached("backup")
}

// snapshot takes a snapshot of volumes at one instant.
func (s *site) snapshot(name string, volumes ...string) error {
	return errOf(s.Client().CreateSnapshots(s.Ctx, api.NewSnapshot{Volumes: volumes, Name: name}))
}

// numbered returns the texts that a format gives for the numbers from 0 to count-1.
func numbered(format string, count int) []string {
	all := make([]string, count)
	for i := range all {
		all[i] = fmt.Sprintf(format, i)
	}

	return all
}

func errOf[T any](_ T, err error) error { return err }
