package cli

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// refusingLeader refuses each change that does not accept cuts-host, and counts the others.
func refusingLeader(t *testing.T) (flags []string, changes *atomic.Int32) {
	changes = new(atomic.Int32)

	flags, _ = serveAPI(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.Contains(r.Header.Get(api.AcceptHeader), string(api.CutsHost)) {
			refusal := api.Errorf(api.ErrConflict.For(api.ReasonHarm), "use --yes", "pve1 uses vm1")
			refusal.Harms = []api.Harm{{Kind: api.CutsHost, Text: "pve1\x1b[2J uses vm1"}}
			api.Refuse(w, refusal)

			return
		}

		changes.Add(1)
		_ = json.NewEncoder(w).Encode(api.Ended{Done: true})
	}))

	return flags, changes
}

func TestPersonIsShownTheLeadersHarmsAndAsked(t *testing.T) {
	for answer, want := range map[string]int32{"": 0, "no": 0, "y": 1} {
		flags, changes := refusingLeader(t)
		c, end := newConsole(t), make(chan int, 1)

		go func() {
			end <- Run(t.Context(), slices.Concat([]string{"lun", "unexport", "vm1"}, flags),
				Streams{In: c.tty, Out: &strings.Builder{}, Err: c.tty})
		}()

		c.awaits(t, "[y/N] ")
		if seen := c.seen.String(); !strings.Contains(seen, " uses vm1") || strings.Contains(seen, "\x1b") {
			t.Errorf("expected the harm as plain text, got %q", seen)
		}

		fmt.Fprintln(c, answer)
		if status := <-end; changes.Load() != want || (status == done) != (want == 1) {
			t.Errorf("expected %d changes after %q, got %d, and the status %d", want, answer, changes.Load(), status)
		}
	}
}

func TestScriptHasToAcceptHarms(t *testing.T) {
	for flag, want := range map[string]int32{"": 0, "--accept widens-access": 0, "--accept cuts-host": 1, "--yes": 1} {
		flags, changes := refusingLeader(t)
		var printed strings.Builder

		status := Run(t.Context(), slices.Concat(strings.Fields("lun unexport vm1 "+flag), flags),
			Streams{In: strings.NewReader(""), Out: &printed, Err: &printed})
		if changes.Load() != want || (status == done) != (want == 1) {
			t.Errorf("expected %d changes with %q, got %d, and: %s", want, flag, changes.Load(), &printed)
		}
	}
}
