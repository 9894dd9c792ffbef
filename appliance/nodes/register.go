package nodes

import (
	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/config"
)

// Register implements subject.Subject.
func (m *Manager) Register(r *subject.Registry) {
	m.registerAdminToken(r)
	m.registerAdminTokenNodes(r)
	m.registerDrill(r)
	m.registerForceQuorum(r)
	m.registerKeys(r)
	m.registerLeaderTransfer(r)
	m.registerRediscover(r)
	m.registerRejoin(r)
	m.registerRemove(r)
	m.registerRoom(r)
	m.registerShutdownDelay(r)
	m.registerTasks(r)
	m.registerTune(r)
	m.registerTuneForecast(r)
	m.registerUpgrade(r)
	m.registerUsage(r)

	r.AddRPC(
		calls.BindWithoutArgs(PresenceMethod, m.LocalPresence),
		calls.BindReport(TimeoutsMethod, func() config.Timeouts { return m.cfg.Node.Tunables().Timeouts }),
	)
}
