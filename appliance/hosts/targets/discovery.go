package targets

import (
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/target"
)

var errNoSecret = &target.Refusal{Status: iscsi.LoginAuthFailed,
	Why: "it requires CHAP, but no export or host that admits it has a CHAP secret"}

// discoveryCredentials returns how a discovery session has to authenticate. It needs no authentication, because
// Discover decides what the host may see. But a host may insist on CHAP, as ESXi does if its adapter requires it. Then
// the secret of any target that the host may use is accepted.
func (r *Registry) discoveryCredentials(l target.Login) (iscsi.Auth, error) {
	if err := r.admitDiscovery(l); err != nil || !l.RequiresCHAP {
		return iscsi.Auth{}, err
	}
	r.mu.Lock()
	blocked := r.loginBackoff.blocked(attemptOf(l), r.now())
	all := r.discoveryAccounts(l)
	r.mu.Unlock()
	switch {
	case blocked:
		return iscsi.Auth{}, errTooManyFailures
	case len(all) == 0:
		return iscsi.Auth{}, errNoSecret
	}
	// If several targets share the host's secret, one that can answer mutual CHAP comes first.
	slices.SortFunc(all, func(a, b iscsi.Account) int { return strings.Compare(b.Own.Name, a.Own.Name) })
	return iscsi.Auth{Initiator: all[0].Initiator, Own: all[0].Own, Alternatives: all[1:]}, nil
}

// discoveryAccounts returns the CHAP accounts of all targets that an initiator may use. The caller holds mu.
func (r *Registry) discoveryAccounts(l target.Login) (all []iscsi.Account) {
	for _, w := range r.views {
		if w.chap.Name != "" && w.checkLogin(l) == nil {
			all = append(all, iscsi.Account{Initiator: w.chap, Own: w.own})
		}
	}

	return all
}

// Discover returns the targets that an initiator may use, with their portals.
func (r *Registry) Discover(l target.Login) []target.Discovered {
	portals := r.cfg.Portals()
	found := target.Portal{Addr: l.Portal, Group: l.Group}
	if r.isFloating(l) && r.cfg.Floating.IsHome(l.Portal) { // a host uses only one floating address
		portals = append([]target.Portal{found}, slices.DeleteFunc(slices.Clone(portals), func(p target.Portal) bool {
			return p.Group == VirtualGroup
		})...)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	var all []target.Discovered
	for key, w := range r.views {
		if w.checkLogin(l) == nil && len(w.luns) > 0 {
			all = append(all, target.Discovered{Name: key.target, Portals: w.paths.portals(portals, r.cfg.Group,
				found)})
		}
	}
	slices.SortFunc(all, func(a, b target.Discovered) int { return strings.Compare(a.Name, b.Name) })
	return all
}
