package api

import (
	"context"
	"crypto/sha256"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

// waits records in which order a fake has waited for views, and has carried out a call.
type waits struct {
	mu    sync.Mutex
	steps []string
}

func (w *waits) add(step string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.steps = append(w.steps, step)
}

func (f *fake) CatchUp(context.Context) { f.waits.add("catch up") }
func (f *fake) Spread(context.Context)  { f.waits.add("spread") }

// TestEachCallWaitsForViews makes each call of the table, with an action that only notes that it has run. The node
// that answers catches up before, and spreads a change before it answers, also if the change has failed.
func TestEachCallWaitsForViews(t *testing.T) {
	wildcard := regexp.MustCompile(`\{\w+\}`)
	for _, c := range tableOf(t) {
		f := &fake{name: "a", leading: c.at != anywhere && c.at != namedNode}
		s := &Server{node: f, accounts: f, log: slog.New(slog.DiscardHandler), mux: http.NewServeMux(),
			auditor: noAuditor{}, token: func() [sha256.Size]byte { return sha256.Sum256([]byte("token")) }}
		if c.file != nil {
			c.file = func(http.ResponseWriter, *http.Request) { f.waits.add("call") }
		}
		c.do = func(context.Context, *http.Request, string, []byte) (any, error) {
			f.waits.add("call")
			return nil, ErrConflict
		}
		s.add(c)
		method, path, _ := strings.Cut(c.pattern, " ")
		r := httptest.NewRequest(method, wildcard.ReplaceAllString(path, "x"), nil)
		r.Header.Set("Authorization", "Bearer token")
		r.Header.Set("Idempotency-Key", NewRequest())
		s.ServeHTTP(httptest.NewRecorder(), r)
		want := []string{"catch up", "call"}
		changesNoView := c.file != nil || c.takesBytes || c.pattern == postRehearsal.pattern
		if method != http.MethodGet && !changesNoView {
			want = append(want, "spread")
		}
		if !slices.Equal(f.waits.steps, want) {
			t.Errorf("%s: %q, want %q", c.pattern, f.waits.steps, want)
		}
	}
}

// TestLaggingNodeGivesNoFinalRefusal lets each call that the leader answers find nothing.
func TestLaggingNodeGivesNoFinalRefusal(t *testing.T) {
	for _, c := range tableOf(t) {
		if c.at != leader {
			continue
		}
		c.do = func(context.Context, *http.Request, string, []byte) (any, error) { return nil, ErrNotFound }

		for stillLeads, want := range map[bool]*Error{true: ErrNotFound, false: ErrNoLeader} {
			s := &Server{node: &fake{name: "a", leading: true}}
			s.ConfirmRefusals(func(context.Context) bool { return stillLeads })

			_, err := s.withFreshView(c)(t.Context(), httptest.NewRequest(http.MethodGet, "/", nil), "", nil)
			if got := asError(err).Code; got != want.Code {
				t.Errorf("%s: got %s, want %s", c.pattern, got, want.Code)
			}
		}
	}
}
