package jobs

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/backup/jobs/child"
	"github.com/pmsapp/pmsapp/appliance/backup/plan"
	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/block/blocktest"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/snapshot"
)

// restore restores a backup as a new volume, and compares that with the snapshot.
func (w *world) restore(name string, id catalog.BackupID) {
	w.t.Helper()
	v := w.create(name, volumeSize, &catalog.RestoreState{Repository: w.id, Backup: id})
	w.await("the end of the restore", func() bool { return w.State().Volumes[v].Restoring == nil })
	if !bytes.Equal(w.mirror(v).(*blocktest.Memory).Bytes(0, volumeSize), w.bytesOf(id.Snapshot)) {
		w.t.Error("the restored volume differs from the snapshot")
	}
}

// faultOnce lets each step of each job go wrong the first time. The child dies when it asks for a confirmation, and the
// leader changes just before a report. faultOnce returns the number of faults so far.
func (w *world) faultOnce() *atomic.Int64 {
	var mu sync.Mutex
	var faults atomic.Int64
	seen, last, confirmations := map[string]bool{}, "", 0
	w.step.Store(new(func(name string) {
		mu.Lock()
		defer mu.Unlock()
		fault := w.failOver
		if name == "confirm" {
			confirmations++
			name, fault = fmt.Sprint(last, confirmations), w.killChildren
			if now := w.jobs.Running(); last == "catalog.TokenSaved" && len(now) > 0 {
				name += string(now[0].Kind)
			}
		} else {
			last, confirmations = name, 0
		}
		if !seen[name] && last != "catalog.JobFailed" {
			seen[name] = true
			faults.Add(1)
			fault()
		}
	}))
	return &faults
}

// TestEveryStep: wherever a child dies or the leader changes, only complete backups are listed, and the work gets done.
func TestEveryStep(t *testing.T) {
	t.Parallel()
	w := newWorld(t, nil, func(c *Config) { c.commitInterval = time.Nanosecond })
	first := w.want()
	w.settle()
	faults := w.faultOnce()
	var last catalog.BackupID
	for before := int64(-1); faults.Load() > before; w.settle() { // a fault may hide the steps after it
		before, last = faults.Load(), w.want()
	}
	w.do(catalog.DeleteBackups{Repository: w.id, Backups: []catalog.BackupID{first}})
	w.settle()
	w.restore("restored", last)
	r, all := w.repository(), w.listed()
	newest := all[len(all)-1]
	if all[0].Snapshot == first.Snapshot || newest.Snapshot != last.Snapshot || newest.Base == "" ||
		r.Last[w.volume].BackupID != last || r.LastRun.ID != last.Snapshot || len(r.Failures) > 0 ||
		r.MayWrite() != nil || faults.Load() < 12 {
		t.Errorf("after %d faults: %+v\n%+v", faults.Load(), all, r)
	}
}

// sparse is a snapshot with a few bytes in each GiB. It counts how often its beginning is read.
type sparse struct {
	memorySnapshot
	reads *atomic.Int64
}

func (s sparse) ReadAt(_ context.Context, b []byte, off int64) error {
	if clear(b); off%(1<<30) == 0 {
		b[0] = byte(1 + off>>30)
	}
	if off == 0 {
		s.reads.Add(1)
	}
	return nil
}

func (sparse) Data(_ context.Context, off, end int64, fn func(block.Extent) error) (err error) {
	for at := (off + 1<<30 - 1) >> 30 << 30; at < end && err == nil; at += 1 << 30 {
		err = fn(block.Extent{Off: at, Len: 4096})
	}
	return err
}

// TestCheckpoints: the next leader goes on from a checkpoint, and does not read again what the checkpoint has.
func TestCheckpoints(t *testing.T) {
	t.Parallel()
	var reads, readsWhenSaved atomic.Int64
	w := newWorld(t, nil, func(c *Config) {
		c.timeSlice = time.Nanosecond
		c.OpenSnapshot = func(catalog.Snapshot) (Snapshot, error) { return sparse{reads: &reads}, nil }
	})
	w.volume = w.create("large", 2<<30, nil)
	var failedOver atomic.Bool
	w.step.Store(new(func(name string) {
		if r := w.repository(); len(r.Wanted) > 0 && r.Wanted[0].Offset > 0 && !failedOver.Swap(true) {
			w.failOver()
		}
		if name == "catalog.BackupSaved" {
			readsWhenSaved.Store(reads.Load())
		}
	}))
	id := w.want()
	w.settle()
	if r := w.repository(); !failedOver.Load() || readsWhenSaved.Load() != 1 || r.Last[w.volume].BackupID != id {
		t.Errorf("the beginning was read %d times: %+v", readsWhenSaved.Load(), r)
	}
}

