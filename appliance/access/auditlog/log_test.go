package auditlog

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// site is a leader with the real state machine of the catalog, whose quorum can fail.
type site struct {
	t   testing.TB
	dir string

	mu       sync.Mutex // guards the fields below
	state    *catalog.State
	isAlone  bool // there is no quorum
	isUnsure bool // commands are committed, but their proposer does not learn it
	journal  bytes.Buffer
}

func newSite(t testing.TB) *site {
	st := catalog.Empty()
	st.Cluster, st.Upgraded, st.Users = ids.Cluster{1}, catalog.Version, map[string]catalog.User{"anna": {}}
	return &site{t: t, dir: t.TempDir(), state: st}
}

func (s *site) locked(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func (s *site) State() (st *catalog.State) { s.locked(func() { st = s.state }); return st }
func (s *site) IsLeader() (leads bool)     { s.locked(func() { leads = !s.isAlone }); return leads }

func (s *site) Write(b []byte) (n int, err error) {
	s.locked(func() { n, err = s.journal.Write(b) })
	return n, err
}

func (s *site) CallLeader(context.Context, string, any, any) error { return cluster.ErrNoLeader }

func (s *site) Propose(_ context.Context, c catalog.Command) (r catalog.Result, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	entry, err := s.state.Encode(c)
	if err != nil {
		return r, err
	}
	if s.state, r, err = catalog.Apply(s.state, s.state.Index+1, entry); err == nil && s.isUnsure {
		err = cluster.ErrUnknown
	}
	return r, err
}

// open opens the log of a node whose log level hides everything.
func (s *site) open() *Log {
	return Open(Config{Name: "node1", Dir: s.dir, Cluster: s,
		Log: slog.New(slog.NewTextHandler(s, &slog.HandlerOptions{Level: slog.LevelError}))})
}

// start opens the log, and runs its loop until stop is called.
func (s *site) start() (l *Log, stop func()) {
	l = s.open()
	ctx, cancel := context.WithCancel(s.t.Context())
	var work sync.WaitGroup
	work.Go(func() { (&base.Runner{Log: slog.New(slog.DiscardHandler)}).Run(ctx, l.Loops()...) })
	return l, func() { cancel(); work.Wait() }
}

func (s *site) read(q api.AuditQuery) api.AuditLog {
	s.t.Helper()
	log, err := (&Log{cfg: Config{Cluster: s}}).AuditLog(s.t.Context(), q)
	if err != nil {
		s.t.Fatal(err)
	}
	return log
}

// lines returns the entries, the newest first.
func (s *site) lines(f api.AuditFilter) (all []string) {
	s.t.Helper()
	for _, r := range s.read(api.AuditQuery{AuditFilter: f, Limit: maxLimit}).Entries {
		all = append(all, fmt.Sprintf("%s|%s|%s|%s|%d", r.Who, r.From, r.Action, r.Result, r.Count))
	}
	return all
}

func change(who, action string) api.Attempt {
	return api.Attempt{Kind: api.AuditChange, Caller: api.Caller{Name: who, From: "192.0.2.1:99"}, Action: action,
		Result: api.AuditOK}
}

func wrongPassword(user, from string) api.Attempt {
	return api.Attempt{Kind: api.AuditLogin, Caller: api.Caller{From: from}, User: user, Action: "tried",
		Result: "token"}
}

// TestEachChangeOnce: a call returns when its entry is in the catalog or on the disk. Lost answers, the loss of the
// quorum and a crash neither lose nor repeat an entry.
func TestEachChangeOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		l, stop := s.start()
		for range 6 {
			l.Audit(t.Context(), change("user anna", "first"))
		}
		if got := s.lines(api.AuditFilter{}); len(got) != 6 || got[0] != "user anna|192.0.2.1|first|ok|1" {
			t.Fatal(got)
		}
		s.locked(func() { s.isUnsure = true })
		l.Audit(t.Context(), change("user anna", "second"))
		time.Sleep(time.Minute)
		s.locked(func() { s.isAlone, s.isUnsure = true, false })
		l.Audit(t.Context(), change("user anna", "third"))
		file := filepath.Join(s.dir, FileName)
		atCrash, err := os.ReadFile(file)
		stop()
		if err = errors.Join(err, os.WriteFile(file, atCrash, 0o600)); err != nil {
			t.Fatal(err)
		}
		s.locked(func() { s.isAlone = false })
		l, stop = s.start()
		l.Audit(t.Context(), change("user anna", "fourth"))
		stop()
		got := strings.Join(s.lines(api.AuditFilter{}), "\n")
		for _, word := range []string{"second", "third", "fourth"} {
			if strings.Count(got, word) != 1 || strings.Count(s.journal.String(), "action="+word) != 1 {
				t.Errorf("%s is not once in the log and in the journal:\n%s\n%s", word, got, &s.journal)
			}
		}
		if _, err := os.Stat(file); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("the file stays: %v", err)
		}
	})
}

// TestFloodIsCounted: wrong passwords with ever new names and addresses cost a few commands and lines, and none is
// missing from the counts. An attack on a real user stays visible.
func TestFloodIsCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		l, stop := s.start()
		const attempts = 36_000 // in an hour
		for i := range attempts {
			l.Audit(t.Context(), wrongPassword(fmt.Sprint("SECRET", i), fmt.Sprintf("[2001:db8::%x]:1", i%1000)))
			time.Sleep(time.Hour / attempts)
		}
		l.Audit(t.Context(), wrongPassword("anna", "192.0.2.9:1"))
		stop()
		all, sum := s.read(api.AuditQuery{Limit: maxLimit}).Entries, int64(0)
		for _, r := range all {
			sum += r.Count
		}
		journal := s.journal.String()
		if sum != attempts+1 || len(all) > 400 || s.State().Index > 400 || strings.Count(journal, "\n") != len(all) {
			t.Errorf("%d entries count %d attempts, and took %d commands", len(all), sum, s.State().Index)
		}
		if got := s.lines(api.AuditFilter{Search: "ANNA"}); len(got) != 1 || strings.Contains(journal, "SECRET") ||
			got[0] != "user anna|192.0.2.9|tried|token|1" || len(s.lines(api.AuditFilter{Search: "many"})) == 0 {
			t.Error(got)
		}
	})
}

