package controller

import (
	"context"
	"errors"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// stepSnapshotPoint asks a mirror for the next step of a snapshot point. If the mirror is not open any more, Core gets
// an error as the answer. The lock of Controller is held.
func (r *Controller) stepSnapshotPoint(e StepSnapshotPoint) {
	if e.Files && e.Request.Step == mirror.PointEnd && r.d.Files != nil {
		r.wg.Go(func() { r.d.Files.EndPoint(e.Volume, e.Request.ID) })
	}
	h := r.mirrors[e.Volume]
	if h != nil && h.m != nil && h.epoch == e.Epoch {
		r.wg.Go(func() {
			if err := r.prepareShareForStep(h, e); err != nil {
				kind, _ := fault.Of(err)
				r.step(PointStepDone{Volume: e.Volume, Epoch: e.Epoch,
					Report:  mirror.PointReport{ID: e.Request.ID, Step: e.Request.Step, Err: err},
					Refused: kind == fault.Conflict && !errors.Is(err, peer.ErrNoSpace)})
				return
			}
			if !h.passPointStep(e.Request) && e.Files {
				r.d.Files.EndPoint(e.Volume, e.Request.ID) // The first EndPoint may have come before SaveTree.
			}
		})
		return
	}
	x := mirror.PointReport{ID: e.Request.ID, Step: e.Request.Step}
	if x.Step != mirror.PointEnd {
		x.Err = mirror.ErrClosed
	}
	r.wg.Go(func() { r.step(PointStepDone{Volume: e.Volume, Epoch: e.Epoch, Report: x}) })
}

// passPointStep asks the mirror for a step of a snapshot point. Each step is requested from a goroutine of its own, so
// the request that ends a point can overtake an earlier step. passPointStep then drops the late step and returns false.
// Otherwise the mirror would take the late step for the start of a new point, which nobody would ever end.
func (h *mirrorHandle) passPointStep(o mirror.PointRequest) bool {
	h.pointMu.Lock()
	defer h.pointMu.Unlock()
	switch {
	case o.Step == mirror.PointEnd:
		h.endedPoint = o.ID
	case o.ID == h.endedPoint:
		return false
	}
	h.m.StepSnapshotPoint(o)
	return true
}

// prepareShareForStep makes the snapshot of a share consistent with its file tree. It runs before the mirror gets the
// same step of a snapshot point. Before PointPrepare it saves the file tree, before PointHold it freezes the share, and
// before PointSettle it thaws the share. Core asks for PointSettle only when all members of all volumes have begun
// copy-on-write for the point, so the share stays frozen until then.
func (r *Controller) prepareShareForStep(h *mirrorHandle, e StepSnapshotPoint) error {
	id := e.Request.ID
	switch {
	case !e.Files && e.Request.Step == mirror.PointSettle: // A share that has become a standby volume keeps its mirror.
		r.mu.Lock()
		defer r.mu.Unlock()
		h.files = nil
		return nil
	case !e.Files || e.Request.Step == mirror.PointBegin || e.Request.Step == mirror.PointEnd:
		return nil
	case r.d.Files == nil:
		return catalog.ErrShareSnapshot
	case e.Request.Step == mirror.PointPrepare:
		ctx, cancel := context.WithTimeout(r.ctx, e.Request.Within)
		defer cancel()
		return r.d.Files.SaveTree(ctx, e.Volume, id)
	case e.Request.Step == mirror.PointHold:
		return r.d.Files.Freeze(e.Volume, id, e.Request.Within)
	}
	files, err := r.d.Files.Thaw(e.Volume, id)
	r.mu.Lock()
	h.files = files
	r.mu.Unlock()
	return err
}

// pointStepDone is called when a mirror has finished a step of a snapshot point.
func (r *Controller) pointStepDone(v ids.Volume, h *mirrorHandle, x mirror.PointReport) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stepLocked(PointStepDone{Volume: v, Epoch: h.epoch, Report: x, Files: h.files})
}
