package sim

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/delegation"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// These planted faults concern volumes that another node than the leader serves. Spread runs must find them.
const (
	BreakGeneration          PlantedFault = "8: a node takes commands of a server that was replaced"
	BreakGenerationForgotten PlantedFault = "8: a node that has restarted takes commands of any server"
	BreakGenerationBusy      PlantedFault = "8: a node confirms a term while commands of the former server are " +
		"under way"
	BreakGenerationNotSent PlantedFault = "8: a volume gets another server, and its members are not told"
	BreakSameGeneration    PlantedFault = "8: two servers of a volume have the same term"
	BreakSessionGeneration PlantedFault = "8: a node judges a server's command by its session, not by its term"
	BreakReopen            PlantedFault = "8: a server begins the same service a second time"
	BreakProcess           PlantedFault = "8: a server takes an order that is for its former process"
	BreakForget            PlantedFault = "8: a server forgets which services it has begun"
	BreakOldWrite          PlantedFault = "8: a host's write is carried out without a ping since the service began"
	BreakPassOn            PlantedFault = "4: a node passes the writes of hosts on to the one that serves"
	BreakLateProposal      PlantedFault = "2: a server's proposal is made after a later one"
	BreakReplacedProposes  PlantedFault = "2: a proposal of a server that was replaced is made"
	BreakServerShrink      PlantedFault = "2: a server takes a removal for committed when it has proposed it"
	BreakServerSet         PlantedFault = "7: a server begins with the in-sync set of its own copy of the catalog"
	BreakServerConfirm     PlantedFault = "11: a server answers without asking the members' nodes"
	BreakServerStale       PlantedFault = "14: a server gets a replica that was put back as a member"
	BreakServerJoin        PlantedFault = "15: a server acknowledges writes without a replica whose joining it " +
		"has proposed"
	BreakServerReverted PlantedFault = "15: a server gives a partial copy to a replica that was put back"
	BreakServerFullCopy PlantedFault = "15: a server forgets which epochs a returning replica has accepted"
	BreakUnmapMoved     PlantedFault = "17: a map is removed though the volume has moved since its host was " +
		"kept out"
	BreakUnmapNotRevoked PlantedFault = "17: a map is removed, and the server is not told before"
	BreakOldCopy         PlantedFault = "17: a server offers a volume before its copy of the catalog has the " +
		"service"
	BreakLateLockOutcome PlantedFault = "18: a server's outcome of a lock is recorded after a later one"
	BreakServerPoint     PlantedFault = "22: the steps of a cut count as done when their server was replaced"
	BreakDrained         PlantedFault = "5: a volume that has drained for a move is not served again"
	BreakIsolated        PlantedFault = "5: a server that was replaced, and is cut off, keeps its hosts"
	BreakEndlessMoves    PlantedFault = "5: a volume moves for ever"
)

// serverFaults returns the planted faults of this file.
func serverFaults() []PlantedFault {
	return []PlantedFault{
		BreakGeneration, BreakGenerationForgotten, BreakGenerationBusy, BreakGenerationNotSent, BreakSameGeneration,
		BreakSessionGeneration, BreakReopen,
		BreakOldWrite, BreakPassOn, BreakLateProposal, BreakReplacedProposes, BreakServerShrink, BreakServerSet,
		BreakServerConfirm, BreakServerStale, BreakServerJoin, BreakServerReverted, BreakServerFullCopy,
		BreakUnmapMoved, BreakUnmapNotRevoked, BreakOldCopy, BreakLateLockOutcome, BreakServerPoint, BreakDrained,
		BreakEndlessMoves,
		BreakProcess, BreakForget, BreakIsolated,
	}
}

// needsSpreadRun tells whether a planted fault shows only in spread runs.
func (b PlantedFault) needsSpreadRun() bool { return slices.Contains(serverFaults(), b) }

// isPlantedOnServer tells whether b is planted, and the mirror runs on another node than the leader.
func (m *mirrorShell) isPlantedOnServer(b PlantedFault) bool {
	return m.delegated != nil && m.n.c.isPlanted(b)
}

// breakGeneration returns the generation that is sent to nodes.
func (c *Cluster) breakGeneration(generation uint32) uint32 {
	if c.isPlanted(BreakSameGeneration) {
		return min(generation, 1)
	}
	return generation
}

// breakInSyncSet may remove those members from a new mirror's in-sync set that the server's copy of the catalog lacks.
func (n *node) breakInSyncSet(e *controller.OpenMirror) {
	if !n.c.isPlanted(BreakServerSet) || n.controller == nil {
		return
	}
	own := n.stateMachine.state.Volumes[e.Volume.ID]
	isNew := func(p catalog.Place) bool { return !slices.Contains(own.InSync, p) }
	if set := slices.DeleteFunc(slices.Clone(e.Volume.InSync), isNew); len(set) > 0 {
		e.Volume.InSync = set
		e.Members = slices.DeleteFunc(slices.Clone(e.Members), func(m controller.Member) bool { return isNew(m.Place) })
	}
}

