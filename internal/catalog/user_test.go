package catalog

import (
	"bytes"
	"fmt"
	"testing"
	"time"
)

func digestOf(n int) []byte { return bytes.Repeat([]byte{byte(n)}, 32) }

// TestUsers: the sessions of a user end when the user is removed or gets a new password. A user can have only a
// limited number of sessions.
func TestUsers(t *testing.T) {
	m := newMachine(t)
	m.three()
	anna := User{Name: "anna", Role: "operator", Password: "$argon2id$1"}
	m.fails(ErrUnfinished, PutUser{User: anna})
	m.do(FinishUpgrade{To: UsersSince})
	m.fails(ErrNoUser, PutUser{User: anna, Change: true})
	m.do(PutUser{User: anna})
	m.fails(ErrNameTaken, PutUser{User: anna})
	m.fails(ErrNoUser, PutAPIToken{APIToken{Name: "s", User: "bert", Digest: digestOf(1)}})
	m.fails(ErrInvalid, PutAPIToken{APIToken{Name: "s", User: "anna", Role: "admin", Digest: digestOf(1)}})
	for i := range MaxSessions + 3 {
		m.do(PutAPIToken{APIToken{Name: fmt.Sprint("s", i), User: "anna", Digest: digestOf(i)}})
	}
	if len(m.s.APITokens) != MaxSessions || m.s.APITokens[0].Name != "s3" {
		t.Fatalf("%d sessions, the oldest is %s", len(m.s.APITokens), m.s.APITokens[0].Name)
	}
	ci := APIToken{Name: "ci", Role: "read-only", Digest: digestOf(99), Expires: m.at.Add(time.Hour)}
	m.do(PutAPIToken{ci})
	m.do(PutAPIToken{ci})
	m.fails(ErrNameTaken, PutAPIToken{APIToken{Name: "ci", Role: "admin", Digest: digestOf(98)}})

	anna.Role = "admin"
	m.do(PutUser{User: anna, Change: true})
	if len(m.s.APITokens) != MaxSessions+1 {
		t.Fatal("another role ended sessions")
	}
	anna.Password = "$argon2id$2"
	m.do(PutUser{User: anna, Change: true})
	if len(m.s.APITokens) != 1 || m.s.APITokens[0].Name != "ci" {
		t.Fatalf("%+v", m.s.APITokens)
	}
	m.do(PutAPIToken{APIToken{Name: "s", User: "anna", Digest: digestOf(1)}})
	m.do(RemoveUser{"anna"})
	m.fails(ErrNoUser, RemoveUser{"anna"})
	if len(m.s.APITokens) != 1 {
		t.Fatalf("%+v", m.s.APITokens)
	}
	m.do(PutUser{User: anna})
	if r := RestoredState(m.s, m.s.Lineage, make([]byte, 32), m.at); len(r.APITokens) != 0 ||
		r.Users["anna"].Role != anna.Role ||
		r.Users["anna"].Password != "" || m.s.Users["anna"] != anna {
		t.Fatal("a backup brings tokens or passwords back that may have been revoked")
	}

	// A token that has expired is replaced by a new one, which can have its name.
	m.at = m.at.Add(2 * time.Hour)
	m.do(PutAPIToken{APIToken{Name: "ci", Role: "admin", Digest: digestOf(98)}})
	m.do(RemoveAPIToken{"ci"})
	m.fails(ErrNoAPIToken, RemoveAPIToken{"ci"})
}
