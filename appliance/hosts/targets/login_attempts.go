package targets

import (
	"net/netip"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/target"
)

// attemptsKeptFor is how long a node remembers from where an initiator has tried to log in.
const attemptsKeptFor = 24 * time.Hour

// noteAttempt remembers a login or a discovery, whatever its outcome, so that admins can be offered its address.
func (r *Registry) noteAttempt(l target.Login) {
	if IsVerifier(l.Initiator) {
		return
	}

	a := loginAttempt{from: l.Remote.Addr().Unmap().WithZone(""), initiator: strings.ToLower(l.Initiator)}

	r.mu.Lock()
	defer r.mu.Unlock()

	if r.attempts == nil {
		r.attempts = map[loginAttempt]time.Time{}
	}

	evictIfFull(r.attempts, a, func(at time.Time) time.Time { return at })
	r.attempts[a] = r.now()
}

// RecentAttempts returns, by initiator name in lower case, the addresses from which logins have come to this node
// within a day.
func (r *Registry) RecentAttempts() map[string][]netip.Addr {
	r.mu.Lock()
	defer r.mu.Unlock()

	all := map[string][]netip.Addr{}
	for a, at := range r.attempts {
		if r.now().Sub(at) < attemptsKeptFor {
			all[a.initiator] = append(all[a.initiator], a.from)
		}
	}

	return all
}
