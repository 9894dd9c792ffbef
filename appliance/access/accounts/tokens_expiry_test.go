package accounts

import (
	"crypto/sha256"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base/clustertime"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

const day = 24 * time.Hour

// tokenSite has the token "plugin", which is valid for a year.
type tokenSite struct {
	*site
	manager *Manager
	digest  [sha256.Size]byte
}

func newTokenSite(t *testing.T) *tokenSite {
	s := &tokenSite{site: newSite(t)}
	s.addToken("plugin")
	copy(s.digest[:], s.state.APITokens[0].Digest)
	s.changeLeader()

	return s
}

func (s *tokenSite) addToken(name string) {
	s.must("POST /v1/access", adminToken, fields{"name": name, "role": "read-only", "valid": 365 * 86400})
}

func (s *tokenSite) changeLeader() {
	s.manager = New(Config{Cluster: s.site, Time: &clustertime.Time{}})
}

// use presents the token, and returns whether it was accepted.
func (s *tokenSite) use() bool {
	lookup, err := s.manager.HandleTokenLookup(s.t.Context(), s.digest[:])
	if err == nil {
		err = s.manager.recordUses(s.t.Context())
	}
	if err != nil {
		s.t.Fatal(err)
	}

	return lookup.Valid
}

func (s *tokenSite) expectInUse(when string, want bool) {
	s.t.Helper()

	if got := s.manager.TokensInUse(s.state, time.Now()); (len(got) == 1) != want {
		s.t.Errorf("%s: %d tokens are in use, want the token to be in use: %v", when, len(got), want)
	}
}

func TestATokenIsInUseForAMonthAfterItWasPresented(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTokenSite(t)
		s.expectInUse("before its first use", false)

		s.use()
		recorded := s.state.Index
		time.Sleep(time.Hour)
		s.use()
		if s.state.Index != recorded {
			t.Error("a second use within an hour was recorded, want at most one record a day")
		}

		s.changeLeader()
		time.Sleep(31 * day)
		s.expectInUse("under the next leader, a month later", true)

		time.Sleep(5 * day)
		s.expectInUse("after five idle weeks", false)
	})
}

func TestAnExpiredTokenStaysWhileItsProgramIsRefusedAndCanBeRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTokenSite(t)
		time.Sleep(400 * day)
		if s.use() {
			t.Fatal("the token was accepted after its expiry")
		}

		other := catalog.APIToken{Name: "other", Role: "read-only", Digest: make([]byte, sha256.Size)}
		_, err := s.Propose(t.Context(), catalog.Command{Time: time.Now(), Body: catalog.IssueAPIToken{Access: other}})
		if err != nil {
			t.Fatal(err)
		}
		s.expectInUse("after another token was made", true)

		s.must("POST /v1/access/plugin", adminToken, fields{"valid": 86400})
		if !s.use() {
			t.Error("the token was refused after its renewal")
		}
	})
}
