package auditlog

import (
	"bytes"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// tokenUse is a token, and the address from which it is used.
type tokenUse struct{ who, digest, from string }

const (
	tokenUseInterval = 24 * time.Hour // how often the use of a token from one address is recorded
	maxTokenUses     = 4096
)

// AuditToken implements api.Auditor. The session of a user has its login in the log already, so its use is recorded
// only if it comes from another address.
func (l *Log) AuditToken(who api.Caller) {
	from, action := who.Address(), "was used from this address"
	if !l.isNewUse(tokenUse{who.Name, string(who.Digest), from}) {
		return
	}
	if who.IsUser() {
		if !slices.ContainsFunc(l.cfg.Cluster.State().APITokens, func(session catalog.APIToken) bool {
			return bytes.Equal(session.Digest, who.Digest) && session.From != from
		}) {
			return
		}
		action = "used a session that has begun at another address"
	}
	l.add(api.Attempt{Kind: api.AuditLogin, Caller: who, Action: action, Result: api.AuditOK})
}

func (l *Log) isNewUse(use tokenUse) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if last, ok := l.tokenUses[use]; ok && time.Since(last) < tokenUseInterval {
		return false
	}
	if len(l.tokenUses) >= maxTokenUses {
		clear(l.tokenUses)
	}
	l.tokenUses[use] = time.Now()
	return true
}
