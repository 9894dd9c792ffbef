package controller

import (
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// If a host has a path only to the leader, its volume is recalled, which means that it moves back to the leader: see
// "Other nodes that serve volumes" in DESIGN.md.

// stayMin and stayMax add hysteresis. A recalled volume stays with the leader until all its hosts have had a session
// with the preferred server for stayMin. That time doubles with each recall, up to stayMax. It is reset once the volume
// has been free to leave for stayMax. A new leader also keeps the volumes that the former leader served for stayMin,
// while their hosts reconnect to the virtual address.
const stayMin, stayMax = 10 * time.Second, 10 * time.Minute

// recallState records that the leader has to serve a volume itself for now, because some host has no path to the
// preferred server.
type recallState struct {
	isDue bool    // the volume was recalled, and the leader does not serve it yet
	stay  backoff // it does not leave the leader before stay.next; stay.wait is 0 if it was not recalled
}

// Recall says that a host waits for a volume at the leader, and has no path to the node that serves it.
type Recall struct{ Volume ids.Volume }

// Recall makes the leader serve a volume itself, although another node is the volume's preferred server. It returns at
// once, and may be repeated.
func (r *Controller) Recall(v ids.Volume) { r.step(Recall{Volume: v}) }

func (ev Recall) apply(c *Core) {
	if !c.hasTakenOver() {
		return
	}
	v := c.current.vols[ev.Volume]
	if v == nil || v.recall.isDue || v.stage == open && v.server == c.self {
		return
	}
	if c.now > v.recall.stay.next+stayMax {
		v.recall.stay = backoff{}
	}
	v.recall.isDue = true
	v.recall.stay.increase(c.now, stayMin, stayMax)
	c.current.judge.dueNow()
}

// extendStay restarts the time for which a recalled volume stays with the leader. It is called whenever a host is found
// that has no session with the preferred server. So a guest that restarts still finds its volume at the leader.
func (h *recallState) extendStay(now time.Duration) { h.stay.next = max(h.stay.next, now+h.stay.wait) }

// staysAtLeader tells whether a volume has to stay with the leader for some more time.
func (c *Core) staysAtLeader(v *vol) bool {
	if v.server != c.self || c.now >= v.recall.stay.next {
		return false
	}
	v.notPreferred = "a host that has only one path may be about to log in"
	c.current.judge.dueBy(min(v.recall.stay.next, c.now+hostsWait))
	return true
}
