package cli

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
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

func TestCommandsEndAsTheirTasksDo(t *testing.T) {
	running, ended := api.Task{State: api.TaskRunning}, api.Task{State: api.TaskDone, Ended: true}
	begun := []any{map[string]any{"task": "work-1"}}

	for _, command := range []struct{ line, call, report string }{
		{"cluster rekey", "POST /v1/cluster/keys", "GET /v1/cluster/keys"},
		{"standby promote --yes", "POST /v1/standby/promote", "GET /v1/standby"},
		{"backup create vm1", "POST /v1/backups", ""},
	} {
		for last, want := range map[*api.Task]int{&ended: done, {State: api.TaskFailed, Ended: true}: failed} {
			c := &canned{answers: map[string][]any{command.call: begun, command.report: {struct{}{}},
				"GET /v1/tasks/work-1": {running, *last}}}

			if status, output := c.run(t, command.line); status != want {
				t.Errorf("%s with a task that is %s: expected the status %d, got %d and %q", command.line, last.State,
					want, status, output)
			}
		}
	}
}

func TestRemovalRepeatsItsCallOnlyIfTheLeaderStoresNoConsent(t *testing.T) {
	heldUp := api.Task{State: api.TaskFailed, Blocked: true, Why: "no space",
		Emptying: &api.Emptying{Left: 1, Stays: []string{"vm1"}}}

	for version, want := range map[int]int{catalog.RemovalConsentSince - 1: done, catalog.RemovalConsentSince: failed} {
		c := &canned{answers: map[string][]any{
			"POST /v1/nodes/node1/remove-pool": {map[string]any{"task": "work-1", "left": 1}, api.Emptying{Done: true}},
			"GET /v1/cluster/upgrade":          {api.Upgrade{Version: version}},
			"GET /v1/tasks/work-1":             {heldUp},
		}}

		if status, output := c.run(t, "pool remove node1 /pool --yes"); status != want {
			t.Errorf("at version %d: expected the status %d, got %d and %q", version, want, status, output)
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
