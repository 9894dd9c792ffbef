package sim

import (
	"errors"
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

// mirrorShell carries out the effects of a mirror.Core and passes events to it. It takes the place of package mirror's
// own shell.
type mirrorShell struct {
	n         *node
	r         *controllerShell
	core      *mirror.Core
	vol       int
	id        ids.Volume
	epoch     peer.Epoch
	links     links            // the sessions that it uses
	delegated *delegatedMirror // nil: it runs on the leader's node
	// serving counts how often a node had begun to serve the volume, this time included.
	serving  int
	began    int64         // when it began to run on its node, as a number of the history
	params   mirror.Params // with which it was opened
	timer    *simworld.Timer
	buf      []mirror.Effect
	busy     bool
	closed   bool
	reported bool // the controller was told that the closed mirror has nothing under way any more
	ended    bool

	// The mirror's clock shows stoppedAt until its process's clock shows stoppedUntil (host_locality.go).
	stoppedAt, stoppedUntil time.Duration

	submittedAt map[*block.Request]time.Duration // when each unfinished request was submitted
	drained     func(error)                      // called when the mirror has drained
	resynced    map[ids.Node]func(error)         // by node, called when the resync to it has ended

	// retireRequestedAt is when the controller last wanted a member to retire, or when the outcome of that became
	// unknown. The world's clock counts.
	retireRequestedAt time.Duration
	reclaimRefusedAt  time.Duration // when the mirror last learned that no space can be reclaimed
	retiring          bool          // the call that makes the core retire a member is in progress

	// These fields are for planted faults. hiddenWrites counts the writes that are in progress although the mirror
	// believes that they are done. held has the responses that wait for them. fakeRefusals is how many more times the
	// mirror will be informed that no space can be reclaimed, although some was.
	fakeRefusals int
	hiddenWrites int
	held         []func()
}

func (m *mirrorShell) submit(r *block.Request) {
	m.submittedAt[r] = m.n.proc.Now()
	if m.breakUpdate(r) {
		return
	}
	m.step(func() { m.core.Submit(r) })
}

func (m *mirrorShell) complete(r *block.Request) {
	if !m.breakLost(r) {
		m.completed(r)
	}
}

func (m *mirrorShell) completed(r *block.Request) {
	m.checkReclaim(r)
	delete(m.submittedAt, r)
	r.Done(r)
}

// step calls the core, carries out its effects, and sets the timer. A call from within an effect is queued.
func (m *mirrorShell) step(fn func()) {
	if m.busy {
		m.n.proc.After(0, func() { m.step(fn) })
		return
	}
	m.busy = true
	m.core.Tick(m.now())
	fn()
	for {
		m.buf = m.core.Effects(m.buf[:0])
		if len(m.buf) == 0 {
			break
		}
		for _, e := range m.buf {
			m.effect(e)
		}
	}
	m.busy, m.retiring = false, false
	if m.closed && !m.reported && m.core.Idle() {
		m.reported = true
		if m.delegated == nil {
			m.r.later(func() { m.r.step(controller.MirrorClosed{Volume: m.id, Epoch: m.epoch}) })
		} else {
			m.n.proc.After(0, func() { m.delegated.server.mirrorClosed(m) })
		}
	}
	m.timer.Stop()
	if at, ok := m.core.Next(); ok {
		// The timer fires only after time has passed, because a Tick at the same moment has no effect.
		m.timer = m.n.proc.After(max(m.until(at), 10*time.Microsecond), func() { m.step(func() {}) })
	}
}

func (m *mirrorShell) effect(e mirror.Effect) {
	switch e.Kind {
	case mirror.Send:
		m.n.c.breakLastRun(e.Call.Others)
		m.breakDurable(e.Call)
		m.send(e.Node, e.Call)
	case mirror.Complete:
		if m.hiddenWrites > 0 && m.n.c.isPlanted(BreakOrder) {
			m.held = append(m.held, func() { m.complete(e.Request) })
		} else {
			m.complete(e.Request)
		}
	case mirror.Propose:
		m.checkRetired(e.Proposal)
		m.propose(e.Proposal, func(out catalog.Result, err error) {
			if isRetirement(e.Proposal) && errors.Is(err, catalog.ErrUnknown) {
				m.retireRequestedAt = m.n.c.w.Now()
			}
			m.step(func() { m.core.Decided(e.ID, out, err) })
		})
	case mirror.Reconnect:
		m.links.reconnect(m, e.Node)
	case mirror.Report:
		m.n.c.trace(m.n.host, "mirror %d.%d: notice %d node %s off %d count %d: %v", m.vol, m.epoch, e.Notice.Code,
			m.n.c.nameOf(e.Notice.Node), e.Notice.Off, e.Notice.Count, e.Notice.Err)
		switch e.Notice.Code {
		case mirror.Unreadable:
			m.n.c.stats["times that nobody could read a block"]++
		case mirror.Corrected:
			m.n.c.stats[statCorrected]++
		case mirror.ReplicasDiffer:
			if !m.n.c.hasRevertedReplica(m.vol) {
				m.n.c.fail("invariant 13: a scrub of volume %d found in-sync members that differ at %d", m.vol,
					e.Notice.Off)
			}
		}
		m.report(delegation.Report{Kind: delegation.ReportNotice, Notice: e.Notice}, nil)
	case mirror.Drained:
		m.report(delegation.Report{Kind: delegation.ReportDrained}, nil)
	case mirror.Ended:
		if m.ended {
			return
		}
		if m.ended = true; m.delegated == nil {
			m.r.later(func() { m.r.mirrorEnded(m, e.Err) })
		} else { // a server does not wait for the leader, which may be out of reach
			m.n.proc.After(0, func() { m.close(e.Err) })
		}
	case mirror.RequestSpace:
		m.report(delegation.Report{Kind: delegation.ReportRequestsSpace, Node: e.Node}, nil)
	case mirror.PointStepDone:
		x := *e.Point
		m.report(delegation.Report{Kind: delegation.ReportPointStep, Point: &x}, nil)
	case mirror.FlattenDone:
		if e.Err == nil {
			m.n.c.stats["flattens"]++
		}
		status := e.Flatten
		m.report(delegation.Report{Kind: delegation.ReportFlattened, Flatten: &status}, e.Err)
	case mirror.ResyncDone:
		if e.Err == nil {
			m.n.c.checkJoined(m, e.Node)
		}
		m.report(delegation.Report{Kind: delegation.ReportResynced, Node: e.Node}, e.Err)
	case mirror.RequestBudget:
		m.n.proc.After(0, func() { m.step(func() { m.core.BudgetGranted(e.BudgetUser) }) })
	}
}

func (m *mirrorShell) send(to ids.Node, call *peer.Call) {
	call.Done = func(c *peer.Call) {
		m.step(func() { m.core.Answered(c) })
	}
	if m.breakSend(to, call) {
		return
	}
	s := m.links.sessionWith(to)
	if s == nil || s.dead {
		m.n.proc.After(0, func() {
			call.Response = peer.Response{Err: peer.ErrLost}
			call.Done(call)
		})
		return
	}
	if !m.waitsForWindow(s, call) {
		s.submit(call)
	}
}

// onReconnectEnded is called when an attempt to reconnect to a node has ended.
func (m *mirrorShell) onReconnectEnded(to ids.Node, err error) {
	if m.closed {
		return
	}
	if err != nil {
		m.step(func() { m.core.Unreachable(to, err) })
		return
	}
	s := m.links.sessionWith(to)
	if s == nil {
		m.step(func() { m.core.Unreachable(to, peer.ErrLost) })
		return
	}
	// The session is polled first, as the product does, because its answer from the login may be old.
	s.poll(func(f peer.FenceReport, err error) {
		switch {
		case m.closed:
		case err != nil:
			m.step(func() { m.core.Unreachable(to, err) })
		case m.delegated != nil:
			m.step(func() { m.reportReplicaState(to, f) })
		default:
			m.r.fencedAgain(s, f)
			m.step(func() { m.reportReconnected(to) })
		}
	})
}

// reportReconnected tells the core whether the replica behind the newest session with a node can be used.
func (m *mirrorShell) reportReconnected(to ids.Node) {
	v, place, ok := m.n.volumePlace(m.id, to)
	if !ok {
		m.core.Reconnected(to, 0, ids.ID{})
		return
	}
	member, err := m.r.core.UsableMember(v, place)
	switch {
	case err == nil:
		m.core.Reconnected(to, member.Replica.Seq, member.Replica.Incarnation)
	case to == m.n.id() && !m.isMember(to):
		m.core.Reconnected(to, 0, ids.ID{})
	default:
		m.core.Unreachable(to, errors.Join(peer.ErrNoReplica, err))
	}
}

func (m *mirrorShell) isMember(id ids.Node) bool {
	for _, s := range m.core.Status().Members {
		if s.Node == id {
			return true
		}
	}
	return false
}

func (m *mirrorShell) close(cause error) {
	if m.closed {
		return
	}
	m.closed = true
	m.step(func() { m.core.Close(cause) })
	if m.delegated != nil {
		m.delegated.server.withdraw(m, cause)
	}
}
