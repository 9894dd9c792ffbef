package controller

import (
	"context"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// CloseUnreachable closes the mirror of a volume whose members are all out of reach, because an admin gives the volume
// up. Such a mirror never finishes its I/O. The volume is judged again, and waits as it would under a new leader.
type CloseUnreachable struct {
	Request uint64
	Volume  ids.Volume
}

func (ev CloseUnreachable) apply(c *Core) {
	reply := Reply{Request: ev.Request}
	tv := c.byID[ev.Volume]

	switch {
	case !c.hasTakenOver():
		reply.Err = ErrNotLeading
	case tv == nil:
		reply.Err = ErrUnknownVolume
	case c.current.vols[tv.ID].stage != open:
		reply.Err = ErrNotServed
	case c.isForcing(tv.ID) || c.isBeingDeleted(tv.ID):
		reply.Err = ErrBusy
	case !c.allMembersUnreachable(tv):
		reply.Err = ErrServed
	default:
		c.reopenVolume(c.current.vols[tv.ID], "an admin gives the volume up")
	}

	c.emit(reply)
}

// CloseUnreachable begins to close the mirror of a volume whose members are all out of reach. An error means that it
// has not begun: ErrServed if a member can be reached, and ErrNotServed if no mirror is open.
func (r *Controller) CloseUnreachable(ctx context.Context, v ids.Volume) error {
	_, err := r.submitRequest(ctx, func(id uint64) Event { return CloseUnreachable{Request: id, Volume: v} })

	return err
}
