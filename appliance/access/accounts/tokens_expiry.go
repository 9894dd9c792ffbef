package accounts

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// This file notes which of the tokens that expire are in use, so that status can warn of their end. The leader checks
// every token, so it sees all uses. It keeps them in memory, and records some in the catalog for its successors.

// recordsPerIdleLimit is how often the use of a busy token is recorded within its idle limit: daily for most tokens.
const recordsPerIdleLimit = 35

// tokenUses says when this node, as the leader, has last seen each token that expires.
type tokenUses struct {
	mu   sync.Mutex           // guards last
	last map[string]time.Time // by the token's digest
}

// note notes that a token was presented. A token that has expired counts, too: its program is being refused.
func (u *tokenUses) note(st *catalog.State, digest []byte, now time.Time) {
	if !slices.ContainsFunc(st.APITokens, func(a catalog.APIToken) bool {
		return canExpire(a) && bytes.Equal(a.Digest, digest)
	}) {
		return
	}

	u.mu.Lock()
	defer u.mu.Unlock()

	if u.last == nil {
		u.last = map[string]time.Time{}
	}
	u.last[string(digest)] = now.UTC().Truncate(time.Second)
}

// prune forgets the uses for which the function forget returns true, and returns the others.
func (u *tokenUses) prune(forget func(digest string, at time.Time) bool) map[string]time.Time {
	u.mu.Lock()
	defer u.mu.Unlock()

	maps.DeleteFunc(u.last, forget)

	return maps.Clone(u.last)
}

func canExpire(a catalog.APIToken) bool { return a.User == "" && !a.Expires.IsZero() }

func (m *Manager) registerTokensExpiry(r *subject.Registry) {
	r.AddLoops(m.usesLoop())
}

// unrecordedUses returns the uses that are far enough from those in the catalog to matter, and forgets the others.
func (m *Manager) unrecordedUses(st *catalog.State) map[string]time.Time {
	return m.uses.prune(func(digest string, at time.Time) bool {
		return !slices.ContainsFunc(st.APITokens, func(a catalog.APIToken) bool {
			isNews := at.Sub(a.LastUsed).Abs() > a.IdleLimit()/recordsPerIdleLimit
			return string(a.Digest) == digest && canExpire(a) && isNews
		})
	})
}

// TokensInUse returns the API tokens that expire, and that a program has presented lately.
func (m *Manager) TokensInUse(st *catalog.State, now time.Time) (all []catalog.APIToken) {
	uses := m.unrecordedUses(st)
	for _, a := range st.APITokens {
		if at, isNewer := uses[string(a.Digest)]; isNewer {
			a.LastUsed = at
		}
		if canExpire(a) && a.IsInUse(now) {
			all = append(all, a)
		}
	}

	return all
}

// usesLoop returns the loop that records the uses of tokens.
func (m *Manager) usesLoop() base.Loop {
	leads := base.Leading(m.Requests.Cluster)

	return base.Loop{Name: "token-uses", Every: time.Second, While: leads, Step: m.recordUses,
		End: func() { m.uses.prune(func(string, time.Time) bool { return true }) }}
}

func (m *Manager) recordUses(ctx context.Context) error {
	uses := m.unrecordedUses(m.Cluster.State())
	if len(uses) == 0 {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, tokenCheckTimeout)
	defer cancel()

	for digest, at := range uses {
		use := catalog.RecordTokenUse{Digest: []byte(digest), Time: at}

		_, err := m.Cluster.Propose(ctx, catalog.Command{Body: use})
		if err != nil {
			return fmt.Errorf("recording the use of a token: %w", err)
		}
	}

	return nil
}

// checkValidity checks for how many seconds a token is to be valid.
func checkValidity(seconds int64) error {
	const century = 100 * 365 * 24 * 60 * 60
	if seconds < 0 || seconds > century {
		return api.Errorf(api.ErrInvalid.In("valid"), "", "valid: %d seconds", seconds)
	}

	return nil
}

// renewal returns the command that makes a token valid for some seconds from now on, or for ever with 0.
func (m *Manager) renewal(name string, seconds int64) (catalog.RenewAPIToken, error) {
	command := catalog.RenewAPIToken{Name: name}
	if err := checkValidity(seconds); err != nil {
		return command, err
	}

	if seconds > 0 {
		now, _ := m.Time.Now()
		command.From = now.UTC().Truncate(time.Second)
		command.Expires = command.From.Add(time.Duration(seconds) * time.Second)
	}

	return command, nil
}
