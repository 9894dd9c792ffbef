package appliance

import (
	"context"
	"maps"

	"github.com/pmsapp/pmsapp/appliance/access/accounts"
	"github.com/pmsapp/pmsapp/appliance/access/auditlog"
	"github.com/pmsapp/pmsapp/appliance/admin"
	"github.com/pmsapp/pmsapp/appliance/admin/catalogcheck"
	"github.com/pmsapp/pmsapp/appliance/admin/luns"
	"github.com/pmsapp/pmsapp/appliance/admin/lunverify"
	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/base/views"
	"github.com/pmsapp/pmsapp/appliance/catalogbackup"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/hosts/leaderaffinity"
	"github.com/pmsapp/pmsapp/appliance/hosts/virtualaddress"
	"github.com/pmsapp/pmsapp/appliance/monitor"
	"github.com/pmsapp/pmsapp/appliance/network/listening"
	"github.com/pmsapp/pmsapp/appliance/network/replicatls"
	"github.com/pmsapp/pmsapp/appliance/nodes"
	"github.com/pmsapp/pmsapp/appliance/nodes/power"
	"github.com/pmsapp/pmsapp/appliance/nodes/updates"
	"github.com/pmsapp/pmsapp/appliance/storage"
	"github.com/pmsapp/pmsapp/appliance/storage/diskencryption"
	"github.com/pmsapp/pmsapp/appliance/volumes"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// subjectHandlers returns the subjects' handlers for the calls of other nodes, by the name of the method. It is called
// before the subjects exist, so each handler waits for its own.
func (n *node) subjectHandlers() map[string]cluster.Handler {
	self := onceStarted(n, &n)
	following := onceStarted(n, &n.views)
	lunCalls := onceStarted(n, &n.luns)
	virtual := onceStarted(n, &n.virtual)
	ups := onceStarted(n, new(&n.power))
	copies := func(ctx context.Context) (none catalogbackup.Calls, _ error) {
		if err := n.awaitStarted(ctx); err != nil {
			return none, err
		}

		return n.catalogCopies(), nil
	}

	all := cluster.HandlersOf(
		calls.Bind(views.AwaitIndexMethod, following, (*views.Views).HandleAwaitIndex),
		calls.BindWithoutArgs(views.NewestIndexMethod, following, (*views.Views).Index),

		calls.Bind(accounts.TokenLookupMethod, onceStarted(n, &n.accounts), (*accounts.Manager).HandleTokenLookup),
		calls.Bind(auditlog.CommitMethod, onceStarted(n, &n.auditLog), (*auditlog.Log).HandleCommit),

		calls.Bind(catalogbackup.ReportMethod, copies, catalogbackup.Calls.HandleReport),
		calls.Bind(catalogbackup.TryMethod, copies, catalogbackup.Calls.HandleTry),

		calls.Bind(luns.LockoutMethod, lunCalls, (*luns.Backend).HandleLockout),
		calls.Bind(luns.ReadmitMethod, lunCalls, (*luns.Backend).HandleReadmit),
		calls.Bind(luns.RecordOpenerMethod, lunCalls, (*luns.Backend).HandleRecordOpener),
		calls.BindReport(luns.SessionsMethod, lunCalls, (*luns.Backend).OwnSessions),
		calls.BindWithoutArgs(lunverify.IdentityMethod, onceStarted(n, &n.lunVerifier),
			(*lunverify.Backend).OwnIdentities),
		calls.BindReport(leaderaffinity.RoundTripsMethod, onceStarted(n, &n.leaderMover),
			(*leaderaffinity.Mover).OwnRoundTrips),
		calls.Bind(virtualaddress.ReportMethod, virtual, (*virtualaddress.Manager).HandleReport),
		calls.Bind(virtualaddress.TryMethod, virtual, (*virtualaddress.Manager).HandleTry),

		calls.BindReport(listening.ReportMethod, self, (*node).listeningReport),
		calls.BindReport(replicatls.ReportMethod, onceStarted(n, &n.replicaTLS), (*replicatls.Switch).OwnReport),

		calls.BindWithoutArgs(nodes.PresenceMethod, onceStarted(n, &n.nodes), (*nodes.Manager).LocalPresence),
		calls.BindReport(nodes.TimeoutsMethod, self, func(n *node) config.Timeouts { return n.Tunables().Timeouts }),
		calls.Bind(power.ReportMethod, ups, (*power.Monitor).HandleReport),
		calls.Bind(power.TryMethod, ups, (*power.Monitor).HandleTry),
		calls.Bind(updates.OrderMethod, onceStarted(n, &n.updateAgent), (*updates.Agent).HandleOrder),

		calls.BindReport(waitingClientsMethod, self, (*node).ownWaitingClients),
		calls.BindReport(waitingHostsMethod, self, (*node).ownWaitingHosts),
		calls.BindReport(wasFencedMethod, onceStarted(n, &n.replicas), (*replica.Store).WasFenced),
	)

	maps.Copy(all, admin.RPCHandlers(onceStarted(n, &n.admin)))
	maps.Copy(all, catalogcheck.RPCHandlers(onceStarted(n, &n.catalogCheck)))
	maps.Copy(all, monitor.RPCHandlers(onceStarted(n, &n.monitor)))
	maps.Copy(all, volumes.RPCHandlers(onceStarted(n, &n.volumes)))
	maps.Copy(all, storage.Handlers(onceStarted(n, &n.storage)))
	maps.Copy(all, diskencryption.Handlers(onceStarted(n, &n.diskEncryption)))

	return all
}

// onceStarted returns a function that waits until the node has started completely, and then reads one of its fields.
func onceStarted[P any](n *node, field *P) func(context.Context) (P, error) {
	return func(ctx context.Context) (none P, _ error) {
		if err := n.awaitStarted(ctx); err != nil {
			return none, err
		}

		return *field, nil
	}
}
