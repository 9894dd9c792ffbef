package cli

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// TestFilesRestored: people learn what was restored in a share, or what would be.
func TestFilesRestored(t *testing.T) {
	for want, x := range map[string]struct {
		out api.RollbackResult
		dry bool
	}{
		"There is nothing to restore: the files are as they were.\n": {
			api.RollbackResult{Files: &api.RestoredFiles{Unchanged: 9}},
			false},
		"No file was restored.\nClients were using 1 file, which did not change: /a\n": {
			api.RollbackResult{Files: &api.RestoredFiles{Stayed: 1, Names: []string{"/a"}}}, false},
		"1 file was restored (5 MiB).\n2 files were deleted that the snapshot does not have.\n" +
			"Clients were using 1 file, which did not change: /a\n": {api.RollbackResult{Bytes: 5 << 20,
			Files: &api.RestoredFiles{Restored: 1, Deleted: 2, Stayed: 1, Names: []string{"/a"}}}, false},
		"1 file and 2 directories were restored (0 B).\nThe old owner, rights or times of 1 file were restored.\n" +
			"1 directory was deleted that the snapshot does not have.\n": {api.RollbackResult{Files: &api.RestoredFiles{
			Restored: 3, Attributes: 1, Deleted: 1, Directories: api.RestoredDirectories{Restored: 2, Deleted: 1}}},
			false},
		"The old owner, rights or times of 3 files would be restored.\n" +
			"Files that did not exist then stay. --delete deletes them.\nBut now this would be refused: no room\n": {
			api.RollbackResult{Refused: "no room", Files: &api.RestoredFiles{Attributes: 3}}, true},
	} {
		if got := filesRestored(x.out, x.dry, false); got != want {
			t.Errorf("%q, not %q", got, want)
		}
	}
}

func TestDryRunPrintsWhatReplacingFilesDoesToPrograms(t *testing.T) {
	text := breaksOpenFiles(&api.RestoredFiles{Restored: 9, InUse: 6, InUseNames: []string{"/a", "/b"}})
	for _, want := range []string{"have a file open get errors", "first shut down the guests",
		"Clients have written to /a, /b and 4 more in the last 10 minutes."} {
		if !strings.Contains(text, want) {
			t.Errorf("it does not say %q: %s", want, text)
		}
	}
	if text := breaksOpenFiles(&api.RestoredFiles{Attributes: 1}); strings.Contains(text, "guests") {
		t.Error("no file is replaced:", text)
	}
}

// TestRestoreInScript: if nothing could be restored, the command fails.
func TestRestoreInScript(t *testing.T) {
	const stay = "nothing was restored, because clients were using"
	idle, disk := &api.RestoredFiles{Restored: 1}, &api.RestoredFiles{Restored: 1, InUse: 1}
	for name, x := range map[string]struct {
		plan, out *api.RestoredFiles // nil: the volume is no share
		flags     string
		fails     string // what the error says; empty: there is none
		restores  bool
	}{
		"a volume":       {restores: true},
		"idle files":     {idle, idle, "", "", true},
		"a disk, --yes":  {disk, idle, "--yes", "", true},
		"a disk, beside": {disk, idle, "--to b", "", true},
		"no change":      {&api.RestoredFiles{}, &api.RestoredFiles{Unchanged: 1}, "", "", true},
		"a busy file":    {idle, &api.RestoredFiles{Stayed: 1}, "", stay, true},
	} {
		restored := false
		flags, _ := serveAPI(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			var g api.RollbackRequest
			out := api.RollbackResult{Volume: "files", Files: x.plan}
			if err := json.NewDecoder(r.Body).Decode(&g); err == nil && !g.DryRun {
				restored = true
				out = api.RollbackResult{Volume: "files", Files: x.out, Done: true}
			}
			w.Header().Set("Content-Type", "application/json")
			_ = json.NewEncoder(w).Encode(out)
		}))
		errs := &strings.Builder{}
		status := Run(t.Context(), slices.Concat([]string{"snapshot", "restore", "files", "monday"},
			strings.Fields(x.flags), flags), Streams{In: strings.NewReader(""), Out: &strings.Builder{}, Err: errs})
		output := strings.Join(strings.Fields(errs.String()), " ")
		if (status == done) != (x.fails == "") || !strings.Contains(output, x.fails) || restored != x.restores {
			t.Errorf("%s: status %d, restored: %v, %s", name, status, restored, output)
		}
	}
}
