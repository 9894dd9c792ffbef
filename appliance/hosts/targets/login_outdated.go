package targets

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/target"
)

// HasOutdatedSecret reports whether the login of a session would fail now, because a CHAP secret that it has used
// has changed.
func (r *Registry) HasOutdatedSecret(l target.Login) bool {
	if l.User == "" || r.isVerifierLogin(l) {
		return false
	}

	used := l.Account()

	return slices.ContainsFunc(r.accountsFor(l), func(now iscsi.Account) bool {
		return !sameSecret(used.Initiator, now.Initiator) || (l.IsMutual && !sameSecret(used.Own, now.Own))
	})
}
