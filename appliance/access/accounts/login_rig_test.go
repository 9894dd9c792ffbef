package accounts

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/pquerna/otp/totp"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/clustertime"
	"github.com/pmsapp/pmsapp/appliance/base/events"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

const (
	password   = "correct horse battery"
	adminToken = "the admin's"
	firstKey   = "GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ"
	secondKey  = "MFRGGZDFMZTWQ2LKMFRGGZDFMZTWQ2LK"
)

// fields is the body of a call.
type fields map[string]any

// site is a leader with the real API and the real catalog, but without Raft. It has the admin anna.
type site struct {
	requests.Cluster
	t      *testing.T
	state  *catalog.State
	server *api.Server
	log    strings.Builder
	calls  int
	// meanwhile runs once before the next proposal is applied, as a concurrent call would.
	meanwhile func()
}

func newSite(t *testing.T) *site {
	s := &site{t: t, state: catalog.Empty()}
	for _, b := range []catalog.Body{
		catalog.Bootstrap{Cluster: ids.NewCluster(), Lineage: ids.NewLineage(), Admin: make([]byte, sha256.Size)},
		catalog.FinishUpgrade{To: catalog.Version}} {
		if _, err := s.Propose(t.Context(), catalog.Command{Body: b}); err != nil {
			t.Fatal(err)
		}
	}
	s.failOver()
	s.must("POST /v1/users", adminToken, fields{"name": "anna", "role": "admin", "password": password})
	return s
}

func (s *site) State() *catalog.State                              { return s.state }
func (s *site) IsLeader() bool                                     { return true }
func (s *site) VerifyLeader(context.Context) bool                  { return true }
func (s *site) CallLeader(context.Context, string, any, any) error { return api.ErrNoLeader }
func (s *site) CA() (*x509.Certificate, error)                     { return &x509.Certificate{}, nil }
func (s *site) Secret(purpose string) []byte                       { return []byte(purpose) }

func (s *site) Propose(_ context.Context, c catalog.Command) (r catalog.Result, err error) {
	if other := s.meanwhile; other != nil {
		s.meanwhile = nil
		other()
	}
	entry, err := catalog.Encode(c)
	if err == nil {
		s.state, r, err = catalog.Apply(s.state, s.state.Index+1, entry)
	}
	return r, err
}

// leader is the node of a site. It has no volumes.
type leader struct{ api.ServerNode }

func (leader) Leading() bool               { return true }
func (leader) MayChange() error            { return nil }
func (leader) CatchUp(context.Context)     {}
func (leader) Spread(context.Context)      {}
func (leader) Doubts() []api.ConfigWarning { return nil }

// failOver replaces the leader by one that has nothing but the catalog.
func (s *site) failOver() {
	log := slog.New(slog.NewTextHandler(&s.log, nil))
	m := New(Config{Cluster: s, Requests: requests.Proposer{Cluster: s, Settle: func(context.Context) {}},
		Time: clustertime.New(time.Now), EventLog: events.New(nil, s.State, log), Log: log,
		Await: func(context.Context, uint64) {}})

	var registry subject.Registry
	registry.Add(m)

	s.server = api.NewServer(api.ServerConfig{Node: leader{}, Accounts: m, Bindings: registry.Bindings(), Log: log,
		AdminToken: func() [sha256.Size]byte { return sha256.Sum256([]byte(adminToken)) }})
	s.server.AuditTo(s)
}

// Audit writes what the audit log would get to the site's log.
func (s *site) Audit(_ context.Context, a api.Attempt) {
	fmt.Fprintf(&s.log, "audit: %s of %q has the result %s: %s (%s)\n", a.Kind, a.User, a.Result, a.Action, a.Call)
}

func (s *site) AuditToken(api.Caller) {}

// answer has the keys of all answers that the tests read.
type answer struct {
	Error api.Error `json:"error"`
	api.Enrolled
	status int
	text   string
}

// call makes a call such as "POST /v1/login". Each call comes from another address.
func (s *site) call(pattern, token string, body fields) answer {
	return s.callAs(api.NewRequest(), pattern, token, body)
}

func (s *site) callAs(request, pattern, token string, body fields) (a answer) {
	method, path, _ := strings.Cut(pattern, " ")
	b, _ := json.Marshal(body)
	r, w := httptest.NewRequest(method, path, bytes.NewReader(b)), httptest.NewRecorder()
	s.calls++
	r.RemoteAddr = fmt.Sprintf("192.0.2.%d:1", s.calls%250+1)
	r.Header.Set("Idempotency-Key", request)
	r.Header.Set("Authorization", "Bearer "+token)
	s.server.ServeHTTP(w, r)
	json.Unmarshal(w.Body.Bytes(), &a) // answers of another form are read as text
	a.status, a.text = w.Code, w.Body.String()
	return a
}

func (s *site) must(pattern, token string, body fields) answer {
	s.t.Helper()
	a := s.call(pattern, token, body)
	if a.status != http.StatusOK {
		s.t.Fatalf("%s: %s", pattern, a.text)
	}
	return a
}

// refused checks that a call was refused with this status, and with these words in the answer.
func (s *site) refused(a answer, status int, words string) {
	s.t.Helper()
	if a.status != status || !strings.Contains(a.text, words) {
		s.t.Errorf("want %d and %q, got %d: %s", status, words, a.status, a.text)
	}
}

// codeOf returns the code of an app whose clock is ahead by this much.
func (s *site) codeOf(key string, ahead time.Duration) string {
	code, err := totp.GenerateCode(key, time.Now().Add(ahead))
	if err != nil {
		s.t.Fatal(err)
	}
	return code
}

// enrol gives anna the first key, and waits for the next code.
func (s *site) enrol() answer {
	s.t.Helper()
	defer time.Sleep(30 * time.Second)
	return s.must("POST /v1/login/second-factor", "",
		fields{"user": "anna", "password": password, "key": firstKey, "new_code": s.codeOf(firstKey, 0)})
}

func (s *site) logIn(code string) answer {
	return s.call("POST /v1/login", "", fields{"user": "anna", "password": password, "code": code})
}
