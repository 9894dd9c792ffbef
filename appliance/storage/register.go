package storage

import "github.com/pmsapp/pmsapp/appliance/base/subject"

// Register implements subject.Subject.
func (m *Manager) Register(r *subject.Registry) {
	m.registerPoolCalls(r)
	m.registerPoolClasses(r)
	m.registerPoolJoin(r)
	m.registerPoolMoves(r)
	m.registerPoolRebalance(r)
	m.registerResyncThrottle(r)
	m.registerScrub(r)
	m.registerSpaceLayers(r)
	m.registerIntendedTasks(r)
	m.registerLUNThresholds(r)
	m.registerSpaceProvisioning(r)
	m.registerSpaceSettings(r)
	m.registerSpaceUsage(r)

	r.Add(m.disks, m.replacer)
	m.registerRPC(r)
}
