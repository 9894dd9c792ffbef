// Package jobs carries out what package plan decides: on the leader it makes, checks, deletes and restores
// backups. A child process does all work in a repository (package child), so that nothing there can harm the node.
// DESIGN.md argues why every step may be interrupted.
package jobs

import (
	"cmp"
	"context"
	"io"
	"log/slog"
	"maps"
	"net"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/backup/plan"
	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/base/clustertime"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/nfs/restore"
)

// Cluster is the part of *cluster.Cluster that this package needs.
type Cluster interface {
	Self() ids.Node
	State() *catalog.State
	Propose(ctx context.Context, c catalog.Command) (catalog.Result, error)
	ID() ids.Cluster
	Leader() ids.Node
	VerifyLeader(ctx context.Context) bool
	DialBackup(ctx context.Context, to ids.Node) (net.Conn, error)
}

// Snapshot is an open snapshot, as *snapshot.Device is.
type Snapshot interface {
	// The first three methods are those of repository.Source. Changed is its Diff.
	ReadAt(ctx context.Context, b []byte, off int64) error
	Data(ctx context.Context, off, end int64, fn func(block.Extent) error) error
	Changed(ctx context.Context, than ids.ID, off, end int64, fn func(block.Extent) error) error
	Close()
}

// Config has what Jobs need of their node.
type Config struct {
	Cluster Cluster
	// Leads reports whether this node leads, and is not about to stop.
	Leads func() bool
	// OpenSnapshot opens a snapshot. It fails while the volume is not served.
	OpenSnapshot func(catalog.Snapshot) (Snapshot, error)
	// Mirror returns the mirror of a volume if this node serves the volume itself, and otherwise nil.
	Mirror func(ids.Volume) block.Device
	// Share returns a share that is open on this node, or nil.
	Share func(ids.Volume) restore.Files
	// Pace is the throttle: it blocks until the given number of bytes may be read or written without harm to guests.
	Pace func(ctx context.Context, bytes int64) error
	// Spread splits a read of n bytes into small reads, which guests hardly notice. Backups that are not urgent use it.
	// It may be nil.
	Spread func(ctx context.Context, n int, read func(from, to int) error) error
	Space  Space
	// State is the state directory of this node, which is usually the same on all nodes.
	State string
	// Start starts a child on this node. Closing the connection kills it.
	Start func() (io.ReadWriteCloser, error)
	Time  *clustertime.Time // the time on which the nodes agree
	// Site returns site.json of a run.
	Site func(*catalog.State) []byte
	Log  *slog.Logger

	testSeams
}

// testSeams has the parts of a Config that only tests set. The program uses their zero values.
type testSeams struct {
	// timeSlice is how long a backup works before it saves a checkpoint, and commitInterval how long a restore works
	// before it records its offset. 0 selects the defaults.
	timeSlice, commitInterval time.Duration
}

// Space is the ledger of the pools' space.
type Space interface {
	// Available returns how many more bytes a background copy, such as a restore, may write to the pools of a volume.
	Available(context.Context, ids.Volume) int64
	// Hint says how the pools of a volume get the space for so many more bytes.
	Hint(ctx context.Context, v ids.Volume, lacks int64) string
}

const (
	// pollInterval is how often the leader looks for work that has become due, and pollPause how long it waits after
	// each poll. The pause limits the rate of polls, because a change of the catalog triggers one, and a busy share
	// changes the catalog thousands of times in a second.
	pollInterval, pollPause = time.Second, 20 * time.Millisecond
	// maxRestores and maxQueries bound the number of children, and so their memory.
	maxRestores, maxQueries = 2, 4
	// Volumes up to this size, such as EFI disks, may be restored by one extra child beyond maxRestores. A guest cannot
	// start from its backup until they are restored.
	tinyVolume = 4 << 20
)

// Jobs does a node's work with repositories. Its methods are safe for concurrent use.
type Jobs struct {
	cfg        Config
	wake       chan struct{} // buffered for one
	querySlots chan struct{} // has an element for each child that runs a query

	mu              sync.Mutex // guards the fields below, and those of the tasks
	tasks           map[taskKey]*task
	unrecordedUsage map[ids.ID]catalog.RepositoryUsed // what is not recorded yet, by the ids of the repositories
}

