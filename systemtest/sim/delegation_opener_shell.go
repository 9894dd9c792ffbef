package sim

import (
	"errors"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	simworld "github.com/pmsapp/pmsapp/internal/sim"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/delegation"
	"github.com/pmsapp/pmsapp/replication/peer"
)

const (
	openMirrorTimeout = 2 * time.Second // how long the controller waits until a server has opened a mirror
	proposalTimeout   = 3 * time.Second // after that the outcome of a server's proposal is unknown
)

// pureCore is the interface that both cores of package delegation share. E is the type of their effects.
type pureCore[E any] interface {
	Tick(now time.Duration)
	Effects() []E
	Next() (time.Duration, bool)
}

// coreDriver runs a core of package delegation in a process.
type coreDriver[E any] struct {
	proc     *simworld.Proc
	pure     pureCore[E]
	carryOut func(E)
	timer    *simworld.Timer
	busy     bool // effects are being carried out
}

// step calls event, which passes an event to the core, and carries out the effects. If it is called from within an
// effect, the new effects come after those that are left.
func (d *coreDriver[E]) step(event func()) {
	d.pure.Tick(d.proc.Now())
	if event(); d.busy {
		return
	}
	d.busy = true
	for all := d.pure.Effects(); len(all) > 0; all = d.pure.Effects() {
		for _, e := range all {
			d.carryOut(e)
		}
	}
	d.busy = false
	d.timer.Stop()
	if at, ok := d.pure.Next(); ok {
		d.timer = d.proc.After(at-d.proc.Now(), func() { d.step(func() {}) })
	}
}

// openerShell carries out the effects of a delegation.OpenerCore, and passes events to it. It takes the place of
// delegation.Opener, and of the controller's goroutines that use it.
type openerShell struct {
	coreDriver[delegation.OpenerEffect]
	n       *node
	core    *delegation.OpenerCore
	mirrors map[*delegation.Handle]*mirrorShell
	refused map[ids.Node]time.Duration // by server, until when a firewall refuses calls, by the world's clock
}

// leaderEnd is the leader's state for a mirror on another node.
type leaderEnd struct {
	opener   *openerShell
	handle   *delegation.Handle
	isOpen   bool                   // the server has reported that it has opened the mirror
	unwanted error                  // why the controller has closed the mirror before it was open, or nil
	failed   map[uint64]func(error) // by the number of a task, what to call if the server refuses it
	abandon  func()                 // ends the wait for the outcome of the last proposal
}

func newOpenerShell(n *node) *openerShell {
	o := &openerShell{n: n, core: delegation.NewOpenerCore(n.newID()), mirrors: map[*delegation.Handle]*mirrorShell{},
		refused: map[ids.Node]time.Duration{}}
	o.coreDriver = coreDriver[delegation.OpenerEffect]{proc: n.proc, pure: o.core, carryOut: o.effect}
	return o
}

// open opens a mirror on another node.
func (o *openerShell) open(e controller.OpenMirror, m *mirrorShell) {
	p := m.params
	p.Self, p.Generation = e.Server, o.n.c.breakGeneration(e.Generation)
	f := &delegatedMirror{servings: e.Volume.Servings, opener: o,
		failed: map[uint64]func(error){}}
	m.delegated, m.n.delegatedMirrors[serviceOf(p)] = f, m
	o.step(func() {
		var err error
		if f.handle, err = o.core.Open(p, true); err != nil {
			o.n.c.fail("a mirror cannot be opened on another node: %v", err)
			return
		}
		o.mirrors[f.handle] = m
	})
	o.proc.After(openMirrorTimeout, func() {
		if !f.isOpen {
			o.step(func() { o.core.Close(f.handle, errors.New("the server has not opened the volume in time"), 0) })
		}
	})
}

// sendTask gives a mirror a task. failed is called if the server refuses it.
func (o *openerShell) sendTask(m *mirrorShell, t delegation.Task, failed func(error)) (ok bool) {
	o.step(func() {
		var number uint64
		if number, ok = o.core.SendTask(m.delegated.handle, t); ok && failed != nil {
			m.delegated.failed[number] = failed
		}
	})
	return ok
}

// close closes a mirror, as soon as it is open.
func (o *openerShell) close(m *mirrorShell, cause error) {
	if m.delegated.unwanted = cause; m.delegated.isOpen {
		o.step(func() { o.core.Close(m.delegated.handle, cause, delegation.CloseWait) })
	}
}

