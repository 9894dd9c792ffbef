package controller

import (
	"context"

	"github.com/pmsapp/pmsapp/internal/whatif/rehearsal"
)

// rehearse returns the error with which a request would be refused now, or else rehearsal.ErrStopped. The core does
// not get the request, so nothing changes.
func (r *Controller) rehearse(ctx context.Context, request Event) error {
	r.mu.Lock()
	defer r.mu.Unlock()

	if err := r.core.refusalOf(request); err != nil {
		return err
	}

	return rehearsal.Stop(ctx)
}

// refusalOf makes the checks with which the core begins a request.
func (c *Core) refusalOf(request Event) (err error) {
	switch ev := request.(type) {
	case CreateVolume:
		if err = c.mayCreate(&ev); err == nil {
			_, err = c.placesForNew(&ev)
		}
	case ResizeVolume:
		_, err = c.changeableVolume(ev.Volume)
	case AddReplica:
		_, err = c.checkAddReplica(&ev)
	}

	return err
}