// TestRelay: a node starts a child only for the leader, and ends it with the stream. A witness starts none.
func TestRelay(t *testing.T) {
	for name, c := range map[string]struct{ fromLeader, witness, answers bool }{
		"leader": {true, false, true}, "other node": {false, false, false}, "witness": {true, true, false},
	} {
		t.Run(name, func(t *testing.T) {
			w := &world{t: t, node: catalog.Node{ID: ids.NewNode(), Witness: c.witness}, state: catalog.Empty()}
			w.state.Nodes = map[ids.Node]catalog.Node{w.node.ID: w.node}
			w.run([]func(*Config){func(c *Config) { c.Leads = func() bool { return false } }})
			from := ids.NewNode()
			if c.fromLeader {
				from = w.Leader()
			}
			ours, theirs := net.Pipe()
			var relay sync.WaitGroup
			defer relay.Wait()
			relay.Go(func() { w.jobs.Relay(theirs, from) })
			far := child.Attach(t.Context(), ours, child.Hooks{})
			defer far.Close()
			if err := far.LowerPriority(); (err == nil) != c.answers || (len(w.children) > 0) != c.answers {
				t.Errorf("%d children: %v", len(w.children), err)
			}
		})
	}
}

// TestFormerLeader: a node that cannot have its leadership confirmed adds nothing to the repository.
func TestFormerLeader(t *testing.T) {
	t.Parallel()
	w := newWorld(t, nil)
	var refused atomic.Bool
	w.step.Store(new(func(name string) {
		refused.CompareAndSwap(false, name == "confirm" && w.deposed.Load())
		w.deposed.CompareAndSwap(false, name == "catalog.BackupProgress")
	}))
	w.want()
	w.await("a refusal", refused.Load)
	if all, r := w.listed(), w.repository(); len(all) > 0 || r.Wanted[0].Failure.Count > 0 {
		t.Errorf("%+v\n%+v", all, r)
	}
}

// TestSecondCluster: of two clusters that share a repository only one writes, also after the other has taken over.
func TestSecondCluster(t *testing.T) {
	t.Parallel()
	first := newWorld(t, nil)
	first.want()
	first.settle()
	second := newWorld(t, first)
	second.want()
	second.await("the other writer", func() bool { return second.repository().Writer.Other != nil })
	if all := first.listed(); len(all) != 1 {
		t.Fatalf("%+v", all)
	}
	second.do(catalog.TakeOverRepository{Repository: second.id})
	second.settle()
	id := first.want()
	first.await("the other writer", func() bool { return first.repository().Writer.Other != nil })
	all, err := first.jobs.List(t.Context(), LocationOf(first.repository()))
	if len(all.Backups) != 2 || all.Backups[1].Snapshot == id.Snapshot {
		t.Errorf("%+v, %v", all, err)
	}
}

// TestLostSnapshot: a snapshot that no node has is not saved as zeros.
func TestLostSnapshot(t *testing.T) {
	t.Parallel()
	w := newWorld(t, nil)
	w.unserved.Store(&snapshot.ErrNowhere)
	w.want()
	w.settle()
	if all, r := w.listed(), w.repository(); len(all) > 0 || r.Last[w.volume].Failure.Cause != catalog.CauseVolume {
		t.Errorf("%+v\n%+v", all, r)
	}
}

// TestNotThere: nothing is written to the mount point of a disk that is not mounted, and the backup is made when it is
// back.
func TestNotThere(t *testing.T) {
	t.Parallel()
	w := newWorld(t, nil)
	place, away := w.repository().Address, filepath.Join(t.TempDir(), "away")
	if err := errors.Join(os.Rename(place, away), os.Mkdir(place, 0o700)); err != nil {
		t.Fatal(err)
	}
	w.want()
	w.await("more failures than a backup has attempts", func() bool {
		r := w.repository()
		f := r.FailureOf(catalog.JobBackup)
		return f.Cause == catalog.CauseNotThere && f.Count > catalog.MaxAttempts
	})
	if err := syscall.Rename(away, place); err != nil { // fails unless the place is empty
		t.Fatal(err)
	}
	if w.settle(); len(w.listed()) != 1 {
		t.Error("the backup was not made")
	}
}

// TestMaintenance: a check finds a damaged pack, and the backup and its run are made again. An older one is marked. The
// monthly full backup replaces a backup that differs. One manifest is left each time, and garbage collection keeps what
// it needs.
func TestMaintenance(t *testing.T) {
	t.Parallel()
	w := newWorld(t, nil)
	older := w.want()
	w.settle()
	w.live = make([]byte, volumeSize) // so that the next backup does not repair this one
	id := w.want()
	w.settle()
	if err := filepath.WalkDir(w.repository().Address, func(path string, e fs.DirEntry, err error) error {
		rel, _ := filepath.Rel(w.repository().Address, path)
		if err != nil || e.IsDir() || rel[0] != 'p' {
			return err
		}
		b, err := os.ReadFile(path)
		return errors.Join(err, os.WriteFile(path, make([]byte, len(b)), 0))
	}); err != nil {
		t.Fatal(err)
	}
	w.do(catalog.RequestCheck{Repository: w.id, AllData: true})
	w.settle()
	if r := w.repository(); r.Upkeep.AnsweredBad == 0 || r.Last[w.volume].Bad || !r.CorruptionTest()(older) {
		t.Fatalf("%+v", r)
	}
	w.do(catalog.DeleteBackups{Repository: w.id, Backups: []catalog.BackupID{older}})
	w.settle()
	w.mu.Lock()
	w.snapshots[id.Snapshot][0]++ // as if the first backup had missed a change
	w.mu.Unlock()
	w.do(catalog.RepeatBackup{Epoch: w.State().Epoch, Repository: w.id,
		Volume: w.volume})
	w.settle()
	cleaner := &worker{Jobs: w.jobs, task: newTask(w.State(), w.repository())}
	err := cleaner.runJob(t.Context(), plan.Job{Kind: catalog.JobClean, Full: true})
	cleaner.closeChild()
	if w.settle(); err != nil || w.repository().Upkeep.CleanedFully.IsZero() || len(w.listed()) != 1 {
		t.Fatal(err)
	}
}

