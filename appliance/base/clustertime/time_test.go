package clustertime

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/access/users"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// TestAgreedTime: tokens expire by the time on which the nodes agree, whatever this node's clock says. Asking for that
// time never waits.
func TestAgreedTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		others := time.Now().AddDate(0, -2, 0) // this node's clock is two months ahead
		ahead := time.Since(others)
		a := New(func() time.Time { return time.Now().Add(-ahead) })
		if now, certain := a.Now(); !now.Equal(time.Now()) || certain {
			t.Error("before the nodes have agreed:", now, certain)
		}
		token := catalog.APIToken{Name: "ci", Role: "operator", Digest: []byte("digest"),
			Expires: others.AddDate(0, 0, 1)}
		st := &catalog.State{APITokens: []catalog.APIToken{token}}
		for at := time.Duration(0); at <= trustAfter; at += time.Minute {
			a.Read()
			now, certain := a.Now()
			if _, good := users.Find(st, token.Digest, now); !good || certain != (at == trustAfter) {
				t.Fatalf("after %v the token is good: %v; the time is certain: %v", at, good, certain)
			}
			time.Sleep(time.Minute) // passes only on the test's virtual clock
		}
		if now, _ := a.Now(); now.Sub(others) != trustAfter+time.Minute {
			t.Error("it stands still between two looks:", now)
		}
	})
}
