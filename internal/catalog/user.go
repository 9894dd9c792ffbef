package catalog

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/fault"
)

// UserNameMinVersion returns the first catalog version that supports a user with this name.
func UserNameMinVersion(name string) int {
	if strings.ContainsAny(name, "._@") {
		return userNamesSince
	}
	return UsersSince
}

// Limits of users.
const (
	MaxUsers     = 256
	MaxAPITokens = 256 // tokens that are not sessions
	MaxSessions  = 16  // sessions of one user; a further one ends the oldest
)

// Errors of users and tokens.
var (
	ErrNoUser     = fault.New(fault.NotFound, "no such user", "pmsapp user list shows them")
	ErrNoAPIToken = fault.New(fault.NotFound, "no such token", "pmsapp token list shows them")
)

// User is a person who logs in with a password.
type User struct {
	Name     string `json:"Name"`
	Role     string `json:"Role"`             // the name of a role in package users
	Prefix   string `json:"Prefix,omitempty"` // if not empty, the role is limited to objects whose names begin with it
	Password Secret `json:"Password"`         // its argon2id hash, in the PHC string format
}

// APIToken is a token for the API. It either has a role of its own, or is a user's login session and has that user's
// role.
type APIToken struct {
	Name    string    `json:"Name"`           // unique
	User    string    `json:"User,omitempty"` // the user whose session this is; empty: the token is not a session
	Role    string    `json:"Role,omitempty"`
	Prefix  string    `json:"Prefix,omitempty"`
	Digest  []byte    `json:"Digest"` // SHA-256 of the token, which is random
	Made    time.Time `json:"Made"`
	Expires time.Time `json:"Expires,omitzero"` // by the time on which the nodes' clocks agree; zero: never
	// Countdown ends the token after its duration, if a wrong clock keeps Expires from coming. Only Apply sets it.
	Countdown Countdown `json:"Countdown,omitzero"`
	// LastUsed is roughly when a program has last presented a token that expires; zero: that is not known.
	LastUsed time.Time `json:"LastUsed,omitzero"`
	// By names who made the token, and From is the address of that request. Only IssueAPIToken sets them, so both are
	// empty for a token that was made before the catalog version makersSince.
	By   string `json:"By,omitempty"`
	From string `json:"From,omitempty"`
	// Quota is how large all volumes with the prefix may be together, in bytes; 0: there is no quota. Hosts lists the
	// hosts that an admin has allowed the token to manage (State.MayManageHost). The slice is never changed in place.
	Quota int64    `json:"Quota,omitempty"`
	Hosts []string `json:"Hosts,omitempty"`
}

type (
	// PutUser adds a user. With Change, it gives a user a new password instead, which ends the user's sessions.
	PutUser struct {
		User   User `json:"User"`
		Change bool `json:"Change"`
	}
	// SetUserRole changes the role of a user, and thereby that of the user's sessions.
	SetUserRole struct {
		Name   string `json:"Name"`
		Role   string `json:"Role"`
		Prefix string `json:"Prefix,omitempty"`
	}
	// RemoveUser removes a user with the second factor, and ends the user's sessions.
	RemoveUser struct {
		Name string `json:"Name"`
	}
	// PutAPIToken adds a token; a repetition succeeds. It also removes the tokens that have expired by the command's
	// time.
	PutAPIToken struct {
		Access APIToken `json:"Access"`
	}
	// IssueAPIToken adds a token and removes expired ones. Unlike PutAPIToken, it also records who made the token, and
	// from which address.
	IssueAPIToken struct {
		Access APIToken `json:"Access"`
	}
	// RemoveAPIToken removes a token, which is refused from then on.
	RemoveAPIToken struct {
		Name string `json:"Name"`
	}
)

func (b PutUser) apply(s *State, _ Command) (Result, error) {
	return Result{}, s.putUser(b)
}

func (b SetUserRole) apply(s *State, _ Command) (Result, error) {
	u, ok := s.Users[b.Name]
	if !ok {
		return Result{}, ErrNoUser
	}
	if b.Role == "" || len(b.Role) > 63 || len(b.Prefix) > 63 {
		return Result{}, invalid("a user needs a role")
	}

	u.Role, u.Prefix = b.Role, b.Prefix
	s.Users = maps.Clone(s.Users)
	s.Users[u.Name] = u

	return Result{}, nil
}

func (b RemoveUser) apply(s *State, _ Command) (Result, error) {
	return Result{}, s.removeUser(b.Name)
}

func (b PutAPIToken) apply(s *State, c Command) (Result, error) {
	if b.Access.By != "" || b.Access.From != "" {
		return Result{}, invalid("a token with its maker, which version %d does not know", UsersSince)
	}
	return Result{}, s.putAPIToken(c, b.Access)
}

