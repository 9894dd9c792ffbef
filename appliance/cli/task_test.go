package cli

import (
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// TestTaskList: the command shows the leader's list. It adds the backups of an older leader, each once, and says what
// that one does not list.
func TestTaskList(t *testing.T) {
	kinds, _ := json.Marshal(api.TaskKinds())
	const (
		scrub  = `{"id":"scrub.1","kind":"scrub","volume":"vm1","state":"running","done":1048576,"total":4194304}`
		backup = `{"id":"backup.7","kind":"backup","title":"backup of vm2 to usb","job":"7","state":"waiting",` +
			`"retrying":true,"why":"unplugged"}`
		job = `[{"id":"7","kind":"backup","repository":"usb","volumes":["vm2"],"state":"waiting","retrying":true,` +
			`"why":"unplugged"}]`
		table = "TASK STATE DONE LEFT NOTE scrub of vm1 running 1 MiB of 4 MiB (25 %) - - " +
			"backup of vm2 to usb retrying - - unplugged"
	)
	for name, c := range map[string]struct {
		tasks, kinds, jobs string // empty: there is no such call
		flag, want         string
		warns              bool
	}{
		"none":                   {tasks: "[]", kinds: string(kinds), want: "No task runs or waits."},
		"none as JSON":           {tasks: "[]", kinds: string(kinds), flag: "--json", want: "[]"},
		"two":                    {tasks: "[" + scrub + "," + backup + "]", kinds: string(kinds), want: table},
		"an older leader":        {tasks: "[" + scrub + "]", jobs: job, want: table, warns: true},
		"through an older node":  {tasks: "[" + scrub + "," + backup + "]", jobs: job, want: table, warns: true},
		"a leader of no backups": {tasks: "[]", want: "The leader lists no task.", warns: true},
	} {
		flags, _ := serveAPI(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			answer := map[string]string{"/v1/tasks?all=1": c.tasks, "/v1/task-kinds": c.kinds,
				"/v1/backup-jobs": c.jobs}[r.URL.RequestURI()]
			if answer == "" {
				w.WriteHeader(http.StatusNotFound)
				answer = `{"error":{"code":"not-found","message":"there is no call"}}`
			}
			io.WriteString(w, answer)
		}))
		var out, output strings.Builder
		args := append(strings.Fields("task list "+c.flag), flags...)
		status := Run(t.Context(), args, Streams{Out: &out, Err: &output})
		if status != done || strings.Join(strings.Fields(out.String()), " ") != c.want ||
			strings.Contains(output.String(), "replace, maintenance") != c.warns || !c.warns && output.Len() > 0 {
			t.Errorf("%s: status %d\n%s%s", name, status, &out, &output)
		}
	}
}
