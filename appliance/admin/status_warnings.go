package admin

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/access/webcert"
	"github.com/pmsapp/pmsapp/appliance/admin/luns"
	"github.com/pmsapp/pmsapp/appliance/admin/shareadmin"
	"github.com/pmsapp/pmsapp/appliance/catalogbackup"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/appliance/nodes"
	"github.com/pmsapp/pmsapp/appliance/schedules"
)

// warnings returns the present warnings of the cluster, without merging similar ones. It first completes f with facts
// that are needed only for warnings, such as links that are down.
func (b *Backend) warnings(f health.Facts) []warning.Warning {
	st := f.State
	for _, l := range mtuBlackHoles(NodeNamesIn(st, b.Node.CachedNodes), b.Node.Links()) {
		f.MTUBlackHoles = append(f.MTUBlackHoles, health.MTUBlackHole(l))
	}
	for _, l := range downLinks(NodeNamesIn(st, b.Node.CachedNodes), b.Node.Links()) {
		f.DownLinks = append(f.DownLinks, warning.LinkEnds(l))
	}
	f.Unbound, f.TargetNameClashes, f.KeysWaitFor, f.CatalogFilled = b.isUnbound(), luns.TargetNameConflicts(st),
		nodes.KeysWaitFor(st),
		st.TreeSpaceUsed()
	copies := catalogbackup.InEffect(b.Config.Backup, st)
	f.UnencryptedBackupServer = catalogbackup.InsecureServer(catalogbackup.ServerOf(copies))
	f.CertificateEnd = webcert.EndOf(st.WebCertificate)
	f.ClusterTime, _ = b.Time.Now()
	f.Credentials = b.gatherCredentials(st, f.ClusterTime)
	f.Reported = slices.Concat(b.Schedules.Warnings(st), schedules.OverLimit(st), schedules.Paused(st, b.Time.Date()),
		schedules.FailingFreezes(st), b.Monitor.ReceiverWarnings(), b.Monitor.HeartbeatWarnings(),
		b.Hooks.warnings(st, b.Time.Date()), schedules.RewriteWarnings(st), schedules.LossWarnings(st),
		shareadmin.ClockWarnings(st, b.Time.Date()), shareadmin.UncertainFileWarnings(st),
		shareadmin.LockWarnings(st, b.NFS.Served),
		shareadmin.PortWarnings(st, b.NFS.PortRefusals()), reductionWarnings(st, time.Now()))
	return health.Warnings(f)
}
