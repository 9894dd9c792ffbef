package scsi

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
)

// probeInterval is how long a unit that has stalled waits before it probes its device, and between two probes.
const probeInterval = 50 * time.Millisecond

// stall is a period in which a unit is served on this node, but cannot execute SCSI commands. The commands are
// postponed (target.TaskNeeds.Postpone) until the stall ends. "Commands that wait" in DESIGN.md explains why that is
// safe. A value of this type is immutable.
type stall struct {
	since time.Time
	// overdue means that the device had already held a request for hold_timeout when the stall began.
	overdue bool
	// probed is the device that has failed a command with a temporary error (isInterruption). LU.probe polls it, and
	// ends the stall when the device works again. If probed is nil, the stall was begun by Wait, and only Serve or
	// Standby ends it.
	probed block.Device
}

// isInterruption tells whether a request has ended for a temporary cause.
func isInterruption(err error) bool {
	return errors.Is(err, block.ErrHeld) || errors.Is(err, block.ErrEnded)
}

// mayPostpone tells whether a command may be postponed: it accesses blocks, or describes the unit. Commands about
// reservations get BUSY instead, because cluster software needs a response in time.
func (c *command) mayPostpone() bool {
	return (c.kind != 0 || describesUnit(c.task.CDB)) && c.nexus.login.Ping != nil
}

// Wait makes the LU postpone the commands that access blocks, because no node can serve its volume now. The LU reports
// the geometry of dev. Reservation commands, and EXTENDED COPY commands that were sent to other units, still submit
// requests to dev. So dev has to keep such requests pending.
func (lu *LU) Wait(dev block.Device) error {
	lu.mu.Lock()
	next := &stall{since: time.Now()}
	if old := lu.stall.Load(); old != nil {
		next.since, next.overdue = old.since, old.overdue
	}
	lu.stall.Store(next)
	lu.mu.Unlock()
	err := lu.setDevice(dev, nil)
	lu.mu.Lock()
	all := slices.Collect(maps.Keys(lu.postponedNexuses))
	lu.mu.Unlock()
	resubmitPostponed(all) // Commands that only describe the unit can be answered now.
	return err
}

// isWaiting tells whether the unit postpones commands because no node can serve its volume (LU.Wait).
func (lu *LU) isWaiting() bool {
	s := lu.stall.Load()
	return s != nil && s.probed == nil
}

// mustPostpone tells whether a command that has arrived must wait. If so, its nexus is woken when the stall ends.
func (lu *LU) mustPostpone(c *command) bool {
	if lu.stall.Load() == nil || !c.mayPostpone() {
		return false
	}
	lu.mu.Lock()
	defer lu.mu.Unlock()
	s := lu.stall.Load()
	if s == nil || s.probed == nil && c.kind == 0 { // "Access states" in target/scsi/DESIGN.md
		return false
	}
	lu.postponedNexuses[c.nexus] = struct{}{}
	return true
}

// commandInterrupted is called after a command of the nexus x was postponed, because the device dev failed it with the
// temporary error err. If dev is still the unit's device, the unit stalls, and the command waits for the end of the
// stall. But an interruption by another session's login (errOtherLogin) begins no stall. If the unit is not stalled
// afterwards, the command is retried at once.
func (lu *LU) commandInterrupted(x *Nexus, dev block.Device, err error) {
	lu.mu.Lock()
	s := lu.stall.Load()
	if s == nil && lu.state.Load().dev == dev && !errors.Is(err, errOtherLogin) {
		s = &stall{since: time.Now(), overdue: errors.Is(err, block.ErrHeld), probed: dev}
		lu.stall.Store(s)
		lu.probe(s)
	}
	if s != nil {
		lu.postponedNexuses[x] = struct{}{}
	}
	lu.mu.Unlock()
	if s == nil {
		x.login.Ping()
	}
}

// probe sends a zero-length read to the stalled device after each probeInterval, until one succeeds or the stall has
// ended in another way.
func (lu *LU) probe(s *stall) {
	time.AfterFunc(probeInterval, func() {
		if lu.stall.Load() != s {
			return
		}
		s.probed.Submit(&block.Request{Op: block.Read, Done: func(r *block.Request) {
			if isInterruption(r.Err) {
				lu.probe(s)
			} else {
				lu.endStall(s)
			}
		}})
	})
}

// endStall ends the stall s if the unit still has it, or any stall if s is nil. The postponed commands are repeated.
func (lu *LU) endStall(s *stall) {
	lu.mu.Lock()
	if s != nil && lu.stall.Load() != s {
		lu.mu.Unlock()
		return
	}
	lu.stall.Store(nil)
	all := slices.Collect(maps.Keys(lu.postponedNexuses))
	clear(lu.postponedNexuses)
	lu.mu.Unlock()
	resubmitPostponed(all)
}

// resubmitPostponed makes the connection layer pass the postponed commands of these nexuses to Accept again.
func resubmitPostponed(all []*Nexus) {
	for _, x := range all {
		x.login.Ping()
	}
}

// removePostponedNexus is called when a nexus ends, or when the unit leaves its LUN map. It returns true if the nexus
// had postponed commands for the unit.
func (lu *LU) removePostponedNexus(x *Nexus) bool {
	lu.mu.Lock()
	defer lu.mu.Unlock()
	_, slept := lu.postponedNexuses[x]
	delete(lu.postponedNexuses, x)
	return slept
}

// HasWaited tells whether every unit of the target has been stalled (unable to execute commands) for at least the
// duration hold. A unit also counts if its device had already held a request for hold_timeout when the stall began.
func (t *Target) HasWaited(hold time.Duration) bool {
	luns := t.LUNs()
	for _, lu := range luns {
		if s := lu.stall.Load(); s == nil || !s.overdue && time.Since(s.since) < hold {
			return false
		}
	}
	return len(luns) > 0
}
