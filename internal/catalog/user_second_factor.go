package catalog

import (
	"bytes"
	"crypto/sha256"
	"maps"
	"slices"

	"github.com/pmsapp/pmsapp/internal/fault"
)

// RecoveryCodes is how many recovery codes a user gets with a second factor.
const RecoveryCodes = 10

// Errors of second factors.
var (
	// ErrCodeUsed is returned for a one-time code that has been accepted before, or is older than one that has.
	ErrCodeUsed = fault.New(fault.Conflict, "this code has been used already", "wait for the next code of the app")
	// ErrFactorChanged is returned when the user's second factor is not the one that the proposer has seen.
	ErrFactorChanged = fault.New(fault.Conflict, "the second factor was changed just now", "log in again")
	// ErrNotEnrolled is returned for a session of a user who has no second factor, while the cluster requires one.
	ErrNotEnrolled = fault.Named(fault.EnrolmentNeeded, fault.Conflict, "this cluster requires a second factor",
		"log in again, and set one up")
)

// SecondFactor is what a user has to prove besides the password (appliance/access/users/DESIGN.md). It is not a field
// of User, because PutUser writes a whole User that its proposer has read earlier, and would make used codes valid
// again.
type SecondFactor struct {
	Key      Secret `json:"Key"`      // the TOTP key, in base32
	LastStep uint64 `json:"LastStep"` // the time step of the newest code that was accepted (RFC 6238, section 5.2)
	// RecoveryCodes has the SHA-256 digests of the recovery codes that are still unused. It is never changed in place.
	RecoveryCodes [][]byte `json:"RecoveryCodes,omitempty"`
}

type (
	// SetSecondFactor gives a user a second factor, and ends the user's sessions. Replace must say whether the user has
	// one already.
	SetSecondFactor struct {
		User    string       `json:"User"`
		Factor  SecondFactor `json:"Factor"`
		Replace bool         `json:"Replace,omitempty"`
	}
	// RemoveSecondFactor removes the second factor of a user, and ends the user's sessions. It changes nothing if the
	// user has none.
	RemoveSecondFactor struct {
		User string `json:"User"`
	}
	// UseCode uses up a one-time code of the second factor that has this Key: the recovery code with the digest
	// RecoveryCode or, if that is empty, the TOTP codes up to the time step Step. The proposer has checked the code.
	UseCode struct {
		User         string `json:"User"`
		Key          Secret `json:"Key"`
		Step         uint64 `json:"Step,omitempty"`
		RecoveryCode []byte `json:"RecoveryCode,omitempty"`
	}
	// RequireSecondFactor says whether all users need a second factor. If so, the sessions of those without one end.
	RequireSecondFactor struct {
		Required bool `json:"Required"`
	}
)

func (b SetSecondFactor) apply(s *State, _ Command) (Result, error) {
	_, known := s.Users[b.User]
	switch f := b.Factor; {
	case !known:
		return Result{}, ErrNoUser
	case f.Key == "" || len(f.Key) > 128 || len(f.RecoveryCodes) > RecoveryCodes ||
		slices.ContainsFunc(f.RecoveryCodes, func(digest []byte) bool { return len(digest) != sha256.Size }):
		return Result{}, invalid("a second factor needs a key, and has at most %d recovery codes", RecoveryCodes)
	case s.HasSecondFactor(b.User) != b.Replace:
		return Result{}, ErrFactorChanged
	}
	s.endSessions(b.User)
	s.setSecondFactor(b.User, b.Factor)
	return Result{}, nil
}

func (b RemoveSecondFactor) apply(s *State, _ Command) (Result, error) {
	if _, known := s.Users[b.User]; !known {
		return Result{}, ErrNoUser
	}
	s.removeSecondFactor(b.User)
	return Result{}, nil
}

func (b UseCode) apply(s *State, _ Command) (Result, error) {
	f, enrolled := s.SecondFactors[b.User]
	unused := slices.IndexFunc(f.RecoveryCodes, func(digest []byte) bool { return bytes.Equal(digest, b.RecoveryCode) })
	switch {
	case !enrolled || f.Key != b.Key:
		return Result{}, ErrFactorChanged
	case unused >= 0:
		f.RecoveryCodes = slices.Delete(slices.Clone(f.RecoveryCodes), unused, unused+1)
	case len(b.RecoveryCode) == 0 && b.Step > f.LastStep:
		f.LastStep = b.Step
	default:
		return Result{}, ErrCodeUsed
	}
	s.setSecondFactor(b.User, f)
	return Result{}, nil
}

func (b RequireSecondFactor) apply(s *State, _ Command) (Result, error) {
	s.Rules.SecondFactor = b.Required
	s.APITokens = slices.DeleteFunc(slices.Clone(s.APITokens), func(a APIToken) bool {
		return a.User != "" && s.MustEnrol(a.User)
	})
	return Result{}, nil
}

// HasSecondFactor tells whether a user has set up a second factor.
func (s *State) HasSecondFactor(user string) bool { return s.SecondFactors[user].Key != "" }

// MustEnrol tells whether a user can have no session until they have set up a second factor.
func (s *State) MustEnrol(user string) bool { return s.Rules.SecondFactor && !s.HasSecondFactor(user) }

func (s *State) setSecondFactor(user string, f SecondFactor) {
	all := map[string]SecondFactor{}
	maps.Copy(all, s.SecondFactors)
	all[user] = f
	s.SecondFactors = all
}

func (s *State) removeSecondFactor(user string) {
	if s.HasSecondFactor(user) {
		s.endSessions(user)
		s.SecondFactors = maps.Clone(s.SecondFactors)
		delete(s.SecondFactors, user)
	}
}
