package replace

import "github.com/pmsapp/pmsapp/appliance/base/subject"

// Register implements subject.Subject.
func (m *Manager) Register(r *subject.Registry) {
	m.registerDrain(r)
	m.registerNodeReplace(r)
	m.registerPoolRemove(r)
	m.registerPoolReplace(r)
	m.registerPreview(r)
	m.registerTasks(r)
}
