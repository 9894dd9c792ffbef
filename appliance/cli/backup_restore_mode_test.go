package cli

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// restoringLeader answers the restore of a site that has one volume, and records the modes of the calls that begin it.
type restoringLeader struct {
	isForeign bool

	mu    sync.Mutex
	modes []string
}

func (l *restoringLeader) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var call api.RestoreSite
	err := json.NewDecoder(r.Body).Decode(&call)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}

	out := api.SiteRestore{Run: api.BackupRun{Name: "nightly"}, NeedsMode: l.isForeign && call.RestoreMode == "",
		Steps: []api.SiteStep{{Kind: "volume", Name: "erp", State: api.StepPlanned}}}
	if out.NeedsMode {
		out.Failure = "the exports stay closed"
	}

	if !call.DryRun {
		out.Steps[0].State = api.StepDone

		l.mu.Lock()
		l.modes = append(l.modes, call.RestoreMode)
		l.mu.Unlock()
	}

	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(out)
}

func (l *restoringLeader) takenModes() []string {
	l.mu.Lock()
	defer l.mu.Unlock()

	return slices.Clone(l.modes)
}

func TestCommandOfARecoverySheetAsksOnlyAboutAnotherCluster(t *testing.T) {
	const (
		command = "backup restore --all --from nas --together"
		isOff   = "Is the former cluster off for good?"
		isTrial = "Is this a trial?"
		goOn    = "Restore it?"
	)

	for name, x := range map[string]struct {
		isForeign bool
		flags     []string
		dialogue  [][2]string // each question with its answer
		mode      string
	}{
		"a disaster":      {true, nil, [][2]string{{isOff, "y"}, {goOn, "y"}}, api.RestoreReal},
		"a trial":         {true, nil, [][2]string{{isOff, "n"}, {isTrial, "y"}, {goOn, "y"}}, api.RestoreTrial},
		"no choice":       {true, nil, [][2]string{{isOff, ""}, {isTrial, ""}, {goOn, "y"}}, ""},
		"with --yes":      {true, []string{"--yes"}, nil, ""},
		"its own backups": {false, nil, [][2]string{{goOn, "y"}}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			leader := &restoringLeader{isForeign: x.isForeign}
			flags, _ := serveAPI(t, leader)

			c, end := newConsole(t), make(chan int, 1)
			go func() {
				end <- Run(t.Context(), slices.Concat(strings.Fields(command), flags, x.flags),
					Streams{In: c.tty, Out: &strings.Builder{}, Err: c.tty})
				fmt.Fprintln(c.tty, "It has ended, without [y/N] ")
			}()

			for _, line := range append(x.dialogue, [2]string{"It has ended", ""}) {
				c.awaits(t, "[y/N] ")
				if !strings.Contains(c.seen.String(), line[0]) {
					t.Fatalf("expected %q, got %q", line[0], &c.seen)
				}

				c.seen.Reset()
				fmt.Fprintln(c, line[1])
			}

			status, wantsDone := <-end, !x.isForeign || x.mode != ""
			if (status == done) != wantsDone {
				t.Errorf("expected success to be %t, got the status %d", wantsDone, status)
			}

			if got := leader.takenModes(); !slices.Equal(got, []string{x.mode}) {
				t.Errorf("expected one restore with the mode %q, got %q", x.mode, got)
			}
		})
	}
}
