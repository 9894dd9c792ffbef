package catalog

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// JoinToken is a join token: it lets one machine join the cluster once, until it expires.
type JoinToken struct {
	Digest  []byte    `json:"Digest"` // SHA-256 of the secret that the machine has to show
	Witness bool      `json:"Witness"`
	Expires time.Time `json:"Expires"` // by the clock of the leader that checks the token
	Used    ids.Node  `json:"Used"`    // the node that has used the token; zero: nobody has
	// Countdown ends the token after its duration, if a wrong clock keeps Expires from coming. Only Apply sets it.
	Countdown Countdown `json:"Countdown,omitzero"`
	// By describes the machine that has used the token. It is nil for a token that is unused, or was used before the
	// upgrade was finished. It is never changed in place.
	By *TokenUse `json:"By,omitempty"`
	// Maker is who has made the token. An unused token ends with the rights of its maker.
	Maker Maker `json:"Maker,omitzero"`
}

// TokenUse describes the machine that has used a join token.
type TokenUse struct {
	Key  []byte    `json:"Key"`  // SHA-256 of its public key (PKIX, DER)
	Name string    `json:"Name"` // the name that the machine gave itself
	From string    `json:"From"` // the machine's address without the port; empty: unknown
	Time time.Time `json:"Time"`
}

// ErrNoToken is returned for a join token that the catalog does not have.
var ErrNoToken = fault.New(fault.NotFound, "no such join token", "pmsapp node token --list shows them")

type (
	// AddToken adds a join token, and UseToken records that a machine has used it.
	AddToken struct {
		Token JoinToken `json:"Token"`
	}
	UseToken struct {
		Digest  []byte   `json:"Digest"`
		Node    ids.Node `json:"Node"`
		Witness bool     `json:"Witness"`
	}
	// RedeemToken replaces UseToken once the upgrade is finished. After it only the machine with this public key can
	// use the token. If the machine repeats the request because the response was lost, the command succeeds again. It
	// adds an event.
	RedeemToken struct {
		Digest  []byte   `json:"Digest"`
		Node    ids.Node `json:"Node"`
		Witness bool     `json:"Witness"`
		Key     []byte   `json:"Key"`
		Name    string   `json:"Name"`
		From    string   `json:"From"`
	}
	// EndToken removes a join token. If a machine has used the token but has not registered as a node yet, its
	// registration is refused from then on.
	EndToken struct {
		Digest []byte `json:"Digest"`
	}
)

func (b AddToken) apply(s *State, c Command) (Result, error) {
	return Result{}, s.addToken(c, b.Token)
}

func (b UseToken) apply(s *State, c Command) (Result, error) {
	return Result{}, s.useToken(c, b)
}

func (b RedeemToken) apply(s *State, c Command) (Result, error) {
	return Result{}, s.redeemToken(c, b)
}

func (b EndToken) apply(s *State, _ Command) (Result, error) {
	return Result{}, s.endToken(b.Digest)
}

// ID returns a short name of the token for people. It reveals nothing about the secret.
func (t JoinToken) ID() string { return hex.EncodeToString(t.Digest[:min(4, len(t.Digest))]) }

func (s *State) addToken(c Command, t JoinToken) error {
	if len(t.Digest) != 32 || !t.Used.IsZero() || t.By != nil {
		return invalid("a token")
	}
	// Tokens that expired more than a day ago are removed, so that they do not count against the limit.
	live := slices.DeleteFunc(slices.Clone(s.JoinTokens), func(o JoinToken) bool {
		return c.Time.After(o.Expires.Add(24 * time.Hour))
	})
	t.Countdown = s.prolonged(Countdown{}, c.Time, t.Expires)
	s.JoinTokens = appendBounded(live, MaxTokens, t)
	return nil
}

