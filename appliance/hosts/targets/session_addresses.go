package targets

import (
	"net/netip"
	"slices"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/target"
)

// SessionAddresses returns, for each exported volume that this node serves, the floating address by which all its
// sessions have come. A volume is left out if it has no sessions, or if they have come by several addresses or by a
// node's own portal.
func (r *Registry) SessionAddresses() map[ids.Volume]netip.Addr {
	r.mu.Lock()
	defer r.mu.Unlock()

	logins := map[ids.Volume][]target.Login{}
	for _, w := range r.views {
		if !w.isExport() || r.devices[w.owner.volume].Device == nil {
			continue
		}

		for s := range w.sessions {
			logins[w.owner.volume] = append(logins[w.owner.volume], s.login)
		}
	}

	all := map[ids.Volume]netip.Addr{}
	for v, its := range logins {
		a := its[0].Portal.Addr()
		isElsewhere := func(l target.Login) bool { return l.Group != VirtualGroup || l.Portal.Addr() != a }
		if !slices.ContainsFunc(its, isElsewhere) {
			all[v] = a
		}
	}

	return all
}

// LastHost returns the source address of the last host that logged in to a volume at this node's floating address a.
// The result is invalid if no host has.
func (r *Registry) LastHost(a netip.Addr) netip.Addr {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.lastHosts[a]
}
