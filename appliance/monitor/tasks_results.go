package monitor

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/task"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file opens a record for each task whose id somebody gets, and stores the result in it.

// recordTimeout bounds a commit about tasks. Lists are answered without a quorum, too.
const recordTimeout = 3 * time.Second

func storesResults(st *catalog.State) bool { return st.MayWrite(catalog.TaskResultsSince) == nil }

func (l TaskList) commit(ctx context.Context, b catalog.Body) error {
	ctx, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()

	_, err := l.Propose(ctx, catalog.Command{Time: time.Now(), Body: b})

	return err
}

func recordOf(t task.Task) catalog.TaskRecord {
	return catalog.TaskRecord{Key: t.ID, Kind: string(t.Kind), Title: t.Title, Volume: t.Volume}
}

// openIDs returns the ids of the open records, by their keys.
func openIDs(st *catalog.State) map[string]string {
	all := map[string]string{}
	for _, r := range st.Tasks.Records {
		if r.IsOpen() {
			all[r.Key] = r.ID
		}
	}

	return all
}

// withIDs gives listed tasks the ids of their records, and opens those that are missing. A task without a record keeps
// its key.
func (l TaskList) withIDs(ctx context.Context, tasks []task.Task) []task.Task {
	st := l.State()
	open, room := openIDs(st), st.Tasks.Room(false)

	var missing []catalog.TaskRecord
	for _, t := range tasks {
		// The leader's memory may lag behind the catalog.
		if open[t.ID] == "" && len(missing) < room && !volumeOutcome(st, task.Ref{Key: t.ID}).Ended {
			missing = append(missing, recordOf(t))
		}
	}
	if len(missing) > 0 && storesResults(st) && l.commit(ctx, catalog.TrackTasks{Records: missing}) == nil {
		open = openIDs(l.State())
	}

	for i, t := range tasks {
		tasks[i].ID = cmp.Or(open[t.ID], t.ID)
	}

	return tasks
}

// judge returns a function that tells from st whether a task has ended, and how. It returns the zero Task for a key of
// which nothing is known.
func (l TaskList) judge(st *catalog.State) func(task.Ref) task.Task {
	listed := sync.OnceValue(func() []task.Task { return l.Subjects(st) })

	return func(ref task.Ref) task.Task {
		t := volumeOutcome(st, ref)
		if t.State != "" {
			return t
		}

		if i := slices.IndexFunc(listed(), func(t task.Task) bool { return t.ID == ref.Key }); i >= 0 {
			return listed()[i]
		}

		t = l.Outcome(st, ref)
		t.ID, t.Kind = ref.Key, cmp.Or(t.Kind, task.Kind(ref.First()))
		t.Title = cmp.Or(t.Title, string(t.Kind))

		return t
	}
}

// Settle implements api.TaskKeeper.
func (l TaskList) Settle(ctx context.Context) error {
	if !l.Leads() {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, recordTimeout) // It includes the wait for the lock.
	defer cancel()

	l.Settling.Lock()
	defer l.Settling.Unlock()

	st := l.State()
	judge := l.judge(st)

	var ends catalog.Batch
	for _, r := range st.Tasks.Records {
		if !r.IsOpen() {
			continue
		}

		t := judge(task.Ref{Key: r.Key, Began: r.Began})
		if t.State == "" {
			t = task.Fails("nothing shows that it has reached its end")
		}
		if t.Ended {
			ends = append(ends, catalog.EndTask{Key: r.ID, State: string(t.State), Why: t.Why})
		}
	}
	if len(ends) == 0 {
		return nil
	}

	return l.commit(ctx, ends)
}

// Track implements api.TaskKeeper.
func (l TaskList) Track(ctx context.Context, call api.TaskCall) (out api.TrackedTasks) {
	st := l.State()
	judge := l.judge(st)

	// A repeated call gets the tasks of its first attempt, unless it has begun a failed one again.
	records := slices.DeleteFunc(st.Tasks.OfRequest(call.Request), func(r catalog.TaskRecord) bool {
		return r.Call != call.Attempt.Call ||
			(r.State == api.TaskFailed && judge(task.Ref{Key: r.Key, Began: r.Began}).State != task.Failed)
	})
	if len(records) == 0 {
		records = l.open(ctx, call)
	}

	out.IsDone = true
	for _, r := range records {
		out.IsDone = out.IsDone && r.State == api.TaskDone
		if r.Request == call.Request && r.Audit != nil {
			out.Title = r.Title
		}
		if maySee(call.Attempt.Caller, r.Kind, r.Volume) {
			out.IDs = append(out.IDs, cmp.Or(r.ID, r.Key))
		}
	}

	return out
}

// open returns a record for each task of a call. One that could not be stored has no id.
func (l TaskList) open(ctx context.Context, call api.TaskCall) (records []catalog.TaskRecord) {
	st := l.State()
	judge, listed := l.judge(st), l.derive(st)

	for _, key := range call.Keys {
		t := judge(task.Ref{Key: key, Began: time.Now()})
		isDone := t.State == api.TaskDone
		if i := slices.IndexFunc(listed, func(t task.Task) bool { return t.ID == key }); i >= 0 {
			t = listed[i]
		}

		r := recordOf(t)
		r.Request, r.Call = call.Request, call.Attempt.Call
		if !isDone { // Otherwise the call's own entry says all.
			end := call.Attempt
			if call.Event == nil {
				end.Action = "finished the " + t.Title
			} else {
				r.Event = new(l.Event(end.Caller, *call.Event))
			}
			r.Audit = new(l.AuditEntry(end))
		}
		records = append(records, r)
	}

	isStored := storesResults(st) && l.commit(ctx, catalog.TrackTasks{Records: records}) == nil
	known, after := openIDs(st), l.State()
	for i, r := range records {
		stored, _ := after.Tasks.Newest(r.Key)
		if isStored && (stored.Request == call.Request || stored.ID == known[r.Key]) && stored.ID != "" {
			records[i] = stored
		} else {
			records[i].Request = ""
		}

		if r.Audit == nil {
			records[i].State = api.TaskDone
		}
	}

	return records
}

// NameOf implements api.TaskKeeper. It knows tasks, nodes, pools, snapshots and the jobs of repositories.
func (l TaskList) NameOf(text string) string {
	st := l.State()
	if r, isTask := st.Tasks.Newest(text); isTask {
		return r.Title
	}

	id, err := ids.Parse(text)
	if err != nil {
		return text
	}

	for _, n := range st.Nodes {
		if p, has := n.PoolWithID(ids.Pool(id)); has {
			return p.Path
		}
	}
	for v := range st.Snapshots {
		if x, has := st.SnapshotByID(v, id); has {
			return x.Name
		}
	}
	for _, r := range st.Repositories {
		if i := slices.IndexFunc(r.Runs, func(run catalog.BackupRun) bool { return run.ID == id }); i >= 0 {
			return r.Runs[i].Name
		}
	}

	return cmp.Or(st.Nodes[ids.Node(id)].Name, st.Repositories[id].Name, text)
}
