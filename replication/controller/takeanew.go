package controller

import "context"

// TakeOverAnew asks for a hand-over from this node to itself. The Reply comes when the present reign has ended.
type TakeOverAnew struct{ Request uint64 }

// TakeOverAnew waits until all volumes have finished their I/O, and then begins a take-over under a new epoch. That
// replaces all sessions between nodes, and no replica leaves its set for it. It returns ErrBusy while a hand-over is
// under way, or a volume is being created or deleted.
func (r *Controller) TakeOverAnew(ctx context.Context) error {
	_, err := r.ask(ctx, func(id uint64) Event { return TakeOverAnew{Request: id} })
	return err
}

func (ev TakeOverAnew) happen(c *Core) {
	switch {
	case !c.reigns():
		c.emit(Reply{Request: ev.Request, Err: ErrNotLeading})
	case c.r.handing != nil || c.isMakingOrDeleting():
		c.emit(Reply{Request: ev.Request, Err: ErrBusy})
	default:
		c.r.handing = &handing{request: ev.Request, to: c.self}
		c.drainAll(c.r.handing)
	}
}

// handToSelf ends the reign when its mirrors have finished their I/O. Nothing has failed, so the next one begins
// without a pause.
func (c *Core) handToSelf(h *handing) {
	c.r.handing = nil
	c.endReign("the sessions between nodes are replaced")
	c.again, c.tries = pace{}, 0
	c.emit(Reply{Request: h.request})
}