// breakProcess may make a batch of tasks seem to be for the present process of a server.
func (s *serverShell) breakProcess(o delegation.TaskBatch) delegation.TaskBatch {
	if s.n.c.isPlanted(BreakProcess) && !o.Server.IsZero() {
		o.Server = s.id
	}
	return o
}

// breakForget may give a server that has no mirrors a new core, which is taken for the same process.
func (s *serverShell) breakForget() {
	if s.n.c.isPlanted(BreakForget) && len(s.mirrors) == 0 {
		s.core = delegation.NewServerCore(s.n.id(), s.id)
		s.pure = s.core
	}
}

// breakProposalOrder may tell the leader's core that a proposal is over while it still is on its way to Raft. Then
// later ones overtake it.
func (m *mirrorShell) breakProposalOrder(b catalog.Body, delay time.Duration, unknown func()) {
	_, isNote := b.(catalog.ChangeOutcomes)
	if delay == 0 || isNote && !m.isPlantedOnServer(BreakLateLockOutcome) || !isNote &&
		!m.isPlantedOnServer(BreakLateProposal) {
		return
	}
	m.delegated.opener.proc.After(delay/4, unknown)
}

// breakAbandon tells whether the leader lets a mirror end while its proposal still is on its way to Raft.
func (m *mirrorShell) breakAbandon(b catalog.Body) bool {
	_, isNote := b.(catalog.ChangeOutcomes)
	return !isNote && m.isPlantedOnServer(BreakReplacedProposes)
}

// breakServerProposal notes what the planted faults need to know of a server's proposal, and may feign its outcome.
func (m *mirrorShell) breakServerProposal(b catalog.Body, decide func(catalog.Result, error)) {
	switch b := b.(type) {
	case catalog.AddMember:
		m.delegated.joiner = b.Node
	case catalog.RemoveMember:
		if m.delegated.joiner = (ids.Node{}); m.isPlantedOnServer(BreakServerShrink) {
			m.n.fakeRemoval(b, decide)
		}
	}
}

// breakSubstituteReport may falsify a report that the leader's core has generated on behalf of a server that has
// failed.
func (m *mirrorShell) breakSubstituteReport(r delegation.Report) {
	if r.Kind == delegation.ReportPointStep && r.Service == (delegation.Service{}) {
		m.r.breakPointStep(m.id, r.Point)
	}
}

// breakReopen may make a server open the mirror of a service a second time, seconds later.
func (m *mirrorShell) breakReopen() {
	if !m.isPlantedOnServer(BreakReopen) {
		return
	}
	m.n.proc.Deliver(m.n.c.w.Rand.Between(100*time.Millisecond, 5*time.Second), func() {
		core, err := mirror.New(m.params)
		if err != nil || m.n.serving[m.id] != m || !m.core.Idle() {
			return
		}
		m.core = core
		m.step(func() {})
	})
}

// breakPassOn may return the mirror of another node, to which a node that does not serve the volume passes a write on.
func (s *hostSession) breakPassOn(o *op) *mirrorShell {
	c := s.fe.n.c
	if m := c.mirrorOf(o.vol); c.isPlanted(BreakPassOn) && o.isWrite() && m != nil && m.n.proc.Running() &&
		m.n.fe.allowsAccess(o) && m.n.fe.mayServe(o.vol) {
		return m
	}
	return nil
}

// breakJoiner may change the epochs that a returning replica's pool has accepted.
func (m *mirrorShell) breakJoiner(j mirror.Joiner) mirror.Joiner {
	switch {
	case m.isPlantedOnServer(BreakServerReverted):
		j.Accepted = []peer.EpochRange{{Lo: 1, Hi: 1 << 40}}
	case m.isPlantedOnServer(BreakServerFullCopy):
		j.Accepted = nil
	}
	return j
}

// breakPointStep may report a step of a snapshot point as done that a server did not do.
func (r *controllerShell) breakPointStep(v ids.Volume, x *mirror.PointReport) {
	tv := r.n.stateMachine.state.Volumes[v]
	if !r.n.c.isPlanted(BreakServerPoint) || tv.ServedBy.IsZero() {
		return
	}
	x.Err = nil
	for _, p := range tv.InSync {
		x.Settled = append(x.Settled, p.Pool)
	}
}

// breakPreferredServers may change the view so that the admin seems to want each volume on a node that does not serve
// it.
func (n *node) breakPreferredServers(v *catalog.View) *catalog.View {
	if !n.c.isPlanted(BreakEndlessMoves) {
		return v
	}
	w := *v
	w.Volumes = slices.Clone(v.Volumes)
	for i := range w.Volumes {
		if x := &w.Volumes[i]; x.ServedBy == x.Server {
			x.Server = ids.Node{}
		}
	}
	return &w
}
