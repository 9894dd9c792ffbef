package cli

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
)

func TestTaskListShowsTheLeadersList(t *testing.T) {
	const two = `[{"id":"scrub.1","title":"scrub of vm1","state":"running","done":1048576,"total":4194304},` +
		`{"id":"backup.7","title":"backup of vm2 to usb","state":"waiting","retrying":true,"why":"unplugged"}]`

	for name, c := range map[string]struct{ tasks, flag, want string }{
		"none":         {tasks: "[]", want: "No task runs or waits."},
		"none as JSON": {tasks: "[]", flag: "--json", want: "[]"},
		"two": {tasks: two, want: "ID TASK STATE DONE LEFT NOTE " +
			"scrub.1 scrub of vm1 running 1 MiB of 4 MiB (25 %) - - " +
			"backup.7 backup of vm2 to usb retrying - - unplugged"},
	} {
		flags, _ := serveAPI(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if got := r.URL.RequestURI(); got != "/v1/tasks?all=1" {
				t.Errorf("%s: got a call of %s, want the list of all tasks", name, got)
			}

			w.Header().Set("Content-Type", "application/json")
			io.WriteString(w, c.tasks)
		}))

		var out strings.Builder
		args := append(strings.Fields("task list "+c.flag), flags...)
		status := Run(t.Context(), args, Streams{Out: &out, Err: &out})

		if got := strings.Join(strings.Fields(out.String()), " "); status != done || got != c.want {
			t.Errorf("%s: got status %d and %q, want %q", name, status, got, c.want)
		}
	}
}

func TestTaskWaitSucceedsOnlyIfTheTaskIsDone(t *testing.T) {
	running := api.Task{Title: "scrub of vm1", State: api.TaskRunning}
	at := func(state string, ended, blocked bool) api.Task {
		return api.Task{Title: running.Title, State: state, Why: "a reason", Ended: ended, Blocked: blocked}
	}

	for want, answers := range map[string][]any{
		"The scrub of vm1 is done.": {running, at(api.TaskFailed, false, false), at(api.TaskDone, true, false)},
		"has failed: a reason":      {running, at(api.TaskFailed, true, false)},
		"was cancelled":             {running, at(api.TaskCancelled, true, false)},
		"is not finished: a reason": {running, at(api.TaskWaiting, false, true)},
		"has failed":                {running, at("of a later release", true, false)},
	} {
		c := &canned{answers: map[string][]any{"GET /v1/tasks/scrub-1": answers}}

		status, output := c.run(t, "task wait scrub-1")
		if (status == done) != strings.HasSuffix(want, "done.") || !strings.Contains(output, want) {
			t.Errorf("expected %q, got the status %d and %q", want, status, output)
		}
	}
}

func TestClusterWaitAwaitsOnlyCopiesThatCanGoOn(t *testing.T) {
	for _, c := range []struct {
		task             api.Task
		isAwaited, noted bool
	}{
		{api.Task{Kind: api.TaskResync, State: api.TaskWaiting}, true, false},
		{api.Task{Kind: api.TaskResync, State: api.TaskWaiting, Blocked: true}, false, true},
		{api.Task{Kind: api.TaskMove, State: api.TaskRunning}, true, false},
		{api.Task{Kind: api.TaskMove, State: api.TaskFailed}, false, true},
		{api.Task{Kind: api.TaskDrain, State: api.TaskRunning}, true, false},
		{api.Task{Kind: api.TaskReplace, State: api.TaskWaiting}, true, false},
		{api.Task{Kind: api.TaskReplace, State: api.TaskFailed}, true, false},
		{api.Task{Kind: api.TaskReplace, State: api.TaskWaiting, Blocked: true}, false, true},
		{api.Task{Kind: api.TaskScrub, State: api.TaskRunning}, false, false},
	} {
		awaited, notes := placementWork([]api.Task{c.task})
		if (awaited != "") != c.isAwaited || (len(notes) > 0) != c.noted {
			t.Errorf("expected %+v, got %q and the notes %q", c, awaited, notes)
		}
	}
}

func TestClusterWaitAwaitsARebuildThatTheLeaderDoesNotList(t *testing.T) {
	blocked := []api.Task{{Kind: api.TaskResync, Volume: "vm1", Blocked: true}}

	for _, c := range []struct {
		places    []string
		tasks     []api.Task
		isAwaited bool
	}{
		{[]string{"node2"}, nil, true},
		{[]string{"node2"}, blocked, false},
		{nil, nil, false},
	} {
		v := api.Volume{Name: "vm1", Wanted: 2, Replicas: []api.Replica{{Node: "node1"}}, RebuildOn: c.places}

		if got := unlistedWork(api.Status{Volumes: []api.Volume{v}}, c.tasks); (got != "") != c.isAwaited {
			t.Errorf("expected %+v, got %q", c, got)
		}
	}
}

func TestClusterWaitAwaitsAMoveIntoAClassThatTheLeaderDoesNotList(t *testing.T) {
	for _, c := range []struct {
		class     string // of the replica
		free      int64  // in the pool of the volume's class
		isAwaited bool
	}{{"hdd", 10, true}, {"hdd", 9, false}, {"ssd", 10, false}} {
		pools := []api.Pool{{Class: "ssd", State: api.PoolOK, Free: c.free}}
		v := api.Volume{Size: 10, Wanted: 1, Class: "ssd", Replicas: []api.Replica{{Node: "node1", Class: c.class}}}
		s := api.Status{Volumes: []api.Volume{v}, Nodes: []api.Node{{Name: "node1", State: "alive", Pools: pools}}}

		if got := unlistedWork(s, nil); (got != "") != c.isAwaited {
			t.Errorf("expected %+v, got %q", c, got)
		}
	}
}
