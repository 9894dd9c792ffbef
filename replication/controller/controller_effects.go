package controller

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// reportTimeout bounds how long another node may take to answer whether it could lead.
const reportTimeout = time.Second

func (e Propose) carryOut(r *Controller)           { r.wg.Go(func() { r.propose(e) }) }
func (e OpenSession) carryOut(r *Controller)       { r.openSession(e) }
func (e CloseSession) carryOut(r *Controller)      { r.closeSession(e) }
func (e Poll) carryOut(r *Controller)              { r.poll(e) }
func (e OpenMirror) carryOut(r *Controller)        { r.openMirror(e) }
func (e DrainMirror) carryOut(r *Controller)       { r.drainMirror(e) }
func (e CloseMirror) carryOut(r *Controller)       { r.closeMirror(e) }
func (e StartResync) carryOut(r *Controller)       { r.startResync(e) }
func (e ResizeMirror) carryOut(r *Controller)      { r.resizeMirror(e.Volume) }
func (e SetDurability) carryOut(r *Controller)     { r.setDurability(e) }
func (e StepSnapshotPoint) carryOut(r *Controller) { r.stepSnapshotPoint(e) }
func (e TransferSnapshot) carryOut(r *Controller)  { r.transferSnapshot(e) }
func (e Command) carryOut(r *Controller)           { r.command(e) }

func (e StopResync) carryOut(r *Controller) {
	r.callMirror(e.Volume, func(m Mirror) { m.StopResync(e.Node) })
}

func (e RetireMember) carryOut(r *Controller) {
	r.callMirror(e.Volume, func(m Mirror) { m.Retire(e.Node, e.Set) })
}

func (e Flatten) carryOut(r *Controller) { r.flatten(e) }

func (e ScrubWhole) carryOut(r *Controller) {
	r.callMirror(e.Volume, func(m Mirror) { m.ScrubWhole(e.Nodes) })
}

func (e SpaceReclaimed) carryOut(r *Controller) {
	r.callMirror(e.Volume, func(m Mirror) { m.SpaceReclaimed(e.Node, e.Reclaimed) })
}

func (e QuerySpace) carryOut(r *Controller) {
	r.wg.Go(func() {
		var sizes CopySizes
		if r.d.CopySizes != nil {
			sizes = r.d.CopySizes(r.ctx, e.Measure)
		}

		r.step(SpaceReported{Space: r.d.Cluster.Space(r.ctx), Sizes: sizes})
	})
}

func (e QueryReports) carryOut(r *Controller) {
	for _, n := range e.Nodes {
		r.wg.Go(func() { r.fetchReport(n) })
	}
}

func (e TransferLeadership) carryOut(r *Controller) { r.wg.Go(func() { r.transferLeadership(e.To) }) }

func (e Reply) carryOut(r *Controller) {
	if done := r.waiting[e.Request]; done != nil {
		delete(r.waiting, e.Request)
		done <- e // the channel's buffer has room for the one reply that it gets
	}
}

func (e LogEvent) carryOut(r *Controller) {
	r.notifications.add(false, func() { r.d.Observer.Event(e) })
}

// proposalError returns err in the form that Core expects of a proposal. Any error that is not a rejection means that
// the outcome is unknown.
func proposalError(err error) error {
	if err == nil || errors.Is(err, catalog.ErrRejected) || errors.Is(err, catalog.ErrUnknown) {
		return err
	}
	return fmt.Errorf("%w: %w", catalog.ErrUnknown, err)
}

func (r *Controller) propose(e Propose) {
	ctx, cancel := context.WithTimeout(r.ctx, r.cfg.CallTimeout)
	defer cancel()
	out, err := r.d.Catalog.Propose(ctx, e.P)
	r.step(Decided{ID: e.ID, Outcome: out, Err: proposalError(err), View: r.d.Catalog.View()})
}

func (r *Controller) fetchReport(n ids.Node) {
	ctx, cancel := context.WithTimeout(r.ctx, reportTimeout)
	defer cancel()
	rep, err := r.d.Cluster.Report(ctx, n)
	if err != nil {
		r.log.Debug("no report", "node", n.String(), "error", err)
		rep = Report{} // an empty report says that the node cannot lead, so Core does not wait for it
	}
	r.step(Reported{Node: n, Report: rep})
}

func (r *Controller) transferLeadership(to ids.Node) {
	ctx, cancel := context.WithTimeout(r.ctx, r.cfg.DrainTimeout)
	defer cancel()
	if err := r.d.Cluster.TransferLeadership(ctx, to); err != nil {
		r.step(TransferFailed{Err: err})
	}
}
