package scsi

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	gotgt "github.com/gostor/gotgt/pkg/scsi"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/reservation"
	"github.com/pmsapp/pmsapp/target"
)

// Target is an iSCSI target with its LUN map.
type Target struct {
	// Current brings the LUN map up to date, and returns false if this node cannot know whether the map is current. It
	// may take a while. It may be nil if the map never changes. It must be set before the first nexus is made.
	Current func() bool
	// HasFixedMap says that sessions end if the map changes. A scan for units then does not wait for Current.
	HasFixedMap bool

	name  string
	group uint16
	luns  atomic.Pointer[map[uint16]*LU]
	// readOnly has the LUNs that hosts may not write. mu guards it. If a LUN's read-only flag changes, nexuses treat
	// the LUN as a new unit.
	readOnly map[uint16]bool

	mu      sync.Mutex
	nexuses map[*Nexus]struct{}
}

// NewTarget returns a target without LUNs. group is the portal group tag of this node's portals. It is also the
// relative target port identifier.
func NewTarget(name string, group uint16) *Target {
	t := &Target{name: name, group: group, nexuses: make(map[*Nexus]struct{})}
	t.luns.Store(&map[uint16]*LU{})
	return t
}

// Name is the target's iSCSI name.
func (t *Target) Name() string { return t.name }

// SetLUNs replaces the LUN map. If it has changed, hosts get a unit attention. Commands in progress on an LU that is
// no longer in the map are completed. Numbers of LUNs must be below 16384.
func (t *Target) SetLUNs(luns map[uint16]*LU) error { return t.SetMap(luns, nil) }

// SetMap replaces the LUN map, with the effects described at SetLUNs. The parameter readOnly has the LUNs that hosts
// may not write.
func (t *Target) SetMap(luns map[uint16]*LU, readOnly map[uint16]bool) error {
	for n, lu := range luns {
		if n > 0x3fff || lu == nil {
			return fmt.Errorf("scsi: target %s: LUN %d is out of range, or has no unit", t.name, n)
		}
	}
	luns = maps.Clone(luns)
	t.mu.Lock()
	defer t.mu.Unlock()
	old := *t.luns.Load()
	if maps.Equal(old, luns) && maps.Equal(t.readOnly, readOnly) {
		return nil
	}
	t.readOnly = maps.Clone(readOnly)
	t.luns.Store(&luns)
	for x := range t.nexuses {
		x.remap(luns)
	}
	return nil
}

// LUNs returns the LUN map, which must not be changed.
func (t *Target) LUNs() map[uint16]*LU { return *t.luns.Load() }

// numbers returns the LUNs in ascending order.
func (t *Target) numbers() []uint16 { return slices.Sorted(maps.Keys(*t.luns.Load())) }

// Nexus makes the nexus of a session.
func (t *Target) Nexus(l target.Login) *Nexus {
	port := l.Group
	if port == 0 {
		port = t.group
	}
	x := &Nexus{target: t, login: l, port: port, units: make(map[uint16]unit), sender: block.NewConnection(),
		ports: reservation.Nexus{Initiator: reservation.PortName(l.Initiator, l.ISID), Port: port}}
	t.mu.Lock()
	t.nexuses[x] = struct{}{}
	x.remap(*t.luns.Load())
	t.mu.Unlock()
	return x
}

// unit is an LU together with its state for one nexus.
type unit struct {
	lu         *LU
	attention  *unitAttentions
	nexusState *nexusState
	readOnly   bool // this nexus may not write it
}

// writeProtected returns true if the unit is write-protected, with the sense data for refused writes.
func (u unit) writeProtected() (sense, bool) {
	switch {
	case u.readOnly:
		return sense{key: gotgt.DATA_PROTECT, asc: uint16(gotgt.ASC_WRITE_PROTECT)}, true
	case u.lu.writeProtected():
		return writeProtected(), true
	}
	return sense{}, false
}

