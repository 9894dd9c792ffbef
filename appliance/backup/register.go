package backup

import "github.com/pmsapp/pmsapp/appliance/base/subject"

// Register implements subject.Subject.
func (c *Calls) Register(r *subject.Registry) {
	c.registerBackupFind(r)
	c.registerBackupOfDeletedVolumes(r)
	c.registerGuestConfig(r)
	c.registerJobCalls(r)
	c.registerTasks(r)
	c.registerRepositoryCalls(r)
	c.registerRepositoryOtherDisks(r)
	c.registerRestore(r)
	c.registerSiteRestoreTask(r)
}
