package users

import (
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

func TestPasswords(t *testing.T) {
	const password = "correct horse größer"
	h := Hash(password)
	if !Matches(h, password) || Matches(h, password+" ") || Matches("", password) || h == Hash(password) {
		t.Error(h)
	}
	// This hash is from the reference implementation of argon2, with the salt "somesalt".
	if !Matches("$argon2id$v=19$m=65536,t=2,p=1$c29tZXNhbHQ$CTFhFdXPJO1aFaMaO6Mm5c8y7cJHAph8ArZWb2GRPPc", "password") {
		t.Error("a hash of another program does not match")
	}
	if Matches(strings.Replace(h, "t=2", "t=1", 1), password) ||
		Matches("$argon2id$v=19$m=99999999,t=2,p=1$c29tZXNhbHQ$AAAAAAAAAAAAAAAAAAAAAA", password) {
		t.Error("a hash that is none matches")
	}
	for _, weak := range []string{"", "short", "aaaaaaaaaaaaaaaa", "annaannaanna", "AnnaAnnaAnna",
		"password1234", "Password-2026!", "123456789012",
		strings.Repeat("ab", 200)} {
		if CheckPassword("anna", weak) == nil {
			t.Errorf("%q is a password", weak)
		}
	}
	if err := CheckPassword("anna", password); err != nil {
		t.Error(err)
	}
}

// TestFind: a session has the role that its user has now, and an expired token has none.
func TestFind(t *testing.T) {
	now := time.Unix(1e9, 0)
	digest := func(b byte) []byte { d := make([]byte, 32); d[0] = b; return d }
	st := &catalog.State{Users: map[string]catalog.User{"anna": {Name: "anna", Role: Operator}},
		APITokens: []catalog.APIToken{
			{Name: "ci", Role: ReadOnly, Digest: digest(1), Expires: now},
			{Name: "s", User: "anna", Digest: digest(2)}, {Name: "t", User: "gone", Digest: digest(3)}}}
	for d, want := range map[byte]string{1: "token ci read-only", 2: "user anna operator", 3: "", 4: ""} {
		who, ok := Find(st, digest(d), now)
		if got := who.Name + " " + who.Role; ok != (want != "") || ok && got != want {
			t.Errorf("%d: %q, not %q", d, got, want)
		}
	}
	if _, ok := Find(st, digest(1), now.Add(time.Second)); ok {
		t.Error("it has expired")
	}
}

// An earlier release took the first line of an encrypted file as the password, and stored its hash.
func TestHeaderOfEncryptedFileIsNoPassword(t *testing.T) {
	for _, header := range []string{"$ANSIBLE_VAULT;1.1;AES256", "$ANSIBLE_VAULT;1.2;AES256;prod",
		"-----BEGIN AGE ENCRYPTED FILE-----", "-----BEGIN PGP MESSAGE-----", "age-encryption.org/v1"} {
		if CheckPassword("anna", header) == nil {
			t.Errorf("expected %q to be refused as a new password", header)
		}

		if Matches(Hash(header), header) {
			t.Errorf("expected %q not to log in, although its hash is stored", header)
		}
	}
}
