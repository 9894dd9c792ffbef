package controller

import "context"

// HandOverToSelf asks for a hand-over from this node to itself. The Reply comes when the present epoch has ended.
type HandOverToSelf struct{ Request uint64 }

// HandOverToSelf waits until all volumes have finished their I/O, and then begins a take-over under a new epoch. This
// replaces all sessions between nodes, without removing any replica from its in-sync set. It returns ErrBusy while a
// hand-over is under way, or a volume is being created or deleted.
func (r *Controller) HandOverToSelf(ctx context.Context) error {
	_, err := r.submitRequest(ctx, func(id uint64) Event { return HandOverToSelf{Request: id} })
	return err
}

func (ev HandOverToSelf) apply(c *Core) {
	switch {
	case !c.hasTakenOver():
		c.emit(Reply{Request: ev.Request, Err: ErrNotLeading})
	case c.current.handOver != nil || c.isCreatingOrDeleting():
		c.emit(Reply{Request: ev.Request, Err: ErrBusy})
	default:
		c.current.handOver = &handOverState{request: ev.Request, to: c.self}
		c.drainAll(c.current.handOver)
	}
}

// finishHandOverToSelf ends the epoch when its mirrors have finished their I/O. Nothing has failed, so the next one
// begins without a pause.
func (c *Core) finishHandOverToSelf(h *handOverState) {
	c.current.handOver = nil
	c.endEpoch("the sessions between nodes are replaced")
	c.takeOverBackoff, c.takeOverTries = backoff{}, 0
	c.emit(Reply{Request: h.request})
}
