package accounts

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// TestRequirement: a user without a second factor can do nothing but set one up, and tokens are unaffected.
func TestRequirement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const rule = "POST /v1/rules/second-factor"
		s := newSite(t)
		session := s.logIn("").Token
		program := s.must("POST /v1/access", session, fields{"name": "ci", "role": "admin"}).Token
		s.refused(s.call(rule, session, fields{"required": true}), http.StatusConflict, "set up your own first")
		s.refused(s.call(rule, program, fields{}), http.StatusBadRequest, "true or false")
		s.must(rule, program, fields{"required": true})
		s.refused(s.call("GET /v1/users", session, nil), http.StatusUnauthorized, "log in again")
		for pattern, body := range s.waysIn() {
			if body["key"] == nil {
				s.refused(s.call(pattern, "", body), http.StatusUnauthorized, api.ReasonEnrolmentNeeded)
			}
		}
		anna := s.enrol()
		s.must(rule, anna.Token, fields{"required": true})
		s.refused(s.call("POST /v1/login/second-factor/remove", "", fields{"user": "anna", "password": password,
			"code": anna.RecoveryCodes[0]}), http.StatusConflict, "replace it instead")
		s.must("GET /v1/users", s.logIn(anna.RecoveryCodes[0]).Token, nil) // the refused call has not used it up

		s.must("DELETE /v1/users/anna/second-factor", program, nil)
		s.refused(s.call("GET /v1/users", anna.Token, nil), http.StatusUnauthorized, "log in again")
		s.refused(s.logIn(anna.RecoveryCodes[1]), http.StatusUnauthorized, api.ReasonEnrolmentNeeded)
		s.must(rule, adminToken, fields{"required": false})
		s.must("GET /v1/users", s.logIn("").Token, nil)
	})
}

// TestSecretsAreShownOnce: no listing and no entry of the log has the key or a code.
func TestSecretsAreShownOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		anna, code := s.enrol(), s.codeOf(firstKey, 0)
		s.logIn(code)
		s.logIn(anna.RecoveryCodes[0])
		shown := s.log.String()
		for _, path := range []string{"users", "users/anna/sessions", "login", "login/second-factor", "access",
			"rules"} {
			shown += s.must("GET /v1/"+path, anna.Token, nil).text
		}
		for _, secret := range append(anna.RecoveryCodes, firstKey, code, password) {
			if strings.Contains(shown, secret) {
				t.Errorf("%s is in %s", secret, shown)
			}
		}
		if strings.Count(shown, `"recovery_codes":9`) != 2 ||
			!strings.Contains(shown, "anna set up a second factor for anna") {
			t.Error(shown)
		}
	})
}
