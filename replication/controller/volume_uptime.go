package controller

import (
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// ServedSinceOutage returns how long a volume has been served since its last outage, which may have ended the sessions
// of its hosts. The result is 0 while the volume is not served. It returns false if the volume has been served without
// a break since it was created.
func (r *Controller) ServedSinceOutage(id ids.Volume) (time.Duration, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.core.servedSinceOutage(id, time.Since(r.start))
}

// servedSinceOutage returns how long the volume's mirror has been open at the time in the parameter now, or 0 if it is
// not open. The boolean is false if the volume is being served for the first time, and so has had no outage.
func (c *Core) servedSinceOutage(id ids.Volume, now time.Duration) (time.Duration, bool) {
	if !c.hasTakenOver() || c.current.vols[id] == nil || c.current.vols[id].stage != open {
		return 0, true
	}
	return now - c.current.vols[id].openedAt, !c.isFirstServed(id)
}
