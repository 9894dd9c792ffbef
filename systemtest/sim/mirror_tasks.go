package sim

import (
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/delegation"
	"github.com/pmsapp/pmsapp/replication/mirror"
)

// This file passes messages between a controller and a mirror. They are the tasks and reports of package delegation,
// even if both run on the same node. Between different nodes they go through the cores of that package.

// sendTask sends a task of the leader to a mirror.
func (m *mirrorShell) sendTask(t delegation.Task) { m.sendRefusableTask(t, nil) }

// sendRefusableTask is like sendTask, for a task that the mirror may refuse. Then failed is called, in the leader's
// process.
func (m *mirrorShell) sendRefusableTask(t delegation.Task, failed func(error)) {
	switch {
	case m.delegated == nil:
		m.runTask(t, func(err error) {
			if err != nil {
				m.r.later(func() { failed(err) })
			}
		})
	case !m.delegated.opener.sendTask(m, t, failed) && t.Kind == delegation.TaskPointStep:
		m.r.failPointStep(m.id, m.epoch, *t.Point)
	}
}

// runTask does a task on the mirror's node. answer gets the outcome of a task that has one.
func (m *mirrorShell) runTask(t delegation.Task, answer func(error)) {
	m.step(func() {
		switch t.Kind {
		case delegation.TaskStopResync:
			m.core.StopResync(t.Node)
		case delegation.TaskRetire:
			m.retireRequestedAt, m.retiring = m.n.c.w.Now(), true
			m.core.Retire(t.Node, t.Nodes)
		case delegation.TaskResize:
			m.core.Resize(t.Size)
		case delegation.TaskSetDurability:
			m.core.SetMemory(t.Memory)
		case delegation.TaskPointStep:
			m.core.StepSnapshotPoint(*t.Point)
		case delegation.TaskSpaceReclaimed:
			m.noteSpace(t.Reclaimed)
			m.core.SpaceReclaimed(t.Node, t.Reclaimed)
		case delegation.TaskScrubWhole:
			m.core.ScrubWhole(t.Nodes)
		case delegation.TaskStartFlatten:
			answer(m.core.StartFlatten())
		case delegation.TaskStopFlatten:
			m.core.StopFlatten()
		case delegation.TaskDrain:
			m.core.Drain()
		default:
			m.n.c.fail("mirror: a task that the simulation does not know: %s", t.Kind)
		}
	})
}

// report sends a mirror's report to the leader.
func (m *mirrorShell) report(r delegation.Report, err error) {
	if m.delegated == nil {
		m.r.later(func() { m.deliverReport(r, err) })
		return
	}
	s := m.delegated.server
	s.step(func() { s.core.Report(m.delegated.served, r, err) })
}

// deliverReport gives the controller a report, in the leader's process. If the mirror was closed, only the results of
// snapshot point steps are delivered, because the volume may have another mirror by now.
func (m *mirrorShell) deliverReport(r delegation.Report, err error) {
	switch {
	case r.Kind == delegation.ReportPointStep:
		m.r.step(controller.PointStepDone{Volume: m.id, Epoch: m.epoch, Report: *r.Point})
	case r.Kind == delegation.ReportResynced:
		if done := m.resynced[r.Node]; done != nil {
			delete(m.resynced, r.Node)
			done(err)
		}
	case m.r.mirrors[m.id] != m:
	case r.Kind == delegation.ReportNotice:
		m.notice(*r.Notice)
	case r.Kind == delegation.ReportDrained && m.drained != nil:
		m.drained(nil)
	case r.Kind == delegation.ReportFlattened:
		m.r.step(controller.FlattenEnded{Volume: m.id, Epoch: m.epoch, Status: *r.Flatten, Err: err})
	case r.Kind == delegation.ReportRequestsSpace:
		m.r.step(controller.SpaceNeeded{Volume: m.id, Node: r.Node, Epoch: m.epoch,
			Now: time.Unix(1e9, 0).Add(m.n.c.w.Now())})
	}
}

// notice tells the controller whether the mirror holds I/O, and which replicas it counts as members.
func (m *mirrorShell) notice(n mirror.Notice) {
	switch n.Code {
	case mirror.Holding:
		why := "holds"
		if n.Err != nil {
			why = n.Err.Error()
		}
		m.r.step(controller.MirrorHolds{Volume: m.id, Epoch: m.epoch, Why: why})
	case mirror.Resumed:
		m.r.step(controller.MirrorHolds{Volume: m.id, Epoch: m.epoch})
	case mirror.MemberAdded, mirror.MemberRemoved:
		m.r.step(controller.MemberChanged{Volume: m.id, Node: n.Node, Epoch: m.epoch,
			Member: n.Code == mirror.MemberAdded})
	}
}

// propose proposes something for a mirror, and calls done with the outcome.
func (m *mirrorShell) propose(b catalog.Body, done func(catalog.Result, error)) {
	if m.breakEligibilityProposal(b, done) {
		return
	}
	if m.delegated == nil {
		m.n.propose(b, done)
	} else {
		m.delegated.server.propose(m, b, done)
	}
}
