package users

import (
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

func TestSessionFromTheFutureIsRefused(t *testing.T) {
	now := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)

	for _, c := range []struct {
		user  string
		ahead time.Duration
		want  bool
	}{{"anna", 0, true}, {"anna", time.Hour, true}, {"anna", 13 * time.Hour, false}, {"", 1000 * time.Hour, true}} {
		made := now.Add(c.ahead)
		st := &catalog.State{Users: map[string]catalog.User{"anna": {Name: "anna"}},
			APITokens: []catalog.APIToken{
				{User: c.user, Digest: []byte{1}, Made: made, Expires: made.Add(12 * time.Hour)}}}

		if _, got := Find(st, []byte{1}, now); got != c.want {
			t.Errorf("user %q, %s ahead: expected acceptance %v, got %v", c.user, c.ahead, c.want, got)
		}
	}
}
