package admin

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/appliance/network/links"
	"github.com/pmsapp/pmsapp/appliance/nodes"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/replica"
)

func (b *Backend) OwnMachine() health.Machine {
	h := b.Replicas.StateDisk()
	out := health.Machine{State: h.Path, Size: h.Size, Free: h.Free, Since: h.Since,
		Full: errors.Is(h.Err, replica.ErrFull), Clock: time.Now(), Started: b.Started}
	if h.Err != nil {
		out.Fault = h.Err.Error()
	} else if since, err := b.Cluster.CheckStore(); err != nil {
		out.Fault, out.Since, out.Stalled = err.Error(), since, errors.Is(err, cluster.ErrStalled)
	}
	if err := b.Cluster.CheckStateDir(); err != nil {
		out.Fault, out.Gone = err.Error(), true
	}
	if b.Cluster.Leader().IsZero() || b.halfOfVotersAreDead() { // Raft may take longer than gossip to notice that
		out.Log = b.Cluster.LastLogPosition()
	}
	b.Storage.ReportDisks(&out)
	out.Locks, out.HasKeyServer = b.DiskEncryption.Faults(), b.DiskEncryption.HasKeyServer()
	out.StepsDown = b.Node.Links().Stance == links.StepsDown
	out.PanickedLoops = b.Runner.Failing()
	out.WriteConflicts = map[string]warning.WriteConflict{}
	for _, c := range b.Targets.WriteConflicts() {
		out.WriteConflicts[c.Volume] = warning.WriteConflict{Writers: c.Writers, Refused: c.Refused}
	}
	out.Barred = b.Targets.BarredInitiators()
	out.Findings = b.Node.MachineFindings()
	out.Updates = b.UpdateAgent.Report()
	out.UPS = b.Power.Faults()
	if b.CatalogBackups != nil {
		out.BackupsIn = b.CatalogBackups.SecondDirInside()
		at, err := b.CatalogBackups.Newest()
		if out.Backup = at; err != nil {
			out.BackupError = fault.ShortMessage(err)
		}
	}
	return out
}

// queryMachines asks all nodes that do not count as dead for the health of their machines. Nodes that do not answer
// within the time limit are in the second result.
func (b *Backend) queryMachines(ctx context.Context, limit time.Duration) (map[ids.Node]health.Machine,
	map[ids.Node]error) {
	others := calls.Others(b.Cluster)
	if b.Cluster.State().Cluster.IsZero() { // no leader has sent the catalog since the start
		others = slices.Collect(maps.Keys(b.Cluster.Voters()))
	}

	opinions := b.Cluster.Liveness()
	there := slices.DeleteFunc(others, func(id ids.Node) bool {
		return id == b.Cluster.Self() || opinions[id] == cluster.Dead
	})
	all, failed := calls.CallAll(ctx, b.Cluster, limit, there, nodes.HealthMethod, struct{}{})
	now := time.Now()
	all[b.Cluster.Self()] = b.OwnMachine()
	for id, h := range all {
		h.Ahead = h.Clock.Sub(now)
		all[id] = h

		// Only a quick write shows that a slow disk has recovered, and an idle cluster would make none.
		if h.Stalled {
			b.Cluster.BroadcastCommit()
		}
	}
	return all, failed
}

// lacksMajority tells whether no node leads, and none can be elected.
func (b *Backend) lacksMajority() bool { return b.Cluster.Leader().IsZero() && b.halfOfVotersAreDead() }

// halfOfVotersAreDead tells whether gossip counts half of the voters or more as dead.
func (b *Backend) halfOfVotersAreDead() bool {
	opinions, votes, dead := b.Cluster.Liveness(), 0, 0
	for id, isVoter := range b.Cluster.Voters() {
		if !isVoter {
			continue
		}

		votes++
		if id != b.Cluster.Self() && calls.IsDead(opinions, id) {
			dead++
		}
	}

	return dead > 0 && 2*dead >= votes
}

// Recovery returns the way on for nodes without a majority, or zero. It is cheap during an ordinary election.
func (b *Backend) Recovery(ctx context.Context) warning.Recovery {
	if !b.lacksMajority() {
		return warning.Recovery{}
	}

	return b.Facts(ctx).Recovery()
}

// MayChange refuses changes while the leader's state directory is full. If the Raft log had no space for a change, this
// node would lose the leadership, and all volumes would be unavailable for a while at least.
func (b *Backend) MayChange() error {
	h := b.Replicas.StateDisk()
	if !errors.Is(h.Err, replica.ErrFull) {
		return nil
	}
	return api.Errorf(api.ErrConflict, "free some space there: df "+humanize.Word(h.Path),
		"the state directory %s of the leader, %s, is full: "+
			"nothing can be changed", h.Path, b.Name)
}