// usableToken returns the index of a token that has not expired. An unused token must also be for the machine's role,
// witness or storage node.
func (s *State) usableToken(c Command, digest []byte, witness bool) (i int, err error) {
	s.endWithMakers(c)

	if i = s.tokenAt(digest); i < 0 {
		return i, fmt.Errorf("%w is not known here", ErrToken)
	}
	t := s.JoinTokens[i]
	switch {
	case t.Countdown.Over || c.Time.After(t.Expires):
		return i, fmt.Errorf("%w has expired", ErrToken)
	case t.Used.IsZero() && t.Witness != witness:
		return i, fmt.Errorf("%w is for a %s", ErrToken,
			map[bool]string{true: "witness", false: "storage node"}[t.Witness])
	}
	return i, nil
}

func (s *State) tokenAt(digest []byte) int {
	return slices.IndexFunc(s.JoinTokens, func(t JoinToken) bool { return bytes.Equal(t.Digest, digest) })
}

func (s *State) setToken(i int, t JoinToken) {
	s.JoinTokens = slices.Clone(s.JoinTokens)
	s.JoinTokens[i] = t
}

func (s *State) useToken(c Command, b UseToken) error {
	i, err := s.usableToken(c, b.Digest, b.Witness)
	if err != nil {
		return err
	}
	t := s.JoinTokens[i]
	switch {
	case t.Used == b.Node && !b.Node.IsZero(): // the machine repeats its request, because the response was lost
		return nil
	case !t.Used.IsZero():
		return fmt.Errorf("%w was used already", ErrToken)
	}
	t.Used = b.Node
	s.setToken(i, t)
	return nil
}

func (s *State) redeemToken(c Command, b RedeemToken) error {
	i, err := s.usableToken(c, b.Digest, b.Witness)
	if err != nil {
		return err
	}
	t := s.JoinTokens[i]
	// the machine repeats its request, because the response was lost
	if t.By != nil && t.Used == b.Node && bytes.Equal(t.By.Key, b.Key) {
		return nil
	}
	if !t.Used.IsZero() {
		return fmt.Errorf("%w was used already%s", ErrToken, t.By.describe())
	}
	if len(b.Name) > 63 || len(b.From) > 255 {
		return invalid("a machine with a name of %d bytes", len(b.Name))
	}
	if err := s.admitNode(b.Node, b.Key); err != nil {
		return err
	}
	t.Used, t.By = b.Node, &TokenUse{Key: b.Key, Name: b.Name, From: b.From, Time: c.Time}
	s.setToken(i, t)
	s.appendEvents([]Event{{Index: s.Index, Time: c.Time, Kind: "join-token-used", Node: b.Node, Text: fmt.Sprintf(
		"a machine that calls itself %q%s has joined with join token %s, and has the cluster's keys now; if it is "+
			"none of yours, take it out (pmsapp node token --end %s, or pmsapp node remove once it is a node), and "+
			"then change the keys (pmsapp cluster rekey)", b.Name, t.By.address(), t.ID(), t.ID()),
		Args: s.encodeEventArgs(map[string]any{"node": b.Name, "address": b.From, "name": t.ID()})}})
	return nil
}

func (u *TokenUse) address() string {
	if u.From == "" {
		return ""
	}
	return ", at " + u.From + ","
}

// describe returns a text that says who used a token, and when.
func (u *TokenUse) describe() string {
	if u == nil {
		return ""
	}
	return fmt.Sprintf(", by a machine that calls itself %q%s on %s", u.Name, u.address(),
		u.Time.UTC().Format("2006-01-02 15:04:05 UTC"))
}

// endToken removes a join token. If a machine has used the token and is not a node yet, its certificate is refused
// from now on.
func (s *State) endToken(digest []byte) error {
	i := s.tokenAt(digest)
	if i < 0 {
		return ErrNoToken
	}
	t := s.JoinTokens[i]
	n, entered := s.Nodes[t.Used]
	if entered {
		return fault.Because(ErrInUse, "the token was used, and %s is a node now: pmsapp node remove %s takes it out",
			n.Name, n.Name)
	}
	s.JoinTokens = slices.Delete(slices.Clone(s.JoinTokens), i, i+1)
	if t.Used.IsZero() {
		return nil
	}
	s.forgetNode(t.Used)
	name := "a machine that has joined"
	if t.By != nil {
		name = t.By.Name
	}
	s.exposeKeys(name)
	return nil
}
