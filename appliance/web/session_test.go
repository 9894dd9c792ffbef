package web

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// TestLogOutWithoutALeader: during a failover, the server goes on trying to end the session. If that fails, the
// answer says so.
func TestLogOutWithoutALeader(t *testing.T) {
	for after, want := range map[time.Duration]int{0: http.StatusNoContent, 5 * time.Second: http.StatusNoContent,
		time.Hour: http.StatusServiceUnavailable} {
		synctest.Test(t, func(t *testing.T) {
			began, ended := time.Now(), false
			s, err := New(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if time.Since(began) < after {
					api.Refuse(w, api.Errorf(api.ErrNoLeader, "", "no node leads"))
					return
				}
				ended = r.Method == http.MethodDelete && r.Header.Get("Authorization") == "Bearer right"
				w.WriteHeader(http.StatusOK)
			}))
			if err != nil {
				t.Fatal(err)
			}
			r, body := request(t, s, "DELETE", "/session", "", "Cookie", Cookie+"=right")
			if r.StatusCode != want || ended != (want == http.StatusNoContent) {
				t.Errorf("with a leader after %v: %s, ended: %t", after, r.Status, ended)
			}
			if !ended && !strings.Contains(body, "could not be ended") {
				t.Error(body)
			}
			if len(r.Cookies()) != 1 || r.Cookies()[0].MaxAge >= 0 {
				t.Error("the browser keeps the cookie")
			}
		})
	}
}

// TestEnrolment: the page gets the recovery codes but not the token, and can repeat the call with its own key.
func TestEnrolment(t *testing.T) {
	const key = "the key of the browser"
	mux := http.NewServeMux()
	mux.HandleFunc("POST /v1/login/second-factor", func(w http.ResponseWriter, r *http.Request) {
		if got := r.Header.Get("Idempotency-Key"); got != key {
			t.Error("the API has got the key", got)
		}
		w.WriteHeader(http.StatusOK)
		w.Write([]byte(`{"token":"hush","name":"user anna","recovery_codes":["abcd"]}`))
	})
	s, err := New(mux)
	if err != nil {
		t.Fatal(err)
	}
	r, body := request(t, s, "POST", "/session", `{"user":"anna","password":"p","key":"K"}`, "Idempotency-Key", key)
	if len(r.Cookies()) != 1 || r.Cookies()[0].Value != "hush" || strings.Contains(body, "hush") ||
		!strings.Contains(body, "abcd") {
		t.Error(r.Status, body, r.Cookies())
	}
}

// TestOwnPassword: a user who changes the own password is logged in with the new one at once.
func TestOwnPassword(t *testing.T) {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /v1/login/password", func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusOK)
		w.Write([]byte(`{"token":"new"}`))
	})
	mux.HandleFunc("GET /v1/login", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusOK) })
	s, err := New(mux)
	if err != nil {
		t.Fatal(err)
	}
	r, body := request(t, s, "POST", "/session", `{"user":"anna","password":"former","new":"another"}`)
	if len(r.Cookies()) != 1 || r.Cookies()[0].Value != "new" {
		t.Error(r.Status, body, r.Cookies())
	}
}
