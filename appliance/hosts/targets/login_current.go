package targets

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/target"
)

// A session is barred from each disk whose fence is newer than the catalog that has admitted it. So a node that lags
// must admit nobody: it would later take an old rollback for one that the host has run through. The login waits before
// its first response, because Linux counts responses, and many of them make a login look like a session's recovery
// (docs/adr/final-refusals.md).

// confirmWait is how long one attempt of a login waits until a volume's members have confirmed that this node serves.
const confirmWait = time.Second

var errMayLag = &target.Refusal{Status: iscsi.LoginUnavailable, Temporary: true, RetrySoon: true,
	Why: "this node has not caught up with a leader, so its catalog may be outdated"}

// mayAnswerLogin reports whether this node knows enough to answer a host's login to a view. The caller must not hold
// mu.
func (r *Registry) mayAnswerLogin(l target.Login, w *view) bool {
	r.mu.Lock()
	isRedirected := r.belongsElsewhere(w)(l)
	r.mu.Unlock()

	// A redirection opens no session, and the node that serves may do so without a leader.
	if isRedirected && !l.BeginsSession() {
		return true
	}

	// A node that merely lags must wait, even if it serves one LUN: it may lack the rollback of another.
	isCurrent, hasLeader := r.confirmCurrent()
	if hasLeader {
		return isCurrent
	}

	return confirmsAny(r.devicesWithoutLeader(l, w))
}

// devicesWithoutLeader returns the devices of a view that this node serves. It returns none if the login would open a
// disk, because only a leader can record that, or if this node has yet to learn that the host has opened one here.
func (r *Registry) devicesWithoutLeader(l target.Login, w *view) (served []block.Device) {
	r.mu.Lock()
	defer r.mu.Unlock()

	for _, lun := range w.luns {
		u := r.units[lun.Volume]
		if u == nil {
			continue
		}

		openers, mustOpen := w.openersOf(u, l)
		isNew := mustOpen && !slices.Contains(openers, openerOf(l))

		// Other sessions with mapped LUNs may never use this one, and catch up before they are barred from it.
		if isNew && (w.isExport() || l.BeginsSession() || u.history.wasOpenedByOther(l)) {
			return nil
		}

		if dev := r.devices[lun.Volume].Device; dev != nil {
			served = append(served, dev)
		}
	}

	return served
}

// confirmsAny reports whether this node still serves one of the devices, by the confirmation that each read needs
// (invariant 11, no stale answers).
func confirmsAny(devices []block.Device) bool {
	results := make(chan error, len(devices))
	for _, dev := range devices {
		dev.Submit(&block.Request{Op: block.Read, Done: func(r *block.Request) { results <- r.Err }})
	}

	timeout := time.After(confirmWait)

	for range devices {
		select {
		case err := <-results:
			if err == nil {
				return true
			}
		case <-timeout:
			return false
		}
	}

	return false
}
