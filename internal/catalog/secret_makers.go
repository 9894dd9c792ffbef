package catalog

import (
	"bytes"
	"slices"
	"time"
)

// adminRole is the role in package users that may make join tokens and invitations.
const adminRole = "admin"

// Maker is who has made a join token, an invitation or a pair of sites. It is zero if that is not known, or if the
// cluster itself has.
type Maker struct {
	User  string `json:"User,omitempty"`
	Node  string `json:"Node,omitempty"`  // the name of the node whose own token was used
	Token string `json:"Token,omitempty"` // the name of an API token
	// Digest is that of the API token or, without a name, of the admin token.
	Digest []byte `json:"Digest,omitempty"`
}

// IsZero tells whether the maker is not known.
func (m Maker) IsZero() bool {
	return m.User == "" && m.Node == "" && m.Token == "" && len(m.Digest) == 0
}

// HasLostRights tells whether a maker is no admin any more.
func (s *State) HasLostRights(m Maker, now time.Time) bool {
	switch {
	case m.User != "":
		return s.Users[m.User].Role != adminRole
	case m.Node != "":
		_, isNode := s.NodeNamed(m.Node)
		return !isNode
	case m.Token != "":
		return !slices.ContainsFunc(s.APITokens, func(a APIToken) bool {
			return bytes.Equal(a.Digest, m.Digest) && !a.IsExpired(now)
		})
	}

	return !m.IsZero() && !bytes.Equal(m.Digest, s.Admin)
}

// endWithMakers ends the unused join tokens and the unclaimed invitation of makers who have lost their rights. It
// follows each command, so it covers every way to lose them. It also precedes each use, because a token expires without
// a command.
func (s *State) endWithMakers(c Command) {
	isOrphan := func(t JoinToken) bool { return t.Used.IsZero() && s.HasLostRights(t.Maker, c.Time) }
	if slices.ContainsFunc(s.JoinTokens, isOrphan) {
		s.JoinTokens = slices.DeleteFunc(slices.Clone(s.JoinTokens), isOrphan)
	}

	p := &s.Pairing
	if p.Invitation != nil && !p.Invitation.IsClaimed() && s.HasLostRights(p.Maker, c.Time) {
		_, _ = EndPairing{}.apply(s, c) // It fails only during a promotion, when there is no invitation.
	}
}

// makerMinVersion returns the version that an older kind of command needs for its maker.
func makerMinVersion(b Body) int {
	var m Maker

	switch b := b.(type) {
	case AddToken:
		m = b.Token.Maker
	case InviteStandby:
		m = b.Maker
	case PairStandby:
		m = b.Maker
	}

	if m.IsZero() {
		return firstVersion
	}

	return SecretMakersSince
}
