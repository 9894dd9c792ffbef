package admin

import (
	"fmt"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/users"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/vtime"
)

// TestAgreedTime: tokens expire by the time on which the nodes agree, whatever this node's clock says. Asking for that
// time never waits.
func TestAgreedTime(t *testing.T) {
	vtime.Test(t, func(t *testing.T) {
		var (
			a agreedTime
			d dates
		)
		if now, certain := a.now(); !now.Equal(time.Now()) || certain {
			t.Error("before the nodes have agreed:", now, certain)
		}
		others := time.Now().AddDate(0, -2, 0) // this node's clock is two months ahead
		token := catalog.Access{Name: "ci", Role: "operator", Digest: []byte("digest"),
			Expires: others.AddDate(0, 0, 1)}
		st := &catalog.State{Access: []catalog.Access{token}}
		for at := time.Duration(0); at <= dateBelieved; at += time.Minute {
			d.hear(others.Add(at), at)
			a.set(&d)
			now, certain := a.now()
			if _, good := users.Find(st, token.Digest, now); !good || certain != (at == dateBelieved) {
				t.Fatalf("after %v the token is good: %v; the time is certain: %v", at, good, certain)
			}
			time.Sleep(time.Minute) // passes only on the test's virtual clock
		}
		if now, _ := a.now(); now.Sub(others) != dateBelieved+time.Minute {
			t.Error("it stands still between two looks:", now)
		}
	})
}

// TestTokensOverAt: while the time is not certain, an expired token is removed only if a new one needs its name or its
// room.
func TestTokensOverAt(t *testing.T) {
	now := time.Date(2026, 12, 21, 12, 0, 0, 0, time.UTC)
	old := catalog.Access{Name: "ci", Role: "operator", Expires: now.Add(-time.Hour)}
	st := &catalog.State{Access: []catalog.Access{old}}
	full := &catalog.State{}
	for i := range catalog.MaxAccess {
		full.Access = append(full.Access, catalog.Access{Name: fmt.Sprint("t", i), Expires: old.Expires})
	}
	for _, c := range []struct {
		what    string
		st      *catalog.State
		made    catalog.Access
		certain bool
		removes bool
	}{
		{"another token", st, catalog.Access{Name: "new"}, false, false},
		{"another token, and the time is certain", st, catalog.Access{Name: "new"}, true, true},
		{"its name", st, catalog.Access{Name: "ci"}, false, true},
		{"a session", full, catalog.Access{Name: "s", User: "anna"}, false, false},
		{"its room", full, catalog.Access{Name: "new"}, false, true},
	} {
		if got := old.Over(tokensOverAt(c.st, c.made, now, c.certain)); got != c.removes {
			t.Errorf("%s: it is removed: %v", c.what, got)
		}
	}
}