// TestOpenLogins: a login that is asked for a code fails only if no session follows at its address.
func TestOpenLogins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		l, stop := s.start()
		step := func(from, result string, beganSession bool) {
			l.Audit(t.Context(), api.Attempt{Kind: api.AuditLogin, Caller: api.Caller{From: from}, User: "anna",
				Action: "tried", Result: result, BeganSession: beganSession})
		}
		step("192.0.2.1:1", api.AuditUnfinished, false)
		step("192.0.2.9:1", api.AuditUnfinished, false)
		time.Sleep(time.Minute)
		step("192.0.2.1:2", api.AuditOK, true)
		step("192.0.2.9:1", api.AuditOK, false) // as the request for a new key
		time.Sleep(3 * loginTimeout)
		stop()
		if got := s.lines(api.AuditFilter{Failed: true}); len(got) != 1 ||
			got[0] != "user anna|192.0.2.9|gave the right password, but no second factor|token|1" {
			t.Error(got)
		}
	})
}

// TestTokenUses: a program's token counts as one login a day from each address. So does a session that is used
// from another address than its own.
func TestTokenUses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.state.APITokens = []catalog.APIToken{{User: "anna", From: "192.0.2.3"}}
		l, stop := s.start()
		for range 30 {
			for _, who := range []api.Caller{{Name: "token ci", From: "192.0.2.1:1"},
				{Name: "token ci", From: "192.0.2.1:2"}, {Name: "token ci", From: "192.0.2.2:1"},
				{Name: "user anna", From: "192.0.2.3:1"}, {Name: "user anna", From: "192.0.2.4:1"}} {
				l.AuditToken(who)
			}
			time.Sleep(time.Hour)
		}
		stop()
		if got := s.lines(api.AuditFilter{Kind: api.AuditLogin}); len(got) != 6 ||
			!strings.HasPrefix(got[0], "user anna|192.0.2.4|used a session") {
			t.Error(got)
		}
	})
}

// TestFullQueue: without a quorum, failures are dropped before changes, and the log says so later. A corrupt file does
// not stop the log.
func TestFullQueue(t *testing.T) {
	s := newSite(t)
	if err := os.WriteFile(filepath.Join(s.dir, FileName), []byte("[{"), 0o600); err != nil {
		t.Fatal(err)
	}
	l := s.open()
	l.add(change("user anna", "stays"))
	for range maxQueued + 1 {
		l.queue.push(failedLogins, catalog.AuditEntry{Action: "tried", Result: "token"})
	}
	if err := errors.Join(l.flush(t.Context(), time.Hour), l.flush(t.Context(), time.Hour)); err != nil {
		t.Fatal(err)
	}
	got := s.lines(api.AuditFilter{Kind: api.AuditChange})
	if len(got) != 2 || !strings.Contains(got[0], "2 entries are only in the journal") ||
		!strings.Contains(got[1], "stays") {
		t.Error(got)
	}
}

// TestInterruptedChanges: a change that may have been committed is kept with the changes, and not with the failures.
func TestInterruptedChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		l, stop := s.start()
		hungUp, cancel := context.WithCancel(t.Context())
		cancel()
		end := func(ctx context.Context, action string, err *api.Error) {
			a := change("user anna", action)
			a.Result = err.Code
			l.Audit(ctx, a)
		}
		end(t.Context(), "open", api.ErrNoLeader)
		end(hungUp, "open", api.ErrInternal)
		end(t.Context(), "failed", api.ErrInternal)
		end(hungUp, "failed", api.ErrRole)
		stop()
		open, failed := s.lines(api.AuditFilter{Search: "open interrupted unfinished"}), api.AuditFilter{Failed: true}
		if len(open) != 2 || len(s.lines(failed)) != 2 || len(s.State().Audit.Categories[userChanges].Recent) != 2 {
			t.Error(s.lines(api.AuditFilter{}))
		}
	})
}

// TestTokenAsName: a token that is given in place of a name is not recorded.
func TestTokenAsName(t *testing.T) {
	ca := new(x509.Certificate)
	join := "pmsapp-join." + strings.Repeat("s", 22) + "." + strings.Repeat("c", 43) + ".addresses"
	for _, token := range []string{api.MakeToken(ca), api.AccessToken(ca, [32]byte{}), join} {
		a := change("user anna", "revoked "+token)
		a.Call = "DELETE /v1/access/" + token
		e := entryOf(catalog.Empty(), a, "node1", time.Time{})
		if e.Action != "revoked (a token)" || e.Call != "DELETE /v1/access/(a token)" {
			t.Errorf("%+v", e)
		}
	}
}

// TestSessionsAreCounted: a user who ends ever new sessions cannot evict the logins of others.
func TestSessionsAreCounted(t *testing.T) {
	l := newSite(t).open()
	for i := range 1000 {
		a := change("user anna", "ended a session")
		a.Kind, a.Call = api.AuditLogin, fmt.Sprint("DELETE /v1/login/sessions/", i)
		l.add(a)
	}
	if n := len(l.queue.oldest(maxQueued)); n == 0 || n > 50 {
		t.Errorf("%d entries", n)
	}
}