func (b IssueAPIToken) apply(s *State, c Command) (Result, error) {
	if len(b.Access.By) > MaxText || len(b.Access.From) > 63 {
		return Result{}, invalid("a token's maker has %d characters", len(b.Access.By))
	}
	return Result{}, s.putAPIToken(c, b.Access)
}

func (b RemoveAPIToken) apply(s *State, _ Command) (Result, error) {
	return Result{}, s.removeAPIToken(b.Name)
}

func (s *State) putUser(b PutUser) error {
	u := b.User
	if u.Name == "" || len(u.Name) > 63 || u.Role == "" || len(u.Role) > 63 || len(u.Prefix) > 63 ||
		u.Password == "" || len(u.Password) > MaxText {
		return invalid("a user needs a name, a role and a password")
	}
	old, had := s.Users[u.Name]
	switch {
	case had && !b.Change:
		return fmt.Errorf("a user named %s: %w", u.Name, ErrNameTaken)
	case !had && b.Change:
		return ErrNoUser
	case !had && len(s.Users) >= MaxUsers:
		return fmt.Errorf("%w users: at most %d are allowed", ErrLimit, MaxUsers)
	}
	if had && s.Upgraded >= LoginChangesSince { // The role may have changed since the proposer read the user.
		u.Role, u.Prefix = old.Role, old.Prefix
	}
	if old.Password != u.Password {
		s.endSessions(u.Name)
	}
	s.Users = maps.Clone(s.Users)
	if s.Users == nil {
		s.Users = map[string]User{}
	}
	s.Users[u.Name] = u
	return nil
}

func (s *State) removeUser(name string) error {
	if _, ok := s.Users[name]; !ok {
		return ErrNoUser
	}
	s.endSessions(name)
	s.removeSecondFactor(name)
	s.Users = maps.Clone(s.Users)
	delete(s.Users, name)
	return nil
}

func (s *State) endSessions(user string) {
	s.APITokens = slices.DeleteFunc(slices.Clone(s.APITokens), func(a APIToken) bool { return a.User == user })
}

func (s *State) putAPIToken(c Command, a APIToken) error {
	_, known := s.Users[a.User]
	switch {
	case a.Name == "" || len(a.Name) > 63 || len(a.Digest) != sha256.Size || len(a.Role) > 63 || len(a.Prefix) > 63 ||
		(a.User == "") == (a.Role == ""):
		return invalid("a token needs a name, a digest, and a role or a user")
	case a.User != "" && !known:
		return ErrNoUser
	case a.User != "" && s.MustEnrol(a.User):
		return ErrNotEnrolled
	}
	if err := a.checkLimits(); err != nil {
		return err
	}
	all := s.tokensToKeep(a, c.Time)
	own, sessions, oldest := 0, 0, -1
	for i, o := range all {
		switch {
		case o.Name == a.Name && bytes.Equal(o.Digest, a.Digest):
			return nil
		case o.Name == a.Name:
			return fmt.Errorf("a token named %s: %w", a.Name, ErrNameTaken)
		case o.User == "":
			own++
		case o.User == a.User:
			if sessions++; oldest < 0 {
				oldest = i
			}
		}
	}
	switch {
	case a.User == "" && own >= MaxAPITokens:
		return fmt.Errorf("%w tokens: at most %d are allowed", ErrLimit, MaxAPITokens)
	case a.User != "" && sessions >= MaxSessions:
		all = slices.Delete(all, oldest, oldest+1)
	}
	a.Countdown = s.prolonged(Countdown{}, a.Made, a.Expires)
	s.APITokens = append(all, a)
	return nil
}

func (s *State) removeAPIToken(name string) error {
	i := slices.IndexFunc(s.APITokens, func(a APIToken) bool { return a.Name == name })
	if i < 0 {
		return ErrNoAPIToken
	}
	s.APITokens = slices.Delete(slices.Clone(s.APITokens), i, i+1)
	return nil
}

// beginTokenCountdowns gives the tokens of earlier versions their countdowns. How long they have run is not known, so
// each gets its whole duration.
func (s *State) beginTokenCountdowns() {
	s.APITokens = slices.Clone(s.APITokens)
	for i, a := range s.APITokens {
		if a.Countdown == (Countdown{}) {
			s.APITokens[i].Countdown = s.prolonged(Countdown{}, a.Made, a.Expires)
		}
	}
}

// End returns the date at which the token is expected to end, or the zero time if it never does.
func (a APIToken) End() time.Time {
	if !a.Countdown.Date.IsZero() && a.Countdown.Date.Before(a.Expires) {
		return a.Countdown.Date
	}

	return a.Expires
}

// IsExpired tells whether a token has ended, by its date or by its duration.
func (a APIToken) IsExpired(now time.Time) bool {
	return a.Countdown.Over || !a.Expires.IsZero() && now.After(a.Expires)
}
