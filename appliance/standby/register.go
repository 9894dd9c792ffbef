package standby

import "github.com/pmsapp/pmsapp/appliance/base/subject"

// Register implements subject.Subject.
func (m *Manager) Register(r *subject.Registry) {
	m.registerLoops(r)
	m.registerPair(r)
	m.registerPrimaryCalls(r)
	m.registerPrimaryChanges(r)
	m.registerPrimaryCut(r)
	m.registerPrimaryDemote(r)
	m.registerPromoteCalls(r)
	m.registerRetention(r)
	m.registerStatus(r)
	m.registerTasks(r)
}