func (o *openerShell) suspect(server ids.Node) { o.step(func() { o.core.Suspect(server) }) }

func (o *openerShell) stopLeading() { o.step(func() { o.core.StopLeading(o.n.newID()) }) }

// receiveReports handles a batch of reports from a server.
func (o *openerShell) receiveReports(from ids.Node, n delegation.ReportBatch) (r delegation.ReportAck, err error) {
	o.step(func() { r, err = o.core.HandleReports(from, n) })
	if err != nil {
		o.n.c.fail("the news of %s are refused: %v", o.n.c.nameOf(from), err)
	}
	return r, err
}

func (o *openerShell) effect(e delegation.OpenerEffect) {
	c := o.n.c
	switch e := e.(type) {
	case delegation.SendTasks:
		from := o.n.id()
		nodeCall[delegation.TaskAck]{to: e.To, isRefused: c.w.Now() < o.refused[e.To], isFirst: e.Batch.First == 1,
			handle: func(n *node) (delegation.TaskAck, error) { return n.server.receiveTasks(from, e.Batch), nil },
			done:   func(a delegation.TaskAck, err error) { o.step(func() { o.core.Answered(e, a, err) }) },
		}.send(o.n)
	case delegation.DeliverReport:
		o.deliverReport(o.mirrors[e.Handle], e)
	case delegation.Propose:
		o.propose(o.mirrors[e.Handle], e.Body)
	case delegation.AbandonProposal:
		o.mirrors[e.Handle].delegated.abandon()
	case delegation.Ended:
		o.mirrorEnded(o.mirrors[e.Handle], e.Cause)
	case delegation.ServerAbandoned:
		c.trace(o.n.host, "gives the server %s up: %v", c.nameOf(e.Server), e.Why)
	case delegation.CloseUnconfirmed:
		c.trace(o.n.host, "the server of volume %d has not confirmed that it is closed", o.mirrors[e.Handle].vol)
	default:
		c.fail("opener: an effect that the simulation does not know: %T", e)
	}
}

// deliverReport gives the controller a report.
func (o *openerShell) deliverReport(m *mirrorShell, e delegation.DeliverReport) {
	switch f := m.delegated; e.Report.Kind {
	case delegation.ReportOpened:
		if f.isOpen = true; f.unwanted != nil {
			o.close(m, f.unwanted)
		} else {
			m.r.step(controller.MirrorOpened{Volume: m.id, Epoch: m.epoch})
		}
	case delegation.ReportDone:
		if failed := f.failed[e.Report.Task]; failed != nil && e.Err != nil {
			failed(e.Err)
		}
	default:
		m.breakSubstituteReport(e.Report)
		m.deliverReport(e.Report, e.Err)
	}
}

// mirrorEnded tells the controller that the volume of a mirror may get another server.
func (o *openerShell) mirrorEnded(m *mirrorShell, cause error) {
	delete(o.mirrors, m.delegated.handle)
	if r := m.r; r.mirrors[m.id] == m {
		delete(r.mirrors, m.id)
		r.lostServer[m.id] = errors.Is(cause, peer.ErrLost)
		r.step(controller.MirrorEnded{Volume: m.id, Epoch: m.epoch, Err: cause})
	}
	m.r.step(controller.MirrorClosed{Volume: m.id, Epoch: m.epoch})
}

// propose submits a server's proposal, which may take a while to reach Raft. Only from then on may the leader stop
// waiting for the outcome.
func (o *openerShell) propose(m *mirrorShell, b catalog.Body) {
	c, isDecided, isAbandoned := o.n.c, false, false
	decide := func(out catalog.Result, err error) {
		if !isDecided {
			isDecided = true
			o.step(func() { o.core.Decided(m.delegated.handle, out, err) })
		}
	}
	unknown := func() { decide(catalog.Result{}, catalog.ErrUnknown) }
	isInRaft := false
	m.delegated.abandon = func() {
		c.stats[statReplaced]++
		if isAbandoned = true; isInRaft || m.breakAbandon(b) {
			unknown()
		}
	}
	delay := m.proposalDelay(b)
	m.breakProposalOrder(b, delay, unknown)
	o.proc.After(delay, func() {
		isInRaft = true
		if o.n.propose(b, decide); isAbandoned {
			unknown()
		}
		o.proc.After(proposalTimeout, unknown)
	})
}