// Nexus is the I_T nexus of a host's session (SAM-5 4.7). It implements target.Nexus: it executes the session's
// commands on the units of the target's LUN map.
type Nexus struct {
	connection block.Connection // 0: its commands get no lease
	sender     block.Connection // block.Request.Sender

	target *Target
	login  target.Login
	port   uint16            // relative target port identifier: the group of the portal
	ports  reservation.Nexus // the ports of both ends, which identify the nexus in reservations

	forwardsMu  sync.Mutex                // guards the two fields below
	forwards    map[uint64]pendingForward // forwarded commands without a response, by id
	lastForward uint64                    // the id of the newest forwarded command

	mu    sync.RWMutex
	units map[uint16]unit // by LUN
	over  bool            // End was called
}

// remap updates the nexus's units to match a new LUN map. For each unit that it removes, it releases the nexus's
// RESERVE reservation and resubmits the postponed commands. Called with the target's mu.
func (x *Nexus) remap(luns map[uint16]*LU) {
	for _, lu := range x.replaceUnits(luns) {
		// x.mu must not be held here: LU.unreserve may complete commands of sessions, which takes the sessions' locks,
		// and those come before x.mu in the lock order.
		lu.unreserve(x.ports)
		if lu.removePostponedNexus(x) {
			x.login.Ping() // Its postponed commands to that unit are answered now.
		}
	}
}

// replaceUnits updates x.units to match the LUN map luns, and returns the LUs that it has removed.
func (x *Nexus) replaceUnits(luns map[uint16]*LU) (lost []*LU) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.over {
		return nil
	}
	first := len(x.units) == 0
	for n, u := range x.units {
		if luns[n] != u.lu || x.target.readOnly[n] != u.readOnly {
			u.lu.removeNexus(u.attention)
			u.lu.arbiter.removeNexus(u.nexusState)
			lost = append(lost, u.lu)
			delete(x.units, n)
		}
	}
	for n, lu := range luns {
		if _, ok := x.units[n]; !ok {
			f := &nexusState{nexus: x.ports, attention: lu.addNexus(),
				writer: writerState{windows: windowsName(x.login.Initiator)}}
			f.cacheSeen.Store(lu.cacheSeenAt(x.login))
			if first { // The host has just logged in, so it cannot have sent anything before the service began.
				f.servicePing.service = lu.state.Load().service
			}
			f.stop, f.reset = x.stopFunc(f, n), x.resetFunc(f, n)
			lu.arbiter.addNexus(f)
			x.units[n] = unit{lu, f.attention, f, x.target.readOnly[n]}
		}
	}
	if first {
		return lost
	}
	for _, u := range x.units {
		u.attention.add(uint16(gotgt.ASC_REPORTED_LUNS_DATA_HAS_CHANGED))
	}
	return lost
}

// unit returns the unit of a LUN.
func (x *Nexus) unit(l target.LUN) (unit, bool) {
	n, ok := l.Number()
	if !ok {
		return unit{}, false
	}
	x.mu.RLock()
	u, ok := x.units[n]
	x.mu.RUnlock()
	return u, ok
}

// Unit implements target.Nexus. It returns the *LU behind a LUN, or nil if the LUN has no unit.
func (x *Nexus) Unit(l target.LUN) any {
	if u, ok := x.unit(l); ok {
		return u.lu
	}
	return nil
}

// End implements target.Nexus. It detaches the nexus from its target and its units. It does not wait for commands in
// progress, and need not. Requests that a command has submitted to the device are carried out before all later ones
// (block.Device). A command that goes on submitting requests after Execute has returned, such as EXTENDED COPY, was
// already stopped by Task.Stop.
func (x *Nexus) End(cause error) {
	x.target.mu.Lock()
	delete(x.target.nexuses, x)
	x.target.mu.Unlock()
	// If the session is only interrupted, and the host will log in again here or at another node, this is no I_T nexus
	// loss (SAM-5 6.3.4).
	lost := !target.IsInterruption(cause)
	x.cancelReservationCommands(target.TargetColdReset, target.LUN{}, 0)
	x.cancelForwards(lost)
	x.mu.Lock()
	x.over = true
	var all []*LU
	for n, u := range x.units {
		u.lu.removeNexus(u.attention)
		u.lu.arbiter.removeNexus(u.nexusState)
		all = append(all, u.lu)
		delete(x.units, n)
	}
	x.mu.Unlock()
	for _, lu := range all {
		lu.removePostponedNexus(x)
		if lost {
			lu.unreserve(x.ports)
		}
	}
}
