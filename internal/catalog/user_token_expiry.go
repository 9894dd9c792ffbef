package catalog

import (
	"bytes"
	"slices"
	"time"
)

// This file has what a warning about the expiry of an API token needs: whether the token is in use, and its renewal.

// maxTokenIdleTime is how long a token counts as in use after it was last presented. It covers a monthly job.
const maxTokenIdleTime = 35 * 24 * time.Hour

// Lifetime returns for how long a token that expires is valid in all.
func (a APIToken) Lifetime() time.Duration { return a.Expires.Sub(a.Made) }

// IdleLimit returns how long a token that expires counts as in use after it was last presented. That is at most half of
// its lifetime, so a token for a single job causes no warning.
func (a APIToken) IdleLimit() time.Duration { return min(maxTokenIdleTime, a.Lifetime()/2) }

// IsInUse tells whether a program has lately presented a token that expires, even if it was refused.
func (a APIToken) IsInUse(now time.Time) bool {
	return !a.LastUsed.IsZero() && now.Sub(a.LastUsed) <= a.IdleLimit()
}

type (
	// RecordTokenUse sets APIToken.LastUsed of the token with this digest, unless it is gone.
	RecordTokenUse struct {
		Digest []byte    `json:"Digest"`
		Time   time.Time `json:"Time"`
	}
	// RenewAPIToken gives a token that is no session a new expiry date, also if the old one has passed. With zero it
	// never expires.
	RenewAPIToken struct {
		Name    string    `json:"Name"`
		From    time.Time `json:"From,omitzero"` // the cluster's time, from which Expires was counted
		Expires time.Time `json:"Expires,omitzero"`
	}
)

func (b RecordTokenUse) apply(s *State, _ Command) (Result, error) {
	i := slices.IndexFunc(s.APITokens, func(a APIToken) bool { return bytes.Equal(a.Digest, b.Digest) && a.User == "" })
	if i >= 0 {
		s.APITokens = slices.Clone(s.APITokens)
		s.APITokens[i].LastUsed = b.Time
	}

	return Result{}, nil
}

func (b RenewAPIToken) apply(s *State, _ Command) (Result, error) {
	i := slices.IndexFunc(s.APITokens, func(a APIToken) bool { return a.Name == b.Name && a.User == "" })
	if i < 0 {
		return Result{}, ErrNoAPIToken
	}

	s.APITokens = slices.Clone(s.APITokens)
	s.APITokens[i].Expires = b.Expires
	s.APITokens[i].Countdown = s.prolonged(Countdown{}, b.From, b.Expires)

	return Result{}, nil
}

// tokensToKeep returns a copy of the tokens without those that are removed when another one is added. An expired token
// stays while it is in use, because its warning would end with it. It goes if the new token needs its name or its
// place.
func (s *State) tokensToKeep(added APIToken, now time.Time) []APIToken {
	own := 0
	for _, a := range s.APITokens {
		if a.User == "" {
			own++
		}
	}
	needsPlace := added.User == "" && own >= MaxAPITokens

	return slices.DeleteFunc(slices.Clone(s.APITokens), func(a APIToken) bool {
		return a.IsExpired(now) && (!a.IsInUse(now) || a.Name == added.Name || needsPlace)
	})
}
