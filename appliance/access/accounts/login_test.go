package accounts

import (
	"encoding/json"
	"maps"
	"net/http"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// waysIn returns each call that turns a password into a session, with a body that lacks only the code.
func (s *site) waysIn() map[string]fields {
	all := map[string]fields{
		"POST /v1/login":                      {},
		"POST /v1/login/password":             {"new": "another long password"},
		"POST /v1/login/second-factor":        {"key": secondKey, "new_code": s.codeOf(secondKey, 0)},
		"POST /v1/login/second-factor/remove": {},
	}
	for _, body := range all {
		body["user"], body["password"] = "anna", password
	}
	return all
}

// eachWayIn runs a test for each call of waysIn, on a site of its own, at which anna has a second factor.
func eachWayIn(t *testing.T, test func(s *site, pattern string, body fields, recovery []string)) {
	for pattern := range (&site{t: t}).waysIn() {
		t.Run(path.Base(pattern), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSite(t)
				recovery := s.enrol().RecoveryCodes
				test(s, pattern, s.waysIn()[pattern], recovery)
			})
		})
	}
}

// TestCallsWithPasswords fails for a new call that takes a password, until it is in waysIn or is shown to be harmless.
func TestCallsWithPasswords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.enrol()
		// These two need an admin's token, and leave the second factor as it is.
		for pattern, body := range map[string]fields{"POST /v1/users/anna/password": {"password": password},
			"POST /v1/users": {"name": "bert", "role": "admin", "password": password}} {
			s.refused(s.call(pattern, "", body), http.StatusUnauthorized, "token")
			s.must(pattern, adminToken, body)
		}
		s.refused(s.logIn(""), http.StatusUnauthorized, api.ReasonCodeNeeded)
		// This one changes nothing, and returns a key that is not the user's.
		const newKey = "POST /v1/login/second-factor/key"
		before := s.state
		s.refused(s.call(newKey, "", fields{"user": "anna", "password": "wrong"}), http.StatusUnauthorized, "password")
		a := s.must(newKey, "", fields{"user": "anna", "password": password})
		if s.state != before || a.Token != "" || strings.Contains(a.text, firstKey) {
			t.Error("a password alone has got:", a.text)
		}
		want := append(slices.Collect(maps.Keys(s.waysIn())), "POST /v1/users", "POST /v1/users/{name}/password",
			newKey)
		want = append(want, "POST /v1/cluster/certificate") // its password is that of the uploaded file
		want = append(want, "POST /v1/ups")                 // its password is that of the UPS's server
		want = append(want, "POST /v1/catalog/copies")      // its password is that of the WebDAV server
		if slices.Sort(want); !slices.Equal(s.callsWithPasswords(), want) {
			t.Errorf("these calls take a password: %q", s.callsWithPasswords())
		}
	})
}

// callsWithPasswords returns the calls whose body has the key "password". It reads the OpenAPI document, which a
// test of package api keeps complete.
func (s *site) callsWithPasswords() (all []string) {
	golden, err := os.ReadFile("../../api/openapi.txt")
	if err != nil {
		s.t.Fatal(err)
	}

	hasPassword := map[string]bool{} // by the name of a schema
	schemaOf := map[string]string{}  // by the pattern of a call
	for line := range strings.Lines(string(golden)) {
		words := strings.SplitN(line, " ", 4) // three keys, and the JSON to which they lead
		if words[0] != "paths" && !strings.HasPrefix(line, "components schemas ") {
			continue
		}

		var described struct {
			Properties  map[string]any
			RequestBody struct {
				Content map[string]struct {
					Schema struct {
						Ref string `json:"$ref"`
					}
				}
			}
		}
		if err := json.Unmarshal([]byte(words[3]), &described); err != nil {
			s.t.Fatal(err)
		}

		if words[0] == "paths" {
			pattern := strings.ToUpper(words[2]) + " " + words[1]
			schemaOf[pattern] = path.Base(described.RequestBody.Content["application/json"].Schema.Ref)
		} else {
			hasPassword[words[2]] = described.Properties["password"] != nil
		}
	}

	for pattern, schema := range schemaOf {
		if hasPassword[schema] {
			all = append(all, pattern)
		}
	}

	slices.Sort(all)
	return all
}

// TestEachWayNeedsBothFactors: without the password, or without a fresh code, nothing changes.
func TestEachWayNeedsBothFactors(t *testing.T) {
	eachWayIn(t, func(s *site, pattern string, body fields, recovery []string) {
		s.must("POST /v1/login", "", fields{"user": "anna", "password": password, "code": recovery[0]})
		before := s.state
		for code, words := range map[string]string{"": api.ReasonCodeNeeded, " ": api.ReasonCodeNeeded, "1": "6 digits",
			"000000": "the code is wrong", s.codeOf(firstKey, -30*time.Second): "used already",
			recovery[0]:           "used already",
			"0000-0000-0000-0000": "recovery code is wrong"} {
			body["code"] = code
			s.refused(s.call(pattern, "", body), http.StatusUnauthorized, words)
		}
		body["code"], body["password"] = s.codeOf(firstKey, 0), "not the password"
		s.refused(s.call(pattern, "", body), http.StatusUnauthorized, "the user or the password is wrong")
		if s.state != before {
			s.t.Error("a refused call has changed the catalog")
		}
		for result, want := range map[string]int{"token": 6, "token: tried to log in with the right password": 5,
			"unfinished: gave the right password, and was asked for a code": 2} {
			if n := strings.Count(s.log.String(), `login of "anna" has the result `+result); n != want {
				s.t.Errorf("the audit log has got %q %d times, not %d: %s", result, n, want, &s.log)
			}
		}
		body["password"] = password
		s.must("GET /v1/users", s.must(pattern, "", body).Token, nil)
	})
}

