package accounts

import (
	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
)

// Register implements subject.Subject.
func (m *Manager) Register(r *subject.Registry) {
	m.registerLoginPassword(r)
	m.registerPluginLimits(r)
	m.registerRules(r)
	m.registerSecondFactor(r)
	m.registerSessions(r)
	m.registerTokens(r)
	m.registerTokensExpiry(r)
	m.registerUsers(r)

	r.AddRPC(calls.Bind(TokenLookupMethod, m.HandleTokenLookup))
}
