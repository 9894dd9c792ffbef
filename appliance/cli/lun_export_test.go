package cli

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// exports runs a command in a script. It returns what the command printed, and the export that it asked for. The
// cluster answers that answer is the export now.
func exports(t *testing.T, command string, answer api.LUN) (printed string, asked api.NewLUN) {
	t.Helper()
	o := &office{}
	flags, _ := serveAPI(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPost {
			o.ServeHTTP(w, r)
			return
		}
		if err := json.NewDecoder(r.Body).Decode(&asked); err != nil {
			t.Error(err)
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(answer)
	}))
	var out strings.Builder
	status := Run(t.Context(), slices.Concat(strings.Fields(command), flags), Streams{In: strings.NewReader(""),
		Out: &out, Err: &out})
	if status != done {
		t.Errorf("%s: status %d", command, status)
	}
	return out.String(), asked
}

func TestChangeOfAnExportSendsOnlyWhatWasTyped(t *testing.T) {
	for command, want := range map[string]api.NewLUN{
		"lun export vm1 --change --paths redirect": {Paths: "redirect"},
		"lun export vm1 --change --paths=virtual --initiator iqn.2026-01.test:new": {
			Initiators: []string{"iqn.2026-01.test:new"}, Paths: "virtual"},
		"lun export vm1 --change --everybody --no-chap --paths nodes": {Paths: "nodes"},
		"lun export plain --change --paths nodes":                     {Paths: "nodes"}, // it is not exported yet
	} {
		_, l := exports(t, command, api.LUN{Volume: "vm1"})
		if !l.Change || l.Paths != want.Paths || l.CHAPUser != want.CHAPUser ||
			!slices.Equal(l.Initiators, want.Initiators) {
			t.Errorf("%s: %+v", command, l)
		}
	}
}

// TestCutOffInScript: a script learns which connected hosts have lost a volume that every host could use before.
func TestCutOffInScript(t *testing.T) {
	printed, _ := exports(t, "lun export idle --change --initiator iqn.2026-01.test:new", api.LUN{Volume: "idle",
		Initiators: []string{"iqn.2026-01.test:new"}, CutOff: []string{"pve1", "pve2"}})
	if !strings.Contains(printed, "idle was in use, and is gone for: pve1, pve2.\n") {
		t.Error(printed)
	}
}
