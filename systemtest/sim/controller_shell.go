package sim

import (
	"errors"
	"fmt"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	simworld "github.com/pmsapp/pmsapp/internal/sim"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/delegation"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// controllerShell carries out the effects of a controller.Core and passes events to it. It takes the place of package
// controller's own shell.
type controllerShell struct {
	n        *node
	core     *controller.Core
	timer    *simworld.Timer
	queue    []controller.Event         // events that the core has not got yet
	busy     bool                       // the core's effects are being carried out
	sessions map[uint64]*session        // by the core's number for the attempt to open the session
	newest   map[ids.Node]*session      // the newest open session with each node
	waiting  map[ids.Node][]func(error) // by node, what to call when the current attempt to reach it has ended
	mirrors  map[ids.Volume]*mirrorShell
	replies  map[uint64]func(error) // by request, what to call with the core's answer
	requests uint64                 // the number of the last request
	// lostServer has the volumes whose server was given up, and that have had no mirror since. Only a planted fault
	// uses it.
	lostServer map[ids.Volume]bool
	// offlineSince has the time since which this leader cannot reach each pool, by the world's clock. It is nil if the
	// node does not lead.
	offlineSince map[ids.Pool]time.Duration
}

func newControllerShell(n *node) *controllerShell {
	return &controllerShell{
		n: n, core: controller.NewCore(n.c.controllerConfig(), n.id()),
		sessions: map[uint64]*session{}, newest: map[ids.Node]*session{}, waiting: map[ids.Node][]func(error){},
		mirrors: map[ids.Volume]*mirrorShell{}, replies: map[uint64]func(error){},
		lostServer: map[ids.Volume]bool{},
	}
}

// step passes an event to the core and carries out the effects. Events that arrive in the meantime wait.
func (r *controllerShell) step(ev controller.Event) {
	r.noteReachability(ev)
	r.queue = append(r.queue, ev)
	if r.busy {
		return
	}
	r.busy = true
	for len(r.queue) > 0 {
		ev := r.queue[0]
		r.queue = r.queue[1:]
		for _, e := range r.core.Step(r.n.proc.Now(), ev) {
			r.effect(e)
		}
	}
	r.busy = false
	r.timer.Stop()
	if at, ok := r.core.Next(); ok {
		r.timer = r.n.proc.After(max(at-r.n.proc.Now(), 10*time.Microsecond), func() { r.step(controller.Tick{}) })
	}
}

// later runs fn after the current event.
func (r *controllerShell) later(fn func()) { r.n.proc.After(0, fn) }

func (r *controllerShell) effect(e controller.Effect) {
	n := r.n
	switch e := e.(type) {
	case controller.SpaceReclaimed:
		r.spaceReclaimed(e)
	case controller.Propose:
		r.noteDrop(e.P)
		n.propose(e.P, func(out catalog.Result, err error) {
			r.step(controller.Decided{ID: e.ID, Outcome: out, Err: err, View: n.view()})
		})
	case controller.OpenSession:
		r.openSession(e)
	case controller.CloseSession:
		r.closeSession(e)
	case controller.Poll:
		r.poll(e)
	case controller.OpenMirror:
		r.openMirror(e)
	case controller.QueryHosts:
		r.later(func() { r.step(controller.HostsReported{Volume: e.Volume, Node: e.Node}) })
	case controller.DrainMirror:
		r.drain(e.Volume)
	case controller.CloseMirror:
		if m := r.mirrors[e.Volume]; m != nil {
			r.closeMirror(m, errors.New(e.Cause))
		}
	case controller.StartResync:
		r.resync(e)
	case controller.StopResync:
		if m := r.mirrors[e.Volume]; m != nil {
			m.sendTask(delegation.Task{Kind: delegation.TaskStopResync, Node: e.Node})
		}
	case controller.QuerySpace:
		r.n.proc.After(r.n.c.w.Rand.Between(time.Millisecond, 50*time.Millisecond), func() {
			r.step(controller.SpaceReported{Space: r.n.c.poolSpace()})
		})
	case controller.ResizeMirror:
		if m := r.mirrors[e.Volume.ID]; m != nil {
			m.sendTask(delegation.Task{Kind: delegation.TaskResize, Size: e.Volume.Size})
		}
	case controller.SetDurability:
		if m := r.mirrors[e.Volume.ID]; m != nil {
			m.sendTask(delegation.Task{Kind: delegation.TaskSetDurability, Memory: e.Memory})
		}
	case controller.RetireMember:
		if m := r.mirrors[e.Volume]; m != nil {
			m.sendTask(delegation.Task{Kind: delegation.TaskRetire, Node: e.Node, Nodes: e.Set})
		}
	case controller.Flatten:
		r.flatten(e)
	case controller.ScrubWhole:
		if m := r.mirrors[e.Volume]; m != nil {
			m.sendTask(delegation.Task{Kind: delegation.TaskScrubWhole, Nodes: e.Nodes})
		}
	case controller.StepSnapshotPoint:
		r.stepSnapshotPoint(e)
	case controller.TransferSnapshot:
		r.transferSnapshot(e)
	case controller.Command:
		if e.C.Kind == peer.SetGeneration && n.c.isPlanted(BreakGenerationNotSent) && r.lostServer[e.C.Volume] &&
			e.C.Generation > 1 {
			r.later(func() { r.step(controller.CommandDone{ID: e.ID}) })
			return
		}
		e.C.Generation = n.c.breakGeneration(e.C.Generation)
		if r.breakCommand(e) {
			return
		}
		call := &peer.Call{Command: e.C, Done: func(c *peer.Call) {
			r.step(controller.CommandDone{ID: e.ID, Err: c.Err, Answer: r.n.c.breakOtherReplicaRecords(e.C,
				c.Response)})
		}}
		if s := r.newest[e.Node]; s != nil {
			s.submit(call)
		} else {
			r.later(func() { r.step(controller.CommandDone{ID: e.ID, Err: peer.ErrLost}) })
		}
	case controller.QueryReports:
		for _, to := range e.Nodes {
			n.requestReport(to, func(rep controller.Report) { r.step(controller.Reported{Node: to, Report: rep}) })
		}
	case controller.TransferLeadership:
		r.transferLeadership(e.To)
	case controller.Reply:
		if done := r.replies[e.Request]; done != nil {
			delete(r.replies, e.Request)
			done(e.Err)
		}
	case controller.LogEvent:
		r.checkReclaimedSnapshot(e)
		n.c.checkFalseAlarm(e)
		n.c.growForRescue(e)
		n.c.noteFailedRescue(e)
		n.c.trace(n.host, "controller: %s %s %s %s", e.Kind, n.c.volName(e.Volume), n.c.nameOf(e.Node), e.Text())
	default:
		n.c.fail("controller: an effect that the simulation does not know: %T", e)
	}
}

func (r *controllerShell) openSession(e controller.OpenSession) {
	s := r.n.openSession(e.Node, r.n.c.halveEpoch(e.Epoch), nil)
	r.sessions[e.Attempt] = s
	s.opened = func(f peer.FenceReport, err error) {
		if r.sessions[e.Attempt] != s {
			return
		}
		if err != nil {
			delete(r.sessions, e.Attempt)
			r.step(controller.SessionFailed{Attempt: e.Attempt, Err: err})
			r.onConnectAttemptEnded(e.Node, err)
			return
		}
		r.newest[e.Node] = s
		r.step(controller.SessionOpened{Attempt: e.Attempt, Fenced: f})
		r.onConnectAttemptEnded(e.Node, nil)
	}
	s.lost = func(err error) {
		if r.sessions[e.Attempt] != s {
			return
		}
		r.forgetSession(e.Attempt, e.Node, s)
		r.mirrorsLost(e.Node)
		r.n.opener.suspect(e.Node)
		r.step(controller.SessionLost{Attempt: e.Attempt, Err: err})
	}
}

func (r *controllerShell) forgetSession(attempt uint64, id ids.Node, s *session) {
	delete(r.sessions, attempt)
	if r.newest[id] == s {
		delete(r.newest, id)
	}
}

func (r *controllerShell) closeSession(e controller.CloseSession) {
	s := r.sessions[e.Attempt]
	if s == nil {
		return
	}
	r.forgetSession(e.Attempt, e.Node, s)
	s.die(peer.ErrLost)
	r.mirrorsLost(e.Node)
}

func (r *controllerShell) mirrorsLost(id ids.Node) {
	for _, m := range r.sortedMirrors() {
		m.step(func() { m.core.SessionLost(id) })
	}
}

func (r *controllerShell) poll(e controller.Poll) {
	s := r.sessions[e.Attempt]
	if s == nil {
		return
	}
	s.poll(func(f peer.FenceReport, err error) {
		if r.sessions[e.Attempt] == s {
			r.step(controller.Polled{Attempt: e.Attempt, Fenced: f, Err: err})
		}
	})
}

// sessionWith returns the newest session with a node, or nil if there is none.
func (r *controllerShell) sessionWith(id ids.Node) *session { return r.newest[id] }

// reconnect answers a mirror that wants to reconnect to a node. If there is a session, it answers at once, otherwise
// when the core's next attempt to open one has ended.
func (r *controllerShell) reconnect(m *mirrorShell, id ids.Node) {
	if s := r.newest[id]; s != nil && !s.dead {
		r.later(func() { m.onReconnectEnded(id, nil) })
		return
	}
	answered := false
	done := func(err error) {
		if !answered {
			answered = true
			m.onReconnectEnded(id, err)
		}
	}
	r.waiting[id] = append(r.waiting[id], done)
	r.n.proc.After(openTimeout+time.Second, func() { done(fmt.Errorf("no attempt was made: %w", peer.ErrLost)) })
}

func (r *controllerShell) onConnectAttemptEnded(id ids.Node, err error) {
	w := r.waiting[id]
	delete(r.waiting, id)
	for _, done := range w {
		done(err)
	}
}

// sortedMirrors returns the open mirrors of this node.
func (r *controllerShell) sortedMirrors() []*mirrorShell {
	var out []*mirrorShell
	for _, id := range r.n.c.volIDs {
		if m := r.mirrors[id]; m != nil && m.delegated == nil {
			out = append(out, m)
		}
	}
	return out
}

func (r *controllerShell) openMirror(e controller.OpenMirror) {
	p := mirror.Params{Volume: e.Volume, Epoch: e.Epoch, Prior: e.Prior, Self: r.n.id(), Physical: physicalBlock,
		Tunables: r.n.c.tunables()}
	n := r.n
	if host, ok := n.hostOf(e.Server); ok && !e.Server.IsZero() {
		p.Self, p.Generation, n = e.Server, n.c.breakGeneration(e.Generation), n.c.nodes[host]
		n.breakInSyncSet(&e)
		p.Volume = e.Volume
	}
	p.Tunables.WaitsForSpace = true
	for _, m := range e.Members {
		p.Members = append(p.Members, mirror.Member{Node: m.Place.Node, Seq: m.Replica.Seq, Durable: m.Replica.Durable,
			Incarnation: m.Replica.Incarnation, Linked: !m.Replica.Spec.Source.IsZero()})
	}
	r.n.c.breakMembers(p.Members)
	core, err := mirror.New(p)
	if err != nil {
		r.n.c.fail("a mirror cannot be opened: %v", err)
		return
	}
	m := &mirrorShell{n: n, r: r, links: r, core: core, id: e.Volume.ID, vol: r.n.c.volIndex(e.Volume.ID),
		epoch: e.Epoch, params: p, began: r.n.c.history.tick(),
		submittedAt: map[*block.Request]time.Duration{}, resynced: map[ids.Node]func(error){}}
	if old := r.mirrors[m.id]; old != nil {
		r.n.c.fail("the controller opens a mirror of volume %d while one is open", m.vol)
		return
	}
	r.n.c.noteServed(m, e)
	r.n.c.checkVolumesStopMoving(m)
	delete(r.lostServer, m.id)
	r.mirrors[m.id] = m
	if !e.Server.IsZero() {
		r.n.opener.open(e, m)
		return
	}
	m.step(func() {})
	r.later(func() { r.step(controller.MirrorOpened{Volume: e.Volume.ID, Epoch: e.Epoch}) })
}

func (r *controllerShell) closeMirror(m *mirrorShell, cause error) {
	if r.mirrors[m.id] == m {
		delete(r.mirrors, m.id)
	}
	if m.delegated != nil {
		m.delegated.opener.close(m, cause)
		return
	}
	m.close(cause)
	r.n.fe.standby(m.id)
}

func (r *controllerShell) mirrorEnded(m *mirrorShell, err error) {
	if r.mirrors[m.id] != m {
		return
	}
	r.closeMirror(m, err)
	r.step(controller.MirrorEnded{Volume: m.id, Epoch: m.epoch, Err: err})
}

func (r *controllerShell) drain(id ids.Volume) {
	m := r.mirrors[id]
	if m == nil {
		return
	}
	if r.n.c.isPlanted(BreakServeFirst) {
		r.later(func() { r.step(controller.MirrorDrained{Volume: id, Epoch: m.epoch}) })
		return
	}
	ended := false
	end := func(err error) {
		if !ended && r.mirrors[id] == m && !m.isPlantedOnServer(BreakDrained) {
			ended = true
			r.step(controller.MirrorDrained{Volume: id, Epoch: m.epoch, Err: err})
		}
	}
	m.drained = end
	m.sendTask(delegation.Task{Kind: delegation.TaskDrain})
	r.n.proc.After(r.n.c.controllerConfig().DrainTimeout, func() { end(controller.ErrTimeout) })
}

func (r *controllerShell) resync(e controller.StartResync) {
	m, id := r.mirrors[e.Volume], e.Member.Place.Node
	if m == nil {
		return
	}
	end := func(err error) {
		if errors.Is(err, peer.ErrNoSpace) { // the core may give the replica up
			delete(r.n.c.lastStates, replicaKey{e.Member.Place.Pool, m.vol})
		}
		r.n.c.checkLastState(e.Member.Place.Pool, m.vol)
		if r.mirrors[e.Volume] == m {
			r.step(controller.ResyncEnded{Volume: e.Volume, Node: id, Epoch: m.epoch, Err: err})
		}
	}
	m.resynced[id] = end
	r.n.c.breakAhead(&e)
	if r.n.c.isPlanted(BreakRejoinBitmaps) && e.Rejoins {
		e.Ahead, e.Member.Replica.Durable = false, 0
	}
	r.n.c.checkLastState(e.Member.Place.Pool, m.vol)
	// A replica that was just made has no former state. One that the mirror still counts as a member still gets writes.
	if !e.Empty && !m.isMember(id) {
		r.n.c.noteLastState(e.Member.Place.Pool, m.vol, r.n.c.replicaAt(e.Member.Place, m.vol))
	}
	r.n.c.inconsistent[replicaKey{e.Member.Place.Pool, m.vol}] = true
	if m.delegated != nil {
		j := e.Joiner()
		m.sendRefusableTask(delegation.Task{Kind: delegation.TaskStartResync, Joiner: &j}, end)
		return
	}
	m.step(func() {
		// Mirror.StartResync does the same: the mirror learns of the session first.
		m.reportReconnected(id)
		j := e.Joiner()
		if j.Linked && r.n.c.isPlanted(BreakCloneZeros) {
			j.Empty, j.Linked = true, false
		}
		j.Accepted = r.n.breakAccepted(j.Accepted)
		if err := m.core.StartResync(j); err != nil {
			delete(m.resynced, id)
			r.later(func() { end(err) })
		}
	})
}

func (r *controllerShell) transferLeadership(to ids.Node) {
	n := r.n
	if n.c.isPlanted(BreakWitnessLeads) && n.witness {
		return
	}
	ok := n.raft.handOver(to)
	wait := time.Millisecond
	if ok {
		wait = 1100 * time.Millisecond
	}
	n.proc.After(wait, func() {
		if n.raft.role == leader {
			r.step(controller.TransferFailed{Err: errors.New("the transfer did not happen")})
		}
	})
}

// adminRequest passes an admin's request to the core. done is called once, unless this node's process ends before.
func (r *controllerShell) adminRequest(done func(error), ev func(request uint64) controller.Event) {
	r.requests++
	id := r.requests
	r.replies[id] = done
	r.step(ev(id))
}