// TestRepeatedLogin: a call whose answer was lost gets the same answer from the next leader, but no second session.
func TestRepeatedLogin(t *testing.T) {
	eachWayIn(t, func(s *site, pattern string, body fields, recovery []string) {
		body["code"] = strings.ToUpper(strings.ReplaceAll(recovery[0], "-", " "))
		request := api.NewRequest()
		first := s.callAs(request, pattern, "", body)
		s.failOver()
		if again := s.callAs(request, pattern, "", body); first.Token == "" || again.text != first.text {
			s.t.Fatalf("first %s, then %s", first.text, again.text)
		}
		s.must("DELETE /v1/login", first.Token, nil)
		s.refused(s.callAs(request, pattern, "", body), http.StatusConflict, "ended already")
	})
}

// TestRepeatAfterEnrolment: a change of the password that has not got its session does not get one without a code when
// it is repeated after an enrolment.
func TestRepeatAfterEnrolment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const pattern, former = "POST /v1/login/password", "the former password"
		s := newSite(t)
		s.must("POST /v1/users/anna/password", adminToken, fields{"password": former})
		request, body := api.NewRequest(), fields{"user": "anna", "password": former, "new": password}
		var withoutSession *catalog.State // as if the leader had died between the two commands
		s.meanwhile = func() { s.meanwhile = func() { withoutSession = s.state } }
		if a := s.callAs(request, pattern, "", body); a.Token == "" || withoutSession == nil {
			t.Fatal(a.text)
		}
		s.state = withoutSession
		s.enrol()
		s.refused(s.callAs(request, pattern, "", body), http.StatusUnauthorized, "the password is wrong")
	})
}

// TestRaceForOneCode: of two calls that have both checked a code, only one has an effect.
func TestRaceForOneCode(t *testing.T) {
	eachWayIn(t, func(s *site, pattern string, body fields, _ []string) {
		var winner answer
		body["code"] = s.codeOf(firstKey, 0)
		s.meanwhile = func() { winner = s.logIn(s.codeOf(firstKey, 0)) }
		s.refused(s.call(pattern, "", body), http.StatusConflict, "used already")
		s.must("GET /v1/login", winner.Token, nil) // any change of the account would have ended this session
	})
}

// TestCodeWorksOnce: neither another leader nor a crafted Idempotency-Key makes a code valid again.
func TestCodeWorksOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		for _, code := range []string{s.enrol().RecoveryCodes[9], s.codeOf(firstKey, 0)} {
			request, body := api.NewRequest(), fields{"user": "anna", "password": password, "code": code}
			if a := s.callAs(requests.Step(request, "password"+firstKey), "POST /v1/login", "", body); a.Token == "" {
				t.Fatal(a.text)
			}
			s.failOver()
			s.refused(s.callAs(request, "POST /v1/login", "", body), http.StatusUnauthorized, "used already")
		}
	})
}

// TestEnrolmentDuringLogin: a login by the password alone does not outlive an enrolment that overtakes it.
func TestEnrolmentDuringLogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.meanwhile = func() { s.enrol() }
		s.refused(s.logIn(""), http.StatusUnauthorized, "changed just now")
		if len(s.state.APITokens) != 1 {
			t.Errorf("%+v", s.state.APITokens)
		}
	})
}

// TestGuessesWait: neither other addresses nor right passwords end the wait, but a recovery code does.
func TestGuessesWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		recovery := s.enrol().RecoveryCodes
		for range 6 {
			s.refused(s.logIn("000000"), http.StatusUnauthorized, "wrong")
			s.refused(s.logIn(""), http.StatusUnauthorized, api.ReasonCodeNeeded)
		}
		s.refused(s.logIn(s.codeOf(firstKey, 0)), http.StatusTooManyRequests, "too many wrong codes")
		if !strings.Contains(s.log.String(), "many wrong codes were tried for the user anna") {
			t.Error("there is no event:", s.log.String())
		}
		for _, code := range []string{recovery[0], s.codeOf(firstKey, 0)} {
			s.must("GET /v1/login", s.logIn(code).Token, nil)
		}
	})
}

// TestWrongClock: the error names the clock, but one guess does not reveal a code that will be valid later.
func TestWrongClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.refused(s.call("POST /v1/login/second-factor", "", fields{"user": "anna", "password": password,
			"key": firstKey, "new_code": s.codeOf(firstKey, 2*time.Hour)}), http.StatusUnauthorized,
			"about 2h ahead of")
		s.enrol()
		s.refused(s.logIn(s.codeOf(firstKey, -5*time.Minute)), http.StatusUnauthorized, "about 5m behind")
		guess := s.logIn("000000")
		s.refused(guess, http.StatusUnauthorized, time.Now().UTC().Format(time.DateTime))
		for range 2 {
			if a := s.logIn(s.codeOf(firstKey, 5*time.Minute)); a.text != guess.text {
				t.Error("a guess has revealed:", a.text)
			}
		}
		time.Sleep(30 * time.Second)
		a := s.logIn(s.codeOf(firstKey, 5*time.Minute))
		if s.refused(a, http.StatusUnauthorized, "about 5m ahead of"); a.Error.Reason != api.ReasonWrongClock {
			t.Error(a.text)
		}
	})
}
