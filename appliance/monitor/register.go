package monitor

import "github.com/pmsapp/pmsapp/appliance/base/subject"

// Register implements subject.Subject.
func (m *Manager) Register(r *subject.Registry) {
	m.registerChecklist(r)
	m.registerClusterName(r)
	m.registerEventLog(r)
	m.registerHeartbeat(r)
	m.registerIOCounters(r)
	m.registerIOTrace(r)
	m.registerReceivers(r)
	m.registerSupportBundle(r)

	r.Add(m.history)
	m.registerRPC(r)
}