// New makes the Jobs of a node. Their Loops must be run.
func New(cfg Config) *Jobs {
	cfg.timeSlice, cfg.commitInterval = cmp.Or(cfg.timeSlice, plan.TimeSlice), cmp.Or(cfg.commitInterval, time.Minute)
	return &Jobs{cfg: cfg, wake: make(chan struct{}, 1), querySlots: make(chan struct{}, maxQueries),
		tasks: map[taskKey]*task{}, unrecordedUsage: map[ids.ID]catalog.RepositoryUsed{}}
}

// Wake signals that the catalog or the leader may have changed. It does not block.
func (j *Jobs) Wake() {
	select {
	case j.wake <- struct{}{}:
	default:
	}
}

// Register implements subject.Subject.
func (j *Jobs) Register(r *subject.Registry) {
	r.AddLoops(j.Loops()...)
}

// Loops returns the loop that begins the work that is due while this node leads, and ends the work that is not wanted
// any more. Stopping the loop does not wait for any repository.
func (j *Jobs) Loops() []base.Loop {
	step := func(ctx context.Context) error {
		j.reconcileTasks(ctx)
		await.Sleep(ctx, pollPause)
		return nil
	}
	return []base.Loop{{Name: "backup-jobs", Every: pollInterval, Wake: j.wake, AtOnce: true, Step: step,
		End: j.removePanickedTasks}}
}

// clock returns the cluster time, and how far it can be trusted.
func (j *Jobs) clock() plan.Clock {
	dates := j.cfg.Time.Read()
	return plan.Clock{Now: dates.Now(), StableFor: dates.SteadyFor()}
}

// reconcileTasks starts the tasks that are due, and cancels those that are no longer wanted.
func (j *Jobs) reconcileTasks(ctx context.Context) {
	clock, leads := j.clock(), j.cfg.Leads()
	j.mu.Lock()
	defer j.mu.Unlock()
	// The catalog state is read while mu is held. So it is at least as new as the state from which any task has chosen
	// its job, and it includes the final report of every task that has ended.
	st := j.cfg.Cluster.State()
	restores := 0
	for key, t := range j.tasks {
		if !leads {
			t.cancel(errNotLeader)
		} else if !t.isWanted(st) {
			t.cancel(catalog.ErrNotWanted)
		}
		if key.kind == restoreTask {
			restores++
		}
	}
	if !leads || st.Leader != j.cfg.Cluster.Self() || len(st.Repositories) == 0 {
		return
	}
	begin := func(key taskKey, t *task, run func(context.Context, *task)) {
		life, cancel := context.WithCancelCause(ctx)
		t.cancel, j.tasks[key] = cancel, t
		base.Go(ctx, func() {
			run(life, t)
			j.removeTask(key)
		})
	}
	for _, r := range st.Repositories {
		if r.Secrets.AreMissing() {
			continue // Its jobs wait, and are not given up.
		}
		if key := (taskKey{jobsTask, r.ID}); j.tasks[key] == nil && hasWork(st, r, clock) {
			begin(key, newTask(st, r), j.runWorker)
		}
		if key := (taskKey{locksTask, r.ID}); j.tasks[key] == nil && plan.LocksDue(r, clock) {
			begin(key, newTask(st, r), j.extendLocks)
		}
	}
	for _, v := range plan.DueRestores(st, clock.Now) {
		key := taskKey{restoreTask, ids.ID(v.ID)}
		hasSlot := restores < maxRestores || restores == maxRestores && v.Size <= tinyVolume
		if j.tasks[key] == nil && hasSlot && v.LastServed == st.Epoch {
			restores++
			t := newTask(st, st.Repositories[v.Restoring.Repository])
			t.restores = &v
			begin(key, t, j.restore)
		}
	}
}

func hasWork(st *catalog.State, r catalog.Repository, c plan.Clock) bool {
	_, hasJob := plan.Next(r, c)
	_, repeats := plan.DueFullBackup(st, r, c)
	return hasJob || repeats
}

// removeTask removes a task that has ended.
func (j *Jobs) removeTask(key taskKey) {
	defer j.Wake()
	j.mu.Lock()
	defer j.mu.Unlock()
	j.tasks[key].cancel(nil)
	delete(j.tasks, key)
}

// removePanickedTasks removes the tasks that have panicked, and were not restarted before the loop stopped. Queries
// stay, because they belong to API calls.
func (j *Jobs) removePanickedTasks() {
	j.mu.Lock()
	defer j.mu.Unlock()
	maps.DeleteFunc(j.tasks, func(key taskKey, _ *task) bool { return key.kind != queryTask })
}
