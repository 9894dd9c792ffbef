package filerestore

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/task"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/panicguard"
	"github.com/pmsapp/pmsapp/nfs/restore"
)

// responseTimeout is how long a call waits for the end of a restore before it answers that the restore is under way.
const responseTimeout = 20 * time.Second

// restoreTracker remembers, in memory, the latest file restore of each share.
type restoreTracker struct {
	ctx  context.Context // ends with this node
	stop context.CancelFunc
	work sync.WaitGroup // the restores that are under way; they also end when this node does not serve their share

	mu  sync.Mutex // guards the map below
	all map[ids.Volume]*restoreJob
}

// restoreJob is a restore of files in a share, under way or ended.
type restoreJob struct {
	volume        ids.Volume
	request       string
	requestDigest []byte // a digest of the API call's content, to detect a reused request id
	isResumed     bool   // another attempt has begun it, so its requestDigest is not known
	begun         time.Time
	copied        atomic.Int64 // bytes

	done chan struct{} // closed at the end
	// out and err are the result. Until the channel done is closed, only the goroutine that restores may change them.
	// Once the channel ready is closed, other goroutines may read the fields Volume, Snapshot, Before and Bytes of out.
	ready chan struct{}
	out   api.RollbackResult
	err   error
	// safetyDropped says that the snapshot Before was deleted again, because the restore replaced nothing. It is set
	// before done is closed.
	safetyDropped bool
}

func newRestoreTracker() *restoreTracker {
	ctx, stop := context.WithCancel(context.Background())
	return &restoreTracker{ctx: ctx, stop: stop, all: map[ids.Volume]*restoreJob{}}
}

// run calls the function work in a goroutine. That function's context lasts until ctx ends or this node stops.
func (r *restoreTracker) run(ctx context.Context, log *slog.Logger, work func(context.Context)) {
	ctx, cancel := context.WithCancel(ctx)
	r.work.Add(1)
	panicguard.Go(log, func() error {
		defer r.work.Done()
		defer cancel()
		defer context.AfterFunc(r.ctx, cancel)()
		work(ctx)
		return nil
	})
}

// close ends the restores that are under way.
func (r *restoreTracker) close() {
	r.stop()
	r.work.Wait()
}

// findOrStart returns the restore with this request id, or registers a new one. For a new restore, the result mine is
// true, and the caller must begin or end it. There is only one restore of a share at a time.
func (r *restoreTracker) findOrStart(ctx context.Context, v catalog.Volume, request string,
	out api.RollbackResult) (x *restoreJob,
	mine bool, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	api.NoteTask(ctx, task.Key(filesKey, v.ID, runOf(request)))

	asked := api.Asked(ctx)
	x = r.all[v.ID]
	switch {
	case x == nil, x.hasEnded() && x.request != request:
	case x.request == request && !x.isResumed && !bytes.Equal(x.requestDigest, asked):
		return nil, false, requests.KeyReusedError()
	case x.request == request:
		return x, false, nil
	default:
		return nil, false, api.Errorf(api.ErrConflict.For(api.ReasonInProgress),
			"repeat the command when that has ended: pmsapp status shows it",
			"%s are being restored in %s", x.describeSource(), v.Name)
	}
	x = newRestoreJob(v.ID, request, out)
	x.requestDigest = asked
	r.all[v.ID] = x
	return x, true, nil
}

func newRestoreJob(v ids.Volume, request string, out api.RollbackResult) *restoreJob {
	return &restoreJob{volume: v, request: request, begun: time.Now(), out: out, done: make(chan struct{}),
		ready: make(chan struct{})}
}

// adopt registers a job for the recorded restore of a share. If this node has a job for it already, or another one that
// has not ended, it returns that.
func (r *restoreTracker) adopt(v catalog.Volume) (x *restoreJob, isNew bool) {
	r.mu.Lock()
	defer r.mu.Unlock()

	record := v.FileRestore
	if x = r.all[v.ID]; x != nil && (x.request == record.Request || !x.hasEnded()) {
		return x, false
	}

	x = newRestoreJob(v.ID, record.Request, api.RollbackResult{Volume: v.Name, Snapshot: record.Name,
		Repository: record.Repository, Before: record.Before, Bytes: record.Bytes, Files: &api.RestoredFiles{}})
	x.isResumed = true
	close(x.ready)
	r.all[v.ID] = x

	return x, true
}

// copy copies the files, and counts their bytes.
func (x *restoreJob) copy(ctx context.Context, cfg restore.Config) (restore.Report, error) {
	cfg.Copied = func(n int64) { x.copied.Add(n) }

	report, err := restore.Run(ctx, cfg)
	if err == nil {
		err = errMaybeDeleted(report)
	}

	return report, err
}

