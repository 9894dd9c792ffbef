package admin

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/catalogbackup"
	"github.com/pmsapp/pmsapp/appliance/health/capacity"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/appliance/nodes/power"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/whatif"
)

// protectionFacts implements whatif.Facts. It asks the nodes for each kind of fact at most once, and only on demand.
type protectionFacts struct {
	now      time.Time
	used     func() capacity.Used
	inMemory func() map[string]bool // by the id of the pool
	faults   func() []whatif.Fault
	settings func() map[string]whatif.NodeSettings
}

// ProtectionFacts returns the live facts by which a change is judged. It changes nothing.
func (b *Backend) ProtectionFacts(ctx context.Context) whatif.Facts {
	st := b.Cluster.State()

	return protectionFacts{
		now:      b.Time.Date(),
		used:     sync.OnceValue(func() capacity.Used { return b.Storage.Measure(ctx, st.VolumesByName()) }),
		inMemory: sync.OnceValue(func() map[string]bool { return poolsInMemory(b.RecentPools(ctx, st)) }),
		faults:   sync.OnceValue(func() []whatif.Fault { return faultsOf(b.warnings(b.Facts(ctx))) }),
		settings: sync.OnceValue(func() map[string]whatif.NodeSettings { return b.nodeSettings(ctx) }),
	}
}

func (f protectionFacts) Now() time.Time                { return f.now }
func (f protectionFacts) IsInMemory(pool ids.Pool) bool { return f.inMemory()[pool.String()] }
func (f protectionFacts) Warns(x whatif.Fault) bool     { return slices.Contains(f.faults(), x) }

func (f protectionFacts) Settings(n catalog.Node) whatif.NodeSettings { return f.settings()[n.Name] }

func (f protectionFacts) Allocated(v catalog.Volume) int64 {
	own, _ := f.used().Of(v)

	return *cmp.Or(own, &v.Size)
}

func (f protectionFacts) Overwritten(s catalog.Snapshot) (bytes int64, isKnown bool) {
	used := f.used().BySnapshot(s)

	return *cmp.Or(used, new(int64)), used != nil
}

func poolsInMemory(reported map[ids.Node][]api.Pool) map[string]bool {
	inMemory := map[string]bool{}
	for _, pools := range reported {
		for _, p := range pools {
			inMemory[p.ID] = p.InMemory
		}
	}

	return inMemory
}

// faultsOf returns the warnings that advise another address, login or certificate, or fewer snapshots.
func faultsOf(warnings []warning.Warning) (all []whatif.Fault) {
	trusted := map[warning.CredentialKind]whatif.Destination{warning.RepositoryCA: whatif.Repository,
		warning.ReceiverCA: whatif.Receiver, warning.HeartbeatCA: whatif.Heartbeat}

	for _, w := range warnings {
		switch w.Kind {
		case warning.ReceiverFails.Kind:
			all = append(all, whatif.Fault{Of: whatif.Receiver, Name: w.Subject.Name})
		case warning.HeartbeatFails.Kind:
			all = append(all, whatif.Fault{Of: whatif.Heartbeat})
		case warning.CatalogBackup.Kind:
			all = append(all, whatif.Fault{Of: whatif.CatalogCopies})
		case warning.ScheduleLimit.Kind:
			excess, _ := w.Args.(warning.TooManySnapshots)
			for _, name := range excess.Schedules {
				all = append(all, whatif.Fault{Of: whatif.Snapshots, Name: name})
			}
		case warning.CredentialExpiring.Kind:
			expiry, _ := w.Args.(warning.Expiry)
			all = append(all, whatif.Fault{Of: trusted[expiry.Kind], Name: expiry.Name, IsTrustOnly: true})
		}
	}

	return all
}

// nodeSettings asks the nodes for the settings that may come from their files. Neither call returns an error.
func (b *Backend) nodeSettings(ctx context.Context) map[string]whatif.NodeSettings {
	supplies, _ := power.Calls{Monitor: b.Power, Requests: b.Requests}.List(ctx)
	copies, _ := catalogbackup.Calls{Manager: b.CatalogBackups, File: b.Config.Backup, Requests: b.Requests}.Show(ctx)

	all := map[string]whatif.NodeSettings{}
	for _, u := range supplies {
		all[u.Node] = whatif.NodeSettings{UPS: u.Name, FeedsCluster: u.Feeds == "cluster"}
	}

	for _, c := range copies.Nodes {
		s := all[c.Node]
		s.CatalogDirectory, s.CatalogServer = c.Directory, c.Server
		all[c.Node] = s
	}

	return all
}
