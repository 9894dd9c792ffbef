package targets

import (
	"cmp"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/reservation"
	"github.com/pmsapp/pmsapp/target/scsi"
)

// Unit is a volume that hosts can use, as the catalog has it.
type Unit struct {
	Volume   ids.Volume // for a snapshot, its id
	Name     string
	Target   string // the name of its own target; empty: TargetName(Name)
	Geometry block.Geometry
	Access   uint16 // the port group of the node that serves the volume; 0: no node does
	// Presumed says that a new leader has not yet decided who serves the volume. Access is then the group of the node
	// that has served it for the former leader, and will probably go on.
	Presumed   bool
	Exclusive  bool              // it has one user at a time
	Guarded    bool              // only one Windows host may write to it without reservations
	SolidState bool              // its disks do not rotate
	Reserved   reservation.State // registrations and reservations of hosts
	Index      uint64            // the index of the catalog's state that Reserved comes from
	Fence      Fence
}

// target returns the name of the target that the volume has if it is exported.
func (u *Unit) target() string { return cmp.Or(u.Target, TargetName(u.Name)) }

// unit is a Unit with its LU. All views that show the volume share the same LU.
type unit struct {
	Unit
	lu      *scsi.LU
	history *localHistory
}

// servedDevice is a device, and the store of its reservations.
type servedDevice struct {
	block.Device
	store scsi.ReservationStore
}

// setUnit creates or updates the unit of a volume from the catalog. The caller holds mu.
func (r *Registry) setUnit(now Unit) {
	r.index = max(r.index, now.Index)
	u := r.units[now.Volume]
	if u == nil {
		u = &unit{now, scsi.NewLUWithPeers(now.Volume, r.cfg.Peers),
			&localHistory{allLogins: now.Access == r.cfg.Group}}
		r.units[now.Volume] = u
		u.lu.SetReservations(now.Reserved, now.Index) // has to be set before anything is served
		u.lu.Expect(now.Geometry)
		u.lu.SetExclusive(now.Exclusive)
		u.lu.GuardMounts(now.Guarded)
		u.lu.SetSolidState(now.SolidState)
		r.attachDevice(u)
		return
	}
	u.lu.SetReservations(now.Reserved, now.Index)
	u.lu.Expect(now.Geometry)
	u.lu.SetExclusive(now.Exclusive)
	u.lu.GuardMounts(now.Guarded)
	u.lu.SetSolidState(now.SolidState)
	moved := u.Access != now.Access || u.Presumed && !now.Presumed
	if u.Fence.Index != now.Fence.Index {
		u.history = &localHistory{}
	}
	u.Unit = now
	if moved {
		u.history = &localHistory{}
		u.lu.AccessChanged()
		r.serverChanged(u)
	}
}

// removeUnit removes a unit. Commands that sessions still send to it are answered NOT READY. The caller holds mu.
func (r *Registry) removeUnit(u *unit) {
	delete(r.units, u.Volume)
	u.lu.Standby()
}

// attachDevice gives the unit of a volume the device that this node has for it, if any. The caller holds mu.
func (r *Registry) attachDevice(u *unit) {
	var err error
	if w := r.holdDevices[u.Volume]; w != nil {
		err = u.lu.Wait(w)
	} else if dev := r.devices[u.Volume]; dev.Device != nil {
		err = u.lu.Serve(dev.Device, dev.store)
	} else {
		u.lu.Standby()
	}
	if err != nil {
		r.cfg.Log.Error("a volume cannot be served", "volume", u.Name, "err", err)
		u.lu.Standby()
	}
}

// changeDevice calls f, which may change the device of a volume, and then updates the volume's unit if the device has
// changed. If the device is the same, the unit is left alone, because an update would abort its pending changes of
// reservations. The caller must not hold mu.
func (r *Registry) changeDevice(v ids.Volume, f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.changeDeviceLocked(v, f)
}

// changeDeviceLocked does the same as changeDevice. The caller holds mu.
func (r *Registry) changeDeviceLocked(v ids.Volume, f func()) {
	dev, old := r.devices[v].Device, r.holdDevices[v]
	f()
	if u := r.units[v]; u != nil && (r.devices[v].Device != dev || r.holdDevices[v] != old) {
		if dev != nil {
			u.history = &localHistory{}
		}
		r.attachDevice(u)
	}
	if old != nil && r.holdDevices[v] != old {
		// end fails the held requests. Their Done functions may take a lock that callers of Submit hold, but no lock of
		// the Registry, so they can run under mu.
		old.end()
	}
}

