package users

import (
	"crypto/subtle"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
)

// The roles. Operator includes the rights of ReadOnly, and Admin those of Operator.
const (
	ReadOnly = "read-only" // sees everything except secrets
	Operator = "operator"  // changes volumes, shares and hosts
	Admin    = "admin"     // changes the cluster, its users, and what they may do
	// Plugin may do the same as Operator, but only with volumes, shares and hosts whose names begin with its prefix.
	// It sees no others.
	Plugin = "plugin"
	// Standby may only copy the paired volumes. Only an invitation gives this role.
	Standby = "standby"
)

// Roles returns the roles that an admin can give.
func Roles() []string { return []string{ReadOnly, Operator, Admin, Plugin} }

// errRole is returned for a role that does not exist, or that cannot have the given prefix.
var errRole = fault.In("role", fault.New(fault.Invalid, "the role", ""))

// errPrefix wraps errRole, and attributes the error to the request field "prefix".
var errPrefix = fault.In("prefix", errRole)

// CheckRole returns an error if there is no such role, or if prefix is not valid for the role. prefix is the name
// prefix to which a plugin is confined.
func CheckRole(role, prefix string) error {
	switch {
	case !slices.Contains(Roles(), role):
		return fault.Because(errRole, "%.40q is no role: %s, %s, %s, %s", role, ReadOnly, Operator, Admin, Plugin)
	case role == Plugin && len(prefix) < 2:
		return fault.Because(errPrefix, "a plugin needs the prefix of its names, two characters at least")
	case role != Plugin && prefix != "":
		return fault.Because(errPrefix, "only the role %s is good for names with a prefix alone", Plugin)
	case len(prefix) > 40 || strings.Trim(prefix,
		"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.") != "":
		return fault.Because(errPrefix, "a prefix has at most 40 letters (A to Z), digits, and - _ .")
	}
	return nil
}

// Principal is the user or the program that a token belongs to.
type Principal struct {
	Name   string `json:"name"` // "user anna", "token ci"
	Role   string `json:"role"`
	Prefix string `json:"prefix,omitempty"`
}

// Find returns who a token belongs to, by the SHA-256 digest of the token. It returns false if the token is unknown
// or has expired.
func Find(st *catalog.State, digest []byte, now time.Time) (Principal, bool) {
	for _, a := range st.APITokens {
		if subtle.ConstantTimeCompare(a.Digest, digest) != 1 {
			continue
		}
		if a.IsExpired(now) || isSessionFromTheFuture(a, now) {
			return Principal{}, false
		}
		if a.User == "" {
			return Principal{"token " + a.Name, a.Role, a.Prefix}, true
		}
		u, ok := st.Users[a.User]
		return Principal{"user " + u.Name, u.Role, u.Prefix}, ok
	}
	if st.Pairing.KnowsToken(digest) {
		return Principal{Name: "the standby site", Role: Standby}, true
	}
	return Principal{}, false
}

// isSessionFromTheFuture tells whether a session began under a clock that was ahead by more than a session lasts. Its
// date would not end it, and its countdown stands still while the cluster is off. Unlike a program, its user can simply
// log in again.
func isSessionFromTheFuture(a catalog.APIToken, now time.Time) bool {
	return a.User != "" && !a.Expires.IsZero() && a.Made.Sub(now) > a.Lifetime()
}
