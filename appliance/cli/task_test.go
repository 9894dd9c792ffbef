package cli

import (
	"io"
	"net/http"
	"strings"
	"testing"
)

func TestTaskListShowsTheLeadersList(t *testing.T) {
	const two = `[{"id":"scrub.1","title":"scrub of vm1","state":"running","done":1048576,"total":4194304},` +
		`{"id":"backup.7","title":"backup of vm2 to usb","state":"waiting","retrying":true,"why":"unplugged"}]`

	for name, c := range map[string]struct{ tasks, flag, want string }{
		"none":         {tasks: "[]", want: "No task runs or waits."},
		"none as JSON": {tasks: "[]", flag: "--json", want: "[]"},
		"two": {tasks: two, want: "TASK STATE DONE LEFT NOTE scrub of vm1 running 1 MiB of 4 MiB (25 %) - - " +
			"backup of vm2 to usb retrying - - unplugged"},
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