// Serve sets the device that answers the I/O of a volume from now on, and the store of its reservations. It is called
// again for the same device if that has another geometry.
func (r *Registry) Serve(v ids.Volume, dev block.Device, store scsi.ReservationStore) {
	r.changeDevice(v, func() {
		isSame := r.devices[v].Device == dev
		r.devices[v] = servedDevice{dev, store}
		delete(r.holdDevices, v)
		if u := r.units[v]; u != nil && isSame {
			r.attachDevice(u)
		}
	})
}

// Wait makes this node hold the I/O of a volume that it cannot serve at present. It has no effect if the volume is
// already served: the caller may have looked at the volume's state before Serve was called. Only Standby ends the
// serving.
func (r *Registry) Wait(v ids.Volume, g block.Geometry) {
	r.changeDevice(v, func() {
		if w := r.holdDevices[v]; w != nil {
			w.why = unreachable
		} else if r.devices[v].Device == nil {
			r.holdDevices[v] = newHoldDevice(g, r.cfg.Hold)
		}
	})
}

// Standby says that this node does not serve v any more. It has no effect if the unit stands by already. The sessions
// that use v are dropped, so that hosts look for the new leader. The hosts retry their unanswered commands there
// (invariant 8, fence). The exception is the session of a multipath host, which stays open if this node still serves
// another of the host's LUNs. If hosts need not look for a new leader, use Pause.
func (r *Registry) Standby(v ids.Volume) {
	r.changeDevice(v, func() {
		if r.devices[v].Device != nil || r.holdDevices[v] != nil {
			r.standBy(v, r.anyHere)
		}
	})
}

// standBy takes away the device of a volume. A single-path host would treat NOT READY as a failed disk, and QEMU passes
// it on to its guest as an I/O error. So the sessions of such hosts are dropped before the unit stands by. The function
// goOn tells whether the sessions of multipath hosts are kept. standBy must be called within changeDevice.
func (r *Registry) standBy(v ids.Volume, goOn func(*view) bool) {
	delete(r.devices, v)
	delete(r.holdDevices, v)
	for _, w := range r.views {
		if !w.has(v) {
			continue
		}
		stay := w.paths == PathsNodes && goOn(w)
		for s := range w.sessions {
			switch l := s.login; {
			case stay && !(w.isExport() && r.isFloating(l)): // a floating address never stands by for an export
			case r.findsNextServer(l, r.units[v]):
				l.Drop(errRerouted)
			default:
				l.Drop(ErrNotServed)
			}
		}
	}
}

// isExported reports whether a volume has a target of its own. A target of that name is not enough: it may belong to a
// volume whose name differs only in case. The caller holds mu.
func (r *Registry) isExported(u *unit) bool {
	w := r.views[viewKey{target: u.target()}]
	return w != nil && w.owner.volume == u.Volume
}

// isHere reports whether this node serves a volume, or holds its I/O. It is false while the unit only awaits its device
// (holdReason `expected`). The caller holds mu.
func (r *Registry) isHere(v ids.Volume) bool {
	w := r.holdDevices[v]
	return r.devices[v].Device != nil || w != nil && w.why != expected
}

// Ready reports whether this node serves every unit, or holds its I/O. Only then may it take the virtual address.
func (r *Registry) Ready() bool { return r.ReadyExcept(func(ids.Volume) bool { return false }) }

// ExecuteForwarded makes the unit of a volume execute a command that another node has forwarded; see
// scsi.LU.ExecuteForwarded. The result served is false if this node does not serve the volume, and then nothing was
// done.
func (r *Registry) ExecuteForwarded(q scsi.ForwardedCommand, done func(scsi.Response, error)) (end func(), served bool,
	err error) {
	r.mu.Lock()
	u := r.units[q.Volume]
	// While this node only holds the volume's I/O, it answers commands that describe the unit, such as READ CAPACITY,
	// but no others.
	able := r.devices[q.Volume].Device != nil || r.holdDevices[q.Volume] != nil && q.DescribesUnit()
	r.mu.Unlock()
	if u == nil || !able {
		return nil, false, nil
	}
	end, err = u.lu.ExecuteForwarded(q, done)
	return end, true, err
}

// Identities returns the identities of all units, in no particular order.
func (r *Registry) Identities() []scsi.Identity {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := []scsi.Identity{}
	for _, u := range r.units {
		all = append(all, u.lu.Identity())
	}
	return all
}

// SoftThreshold notifies the hosts of a volume that a pool with one of its replicas is filling up.
func (r *Registry) SoftThreshold(v ids.Volume) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if u := r.units[v]; u != nil {
		u.lu.SoftThreshold()
	}
}

// SetSpace sets how much space the fullest pool of a volume has. The unit reports this to hosts.
func (r *Registry) SetSpace(v ids.Volume, s scsi.Space) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if u := r.units[v]; u != nil {
		u.lu.SetSpace(s)
	}
}
