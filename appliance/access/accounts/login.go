package accounts

import (
	"context"
	"time"

	"github.com/pmsapp/pmsapp/appliance/access/users"
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/calls"
)

// TokenLookupMethod asks the leader whom the token with a digest belongs to.
const TokenLookupMethod calls.Method[[]byte, TokenLookup] = "access"

// tokenCheckTimeout is how long the check of an access token may take.
const tokenCheckTimeout = 2 * time.Second

// loginLimiter limits how often people can try passwords, codes and tokens.
type loginLimiter struct {
	attempts      users.Attempts     // throttles addresses that have sent wrong passwords
	turns         users.HashQueue    // limits how many passwords are checked at the same time
	codes         users.CodeAttempts // throttles users for whom wrong codes of an app were sent
	recoveryCodes users.Attempts     // throttles addresses that have sent wrong recovery codes
	// leaderQueries limits how many queries about tokens that this node does not know are sent to the leader at once.
	leaderQueries chan struct{}
}

func newLoginLimiter() loginLimiter { return loginLimiter{leaderQueries: make(chan struct{}, 4)} }

// TokenLookup is the leader's response to a query about a token.
type TokenLookup struct {
	Who   users.Principal `json:"Who"`   // the owner of the token
	Valid bool            `json:"Holds"` // the token is valid
	Index uint64          `json:"Index"` // the catalog index of the leader's lookup
}

// HandleTokenLookup answers another node's query about a token. It returns an error if this node does not lead.
func (m *Manager) HandleTokenLookup(ctx context.Context, digest []byte) (TokenLookup, error) {
	if !m.Cluster.VerifyLeader(ctx) { // a leader that was deposed may not have heard that a token was revoked
		return TokenLookup{}, api.ErrNoLeader
	}
	now, _ := m.Time.Now()
	st := m.Cluster.State()
	m.uses.note(st, digest, now)
	who, holds := users.Find(st, digest, now)
	return TokenLookup{Who: who, Valid: holds, Index: st.Index}, nil
}

// Access returns the owner of the token with this digest. It asks the leader each time whether a token is still valid,
// so a revoked token is refused everywhere at once. If no leader answers, this node's copy of the catalog decides. A
// token that is missing from that copy may still be valid, for example if the node has just started. So in that case
// the error is api.ErrNoLeader instead of a refusal, and clients retry.
func (m *Manager) Access(ctx context.Context, digest []byte) (api.Caller, error) {
	ctx, cancel := context.WithTimeout(ctx, tokenCheckTimeout)
	defer cancel()
	now, _ := m.Time.Now()
	who, known := users.Find(m.Cluster.State(), digest, now)
	// The token may have been made a moment ago, so the leader is asked. Only a few such queries are sent at once,
	// because most tokens that this node does not know are wrong.
	if !known {
		select {
		case m.limiter.leaderQueries <- struct{}{}:
			defer func() { <-m.limiter.leaderQueries }()
		case <-ctx.Done():
			return api.Caller{}, api.Errorf(api.ErrNoLeader, "repeat the command in a few seconds",
				"this node does not know the token, and is busy asking the leader about others")
		}
	}
	var (
		f   TokenLookup
		err error
	)
	if m.Cluster.IsLeader() {
		f, err = m.HandleTokenLookup(ctx, digest)
	} else {
		f, err = calls.CallLeader(ctx, m.Cluster, TokenLookupMethod, digest)
	}
	alone := err != nil
	if alone && !known {
		return api.Caller{}, api.Errorf(api.ErrNoLeader,
			"repeat the command in a few seconds; without a quorum, use the admin token or this node's file node.token",
			"this node does not know the token, and there is no leader that could check it")
	}
	if alone {
		f = TokenLookup{Who: who, Valid: known}
	}
	if !f.Valid {
		m.Await(ctx, f.Index) // it may be a new admin token, which the caller checks in the local catalog
		return api.Caller{}, api.ErrToken
	}
	return api.Caller{Name: f.Who.Name, Role: f.Who.Role, Prefix: f.Who.Prefix, Alone: alone}, nil
}