// end records the result of a restore, unless one is already recorded. After api.ErrNoLeader another leader may be able
// to continue, so the job is forgotten.
func (r *restoreTracker) end(x *restoreJob, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if x.hasEnded() {
		return
	}
	if x.err = err; errors.Is(err, api.ErrNoLeader) {
		delete(r.all, x.volume)
	}
	close(x.done)
}

// awaitResult waits up to responseTimeout for the end of a restore. If the restore is still under way, the result
// reports its progress.
func (x *restoreJob) awaitResult(ctx context.Context) (api.RollbackResult, error) {
	select {
	case <-x.done:
		out := x.out
		if x.safetyDropped {
			out.Before = ""
		}
		return out, x.err
	case <-time.After(responseTimeout):
	case <-ctx.Done():
	}
	return x.progress(), ctx.Err()
}

// describeSource names the snapshot or backup whose files are restored.
func (x *restoreJob) describeSource() string {
	if x.out.Repository != "" {
		return "files of backup " + x.out.Snapshot
	}
	return "files of snapshot " + x.out.Snapshot
}

// progress describes a restore that is under way.
func (x *restoreJob) progress() api.RollbackResult {
	out := api.RollbackResult{Volume: x.out.Volume, Snapshot: x.out.Snapshot, Repository: x.out.Repository,
		Files: &api.RestoredFiles{Copied: x.copied.Load()}}
	select {
	case <-x.ready:
		out.Before, out.Bytes = x.out.Before, x.out.Bytes
	default: // the restore is still being planned
	}
	return out
}

// tasks returns the restore of a share's files that is under way, if there is one.
func (r *restoreTracker) tasks(v ids.Volume) []task.Task {
	r.mu.Lock()
	x := r.all[v]
	r.mu.Unlock()
	if x == nil || x.hasEnded() {
		return nil
	}
	p := x.progress()
	done := min(p.Files.Copied, p.Bytes)
	return []task.Task{{ID: task.Key(filesKey, v, runOf(x.request)), Kind: api.TaskRestore,
		Title: "restore of files in " + p.Volume, Volume: p.Volume, State: task.Running, Why: x.describeSource(),
		Request: x.request, Progress: task.Estimate(done, p.Bytes, done, time.Since(x.begun))}}
}

// filesKey is the first part of the key of a restore's task. The share and runOf follow.
const filesKey = "restore-files"

// runOf tells the restores in one share apart.
func runOf(request string) string { return requests.Step(request, filesKey)[:12] }

// outcome is the task.Outcome of restores. Until the upgrade is finished they have no record, and the evidence of a
// success is the request id that recordRestore commits.
func (r *restoreTracker) outcome(st *catalog.State, ref task.Ref) task.Task {
	v := ids.Volume(ref.ID(0))
	isDone := slices.ContainsFunc(st.Requests, func(committed catalog.Request) bool {
		request, _, _ := strings.Cut(committed.ID, "\n")
		return runOf(request) == ref.Part(1)
	})

	r.mu.Lock()
	defer r.mu.Unlock()

	t := task.Fails("it was interrupted; the same command goes on with the remaining files")
	x := r.all[v]
	isKnown := x != nil && runOf(x.request) == ref.Part(1)
	record := st.Volumes[v].FileRestore

	switch {
	case record != nil && runOf(record.Request) == ref.Part(1):
		t = outcomeOf(record)
	case isKnown && !x.hasEnded():
		t = task.Continues()
	case isKnown && x.err != nil:
		t = task.Fails(x.err.Error())
	case isKnown:
		t = outcomeOf(&catalog.FileRestore{Ended: true, Stayed: x.out.Files.Stayed})
	case isDone && isLastRestoreWhole(st, v):
		t = task.Succeeded("")
	}

	t.Kind, t.Volume = api.TaskRestore, st.Volumes[v].Name
	t.Title = "restore of files in " + t.Volume

	return t
}

func outcomeOf(record *catalog.FileRestore) task.Task {
	switch {
	case !record.Ended:
		return task.Continues()
	case record.Failure != "":
		return task.Fails(record.Failure)
	case record.Stayed > 0:
		return task.Fails("clients were using " + fileCount(record.Stayed) + ", which did not change")
	}

	return task.Succeeded("")
}

// isLastRestoreWhole reports whether the event log shows that the latest restore in a share has left out no file.
func isLastRestoreWhole(st *catalog.State, v ids.Volume) bool {
	for _, e := range slices.Backward(st.Events) {
		if e.Volume == v && event.Kind(e.Kind) == event.FilesRestored {
			return event.Decode(e.Args).Others == 0
		}
	}

	return false
}

func (x *restoreJob) hasEnded() bool {
	select {
	case <-x.done:
		return true
	default:
		return false
	}
}
