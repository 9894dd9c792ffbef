package controller

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
)

// fakeFiles records in which order a share and the mirrors are asked for the steps of a snapshot.
type fakeFiles struct {
	mu     sync.Mutex
	steps  []string
	fails  map[string]error // by step
	saving chan struct{}    // SaveTree waits until it is closed; nil: it does not wait
}

func (f *fakeFiles) did(step string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.steps = append(f.steps, step)
	return f.fails[step]
}

// seen returns the steps since forget.
func (f *fakeFiles) seen() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.steps)
}

func (f *fakeFiles) forget() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.steps = nil
}

// fail sets the error of a step.
func (f *fakeFiles) fail(step string, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.fails[step] = err
}

func (f *fakeFiles) SaveTree(context.Context, ids.Volume, ids.ID) error {
	if f.saving != nil {
		<-f.saving
	}
	return f.did("save")
}
func (f *fakeFiles) Freeze(ids.Volume, ids.ID, time.Duration) error { return f.did("freeze") }
func (f *fakeFiles) Thaw(ids.Volume, ids.ID) (*catalog.TreeImageLocation, error) {
	return placeholderFileTree(), f.did("thaw")
}
func (f *fakeFiles) EndPoint(ids.Volume, ids.ID) { f.did("end") }

// recordedMirror records the steps that a mirror is asked for.
type recordedMirror struct {
	Mirror
	f *fakeFiles
}

func (m recordedMirror) StepSnapshotPoint(o mirror.PointRequest) {
	m.f.did("mirror " + o.Step.String())
	m.Mirror.StepSnapshotPoint(o)
}

// TestSnapshotOfShare: a share stands still before its mirror holds writes, and goes on after all members have begun to
// keep old bytes. If the share refuses, because only an admin can make space, the request fails at once.
func TestSnapshotOfShare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := three()
		f.w.view = f.w.change()
		find(f.w.view, volumeID("v1")).Share = true
		files := &fakeFiles{fails: map[string]error{}}
		r := f.start(t, "a", func(ctx context.Context, c mirror.Config) (Mirror, error) {
			m, err := mirror.Open(ctx, c)
			if c.Params.Volume.Share {
				return recordedMirror{m, files}, err
			}
			return m, err
		})
		r.d.Files = files
		defer r.Close(nil)
		r.Lead()
		time.Sleep(20 * time.Millisecond)
		take := func() ([]catalog.Snapshot, error) {
			files.forget()
			defer time.Sleep(time.Second)
			return r.Snapshot(t.Context(), Snapshot{Volumes: []ids.Volume{volumeID("v1")},
				Template: catalog.TakeSnapshot{Group: ids.New(), Name: "monday", By: catalog.ByPerson}})
		}
		made, err := take()
		if err != nil || len(made) != 1 || made[0].Files == nil {
			t.Fatal(made, err)
		}
		if want := []string{"save", "mirror prepare", "freeze", "mirror hold", "mirror begin", "thaw",
			"mirror settle"}; !slices.Equal(files.seen()[:len(want)], want) || !slices.Contains(files.seen(), "end") {
			t.Errorf("%q", files.seen())
		}
		full, begun := fault.New(fault.Conflict, "no space", ""), time.Now()
		files.fail("save", full)
		if _, err := take(); !errors.Is(err, full) || time.Since(begun) > 2*time.Second || len(files.seen()) > 3 {
			t.Errorf("%v after %v: %q", err, time.Since(begun), files.seen())
		}
		files.fail("save", nil)
		files.fail("thaw", errors.New("the tree has changed"))
		if made, err := take(); err == nil {
			t.Error("the tree had changed, and there is a snapshot:", made)
		}
		f.mu.Lock()
		f.w.view = f.w.change()
		find(f.w.view, volumeID("v1")).Share = false
		f.mu.Unlock()
		r.ViewChanged()
		if made, err := take(); err != nil || made[len(made)-1].Files != nil {
			t.Error("a share has become a standby volume, and its snapshot has a file tree:", made, err)
		}
	})
}

// TestPointEndsEarly: if a snapshot point ends while the file tree of a share is still being saved, the mirror does not
// begin that point afterwards. So the next snapshot can be made at once.
func TestPointEndsEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := three()
		f.w.view = f.w.change()
		v, id := volumeID("v1"), ids.New()
		find(f.w.view, v).Share = true
		files := &fakeFiles{saving: make(chan struct{})}
		r := f.start(t, "a", nil)
		r.d.Files = files
		defer r.Close(nil)
		r.Lead()
		time.Sleep(20 * time.Millisecond)
		ask := func(step mirror.PointStep) {
			r.mu.Lock()
			r.stepSnapshotPoint(StepSnapshotPoint{Volume: v, Epoch: r.mirrors[v].epoch, Files: true,
				Request: mirror.PointRequest{ID: id, Step: step, Within: time.Minute}})
			r.mu.Unlock()
			synctest.Wait()
		}
		ask(mirror.PointPrepare)
		ask(mirror.PointEnd)
		close(files.saving)
		synctest.Wait()
		if want := []string{"end", "save", "end"}; !slices.Equal(files.seen(), want) {
			t.Errorf("%q, not %q", files.seen(), want)
		}
		begun := time.Now()
		made, err := r.Snapshot(t.Context(), Snapshot{Volumes: []ids.Volume{v},
			Template: catalog.TakeSnapshot{Group: ids.New(), Name: "monday", By: catalog.ByPerson}})
		if err != nil || len(made) != 1 || time.Since(begun) > time.Second {
			t.Error(made, err, time.Since(begun))
		}
	})
}
