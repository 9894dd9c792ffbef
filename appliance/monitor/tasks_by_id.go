package monitor

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/task"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file answers the calls that read, await and cancel one task.

const (
	maxWaitSeconds = 60
	waitInterval   = 250 * time.Millisecond
)

// await answers GET /v1/tasks/ID.
func (l TaskList) await(ctx context.Context, in api.Input[api.TaskQuery, api.None]) (api.Task, error) {
	deadline := time.Now().Add(time.Duration(min(in.Query.Wait, maxWaitSeconds)) * time.Second)

	t, err := l.find(ctx, in.Name)
	for err == nil && !t.Ended && !t.Blocked && time.Now().Before(deadline) && await.Sleep(ctx, waitInterval) {
		t, err = l.find(ctx, t.ID)
	}

	return t.ToAPI(), err
}

// find returns the task with an id or a key, if the caller may see it.
func (l TaskList) find(ctx context.Context, id string) (task.Task, error) {
	if !l.Leads() {
		return task.Task{}, api.Errorf(api.ErrNoLeader, "repeat the call in a few seconds", "the leader has changed")
	}
	if err := l.Settle(ctx); err != nil {
		return task.Task{}, api.Errorf(api.ErrBusy, "repeat the call", "results of tasks cannot be stored: %v", err)
	}

	t := l.lookUp(ctx, l.State(), id)
	if t.State == "" || !maySee(api.CallerOf(ctx), string(t.Kind), t.Volume) {
		return task.Task{}, api.Errorf(api.ErrNotFound, "pmsapp task list shows what is under way",
			"there is no task %.200q, or its result is forgotten", id)
	}

	return t, nil
}

// lookUp returns a task, or the zero Task.
func (l TaskList) lookUp(ctx context.Context, st *catalog.State, id string) task.Task {
	r, hasRecord := st.Tasks.Newest(id)
	if hasRecord && r.ID == id && !r.IsOpen() {
		t := task.Task{ID: id, Kind: task.Kind(r.Kind), Title: r.Title, Volume: r.Volume, Request: r.Request,
			Ended: true, State: task.State(r.State), Why: r.Why}
		_ = json.Unmarshal([]byte(r.Details), &t.Emptying) // Most results have no details.

		return t
	}

	key := cmp.Or(r.Key, id)
	for _, t := range l.derive(st) {
		if t.ID == key {
			return l.withIDs(ctx, []task.Task{t})[0]
		}
	}

	switch {
	case hasRecord && r.IsOpen(): // Only a stored result is final.
		t := l.judge(st)(task.Ref{Key: key, Began: r.Began})
		if t.Ended || t.State == "" {
			t = task.Continues()
		}
		t.ID, t.Kind, t.Title, t.Volume = r.ID, task.Kind(r.Kind), r.Title, r.Volume

		return t
	case hasRecord || !storesResults(st):
		return l.judge(st)(task.Ref{Key: key})
	}

	return task.Task{}
}

// maySee tells whether a caller may see a task. Other kinds name repositories, or the volumes of others.
func maySee(who api.Caller, kind, volume string) bool {
	ofOneVolume := []string{api.TaskResync, api.TaskMove, api.TaskScrub, api.TaskRestore, api.TaskFlatten,
		api.TaskBackupRestore}

	return !who.IsPlugin() || (slices.Contains(ofOneVolume, kind) && volume != "" &&
		strings.HasPrefix(volume, who.Prefix) && !ids.IsStandbyName(volume))
}

// cancel answers DELETE /v1/tasks/ID.
func (l TaskList) cancel(ctx context.Context, request, id string) error {
	t, err := l.find(ctx, id)
	switch {
	case err != nil || t.State == api.TaskCancelled:
		return err
	case t.Ended:
		return api.Errorf(api.ErrConflict, "pmsapp task show shows how", "the %s has ended already", t.Title)
	case t.Stop == nil:
		return api.Errorf(api.ErrConflict, "", "the %s cannot be cancelled: %s", t.Title, whyUnstoppable(t.Kind))
	}

	// The catalog does not tell a cancelled maintenance from a finished one, so no other result may come first.
	if t.Kind == api.TaskMaintenance {
		l.Settling.Lock()
		defer l.Settling.Unlock()
	}

	stop := *t.Stop
	stop.Request = requests.Step(request, "stop")
	if err := api.Relay(ctx, stop); err != nil {
		return err
	}

	// Some work first completes its present step, and gets its result then.
	st := l.State()
	r, _ := st.Tasks.Newest(t.ID)
	if r.ID == "" || !l.judge(st)(task.Ref{Key: r.Key, Began: r.Began}).Ended {
		return nil
	}

	return l.commit(ctx, catalog.EndTask{Key: r.ID, State: api.TaskCancelled, Why: api.Who(ctx) + " has done so"})
}

func whyUnstoppable(kind task.Kind) string {
	switch kind {
	case api.TaskResync, api.TaskMove, api.TaskSnapshotCopy:
		return "the volume needs this copy, so the cluster would begin it again; pmsapp resync pause holds it back"
	case api.TaskRestore:
		return "a part would have the old content, and a part the new; afterwards you can restore another snapshot"
	case api.TaskRekey, api.TaskEncryption, api.TaskDiskEncryption:
		return "some nodes would have changed, and others not"
	case api.TaskSiteRestore:
		return "it consists of the restores of its volumes, which can be cancelled one by one"
	case api.TaskBackupDelete:
		return "some of the backups may be gone already"
	case api.TaskPromotion:
		return "the other site may have given up its volumes already"
	case api.TaskStandbyCopy:
		return "it lasts as long as the sites are paired"
	}

	return "it is upkeep that the cluster would begin again"
}