// TestHungChild: a child that never answers holds up neither a cancellation, nor a hand-over, nor a shutdown.
func TestHungChild(t *testing.T) {
	t.Parallel()
	var hangs, follows atomic.Bool
	var running atomic.Int64
	w := newWorld(t, nil, func(c *Config) {
		start := c.Start
		c.Leads = func() bool { return !follows.Load() }
		c.Start = func() (io.ReadWriteCloser, error) {
			if !hangs.Load() {
				return start()
			}
			ours, theirs := net.Pipe()
			running.Add(1)
			go func() { io.Copy(io.Discard, theirs); running.Add(-1) }()
			return ours, nil
		}
	})
	hangs.Store(true)
	children := func(n int64) { w.await(fmt.Sprint(n, " children"), func() bool { return running.Load() == n }) }
	id := w.want()
	children(1)
	w.do(catalog.CancelBackups{Repository: w.id, Run: id.Snapshot})
	children(0)
	w.want()
	asked := make(chan error)
	go func() { _, err := w.jobs.List(t.Context(), LocationOf(w.repository())); asked <- err }()
	children(2)
	follows.Store(true)
	if children(0); !errors.Is(<-asked, errNotLeader) {
		t.Error("the question has not ended with the reign")
	}
	follows.Store(false)
	children(1)
	w.stop()
	if r := w.repository(); len(r.Failures) > 0 || r.Wanted[0].Failure.Count > 0 {
		t.Errorf("the child was ended by its silence: %+v", r)
	}
}

// TestChooseBetterBackup: of two backups of one snapshot, the better one is kept.
func TestChooseBetterBackup(t *testing.T) {
	holes := []block.Extent{{Len: 4096}}
	for _, c := range []struct {
		why            catalog.RedoReason
		first, again   repository.Backup
		keeps, differs bool
	}{
		{catalog.RedoCompare, repository.Backup{Content: "a"}, repository.Backup{Content: "a"}, true, false},
		{catalog.RedoCompare, repository.Backup{Content: "a"}, repository.Backup{Content: "b"}, false, true},
		{catalog.RedoCompare, repository.Backup{Content: "a"}, repository.Backup{Unreadable: holes}, true, false},
		{catalog.RedoCompare, repository.Backup{Unreadable: holes}, repository.Backup{Content: "b"}, false, false},
		{catalog.RedoRepair, repository.Backup{Content: "a"}, repository.Backup{Content: "a"}, false, false},
	} {
		c.first.ID = "first"
		if kept, differs := chooseBetterBackup(c.why, c.first, c.again); (kept.ID == "first") != c.keeps ||
			differs != c.differs {
			t.Errorf("%+v: %+v, %v", c, kept, differs)
		}
	}
}

// TestRedact: a secret is removed from the text of an error, and the error keeps its kind.
func TestRedact(t *testing.T) {
	p := Location{secrets: catalog.Secrets{KeyID: "AKIA0123456789", Key: "e"}}
	err := p.redact(fmt.Errorf("%w: AKIA0123456789", repository.ErrKey))
	if !errors.Is(err, repository.ErrKey) || err.Error() != repository.ErrKey.Error()+": [secret]" {
		t.Error(err)
	}
}

// TestRestoreLeavesFreeSpace: a restore takes the free space that copies may have and no more, and does not ask for
// each write.
func TestRestoreLeavesFreeSpace(t *testing.T) {
	freeSpace, asked := int64(10<<30), 0
	pace := New(Config{Space: spaceFunc(func() int64 { asked++; return freeSpace }),
		Pace: func(_ context.Context, bytes int64) error { freeSpace -= bytes; return nil }}).paceRestore(ids.Volume{})
	var err error
	for err == nil && freeSpace >= 0 {
		err = pace(t.Context(), 4<<20)
	}
	if !errors.Is(err, errPoolFull) || freeSpace != 0 || asked > 50 {
		t.Errorf("%d bytes are left after %d questions: %v", freeSpace, asked, err)
	}
}

// TestQueryOutlastsLoop: the loop may end or panic while a call asks a repository. The call still ends its own task.
func TestQueryOutlastsLoop(t *testing.T) {
	j, query := New(Config{}), taskKey{queryTask, ids.New()}
	j.tasks[query], j.tasks[taskKey{jobsTask, ids.New()}] = &task{cancel: func(error) {}}, &task{}
	j.Loops()[0].End()
	if j.removeTask(query); len(j.tasks) > 0 {
		t.Error(j.tasks)
	}
}
