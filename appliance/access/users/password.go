package users

import (
	"crypto/rand"
	"crypto/subtle"
	"encoding/base64"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/crypto/argon2"

	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/textfile"
)

// Lengths of a password, in characters.
const (
	minPassword = 12
	maxPassword = 256
)

// The cost of a new hash: about 20 ms and 19 MiB, which a small node can afford (OWASP's password storage cheat
// sheet).
const (
	hashPasses = 2
	hashMemory = 19 << 10 // KiB
	hashLanes  = 1
	hashLength = 32
)

// errPassword is returned for a password that is too short, too long, or easy to guess.
var errPassword = fault.In("password", fault.New(fault.Invalid, "the password", ""))

// CheckPassword returns an error if a user must not have this password, and says why.
func CheckPassword(user, password string) error {
	switch n := utf8.RuneCountInString(password); {
	case n < minPassword || n > maxPassword:
		return fault.Because(errPassword, "a password has %d to %d characters, and this one has %d", minPassword,
			maxPassword, n)
	case strings.EqualFold(password, strings.Repeat(user, (len(password)+len(user)-1)/max(len(user), 1))),
		strings.Count(password, password[:1]) == len(password):
		return fault.Because(errPassword, "that is no secret: choose another password")
	case isCommonPassword(password):
		return fault.Because(errPassword, "that is one of the first passwords that anybody tries: choose another one")
	case textfile.IsEncryptionHeader(password):
		return fault.Because(errPassword, "that is the first line of an encrypted file: decrypt the file first")
	}
	return nil
}

// isCommonPassword reports whether a password is a commonly chosen word, with or without digits and symbols around it,
// or a run of consecutive digits.
func isCommonPassword(password string) bool {
	word := strings.TrimFunc(strings.ToLower(password), func(r rune) bool { return !unicode.IsLetter(r) })
	switch word {
	case "password", "passwort", "passw0rd", "p@ssw0rd", "p@ssword", "pa$$word", "qwerty", "qwertz", "qwertyuiop",
		"qwertzuiop", "letmein", "welcome", "changeme", "administrator", "admin", "root", "pmsapp", "storage",
		"iloveyou":
		return true
	}
	return strings.Contains("123456789012345678901234567890", password)
}

// Hash makes the hash of a password, in the PHC string format.
func Hash(password string) string {
	salt := make([]byte, 16)
	rand.Read(salt)
	b64 := base64.RawStdEncoding
	return fmt.Sprintf("$argon2id$v=%d$m=%d,t=%d,p=%d$%s$%s", argon2.Version, hashMemory, hashPasses, hashLanes,
		b64.EncodeToString(salt), b64.EncodeToString(deriveKey(password, salt, hashPasses, hashMemory, hashLanes,
			hashLength)))
}

func deriveKey(password string, salt []byte, passes, memory uint32, lanes uint8, length uint32) []byte {
	return argon2.IDKey([]byte(password), salt, passes, memory, lanes, length)
}

// maxMemory is the most memory, in KiB, that checking a hash may take. The limit is needed because each stored hash
// specifies its own memory cost, and a later release may have written it to the catalog.
const maxMemory = 256 << 10

// Matches reports whether a hash was made from a password. An empty hash stands for a user that does not exist: it
// matches nothing, but the check takes the usual time, so that timing does not reveal which users exist.
// The header of an encrypted file matches nothing either, because earlier releases have stored it as a password.
func Matches(hash, password string) bool {
	if hash == "" || textfile.IsEncryptionHeader(password) {
		deriveKey(password, make([]byte, 16), hashPasses, hashMemory, hashLanes, hashLength)
		return false
	}
	parts := strings.Split(hash, "$")
	if len(parts) != 6 || parts[1] != "argon2id" {
		return false
	}
	var version int
	var memory, passes uint32
	var lanes uint8
	if _, err := fmt.Sscanf(parts[2], "v=%d", &version); err != nil || version != argon2.Version {
		return false
	}
	if _, err := fmt.Sscanf(parts[3], "m=%d,t=%d,p=%d", &memory, &passes, &lanes); err != nil || memory > maxMemory ||
		passes < 1 || passes > 100 || lanes < 1 {
		return false
	}
	salt, err := base64.RawStdEncoding.DecodeString(parts[4])
	if err != nil {
		return false
	}
	want, err := base64.RawStdEncoding.DecodeString(parts[5])
	if err != nil || len(want) < 16 {
		return false
	}
	return subtle.ConstantTimeCompare(deriveKey(password, salt, passes, memory, lanes, uint32(len(want))), want) == 1
}
