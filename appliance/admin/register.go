package admin

import "github.com/pmsapp/pmsapp/appliance/base/subject"

// Register implements subject.Subject.
func (b *Backend) Register(r *subject.Registry) {
	b.registerCatalogBackup(r)
	b.registerDisconnectedHosts(r)
	b.registerHostScripts(r)
	b.registerConnections(r)
	b.registerRepairs(r)
	b.registerStatus(r)
	b.registerStatusVirtualAddress(r)
	b.registerWarningAcknowledge(r)
	b.registerWarningMute(r)
	b.registerKeptBlocks(r)
	b.registerWhatIf(r)
	b.registerFileGuards(r)
	b.registerRPC(r)
}
