// Package serving connects the open mirrors of a node with its iSCSI targets. It decides which mirror hosts use
// (offers.go), follows the volumes that the leader has delegated to this node (delegated.go), hands them back
// (evacuation.go), and keeps their SCSI persistent reservations in the catalog (reservations.go).
package serving

import (
	"cmp"
	"sync"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/target/scsi"
)

// Offers decides which mirror the hosts of a LUN use at this node. A node can have two mirrors of one volume for a
// moment. For example, a former leader has delegated the volume to this node, and this node has become the leader and
// has opened its own mirror, but Offers was not yet told that the first mirror has closed. Hosts use the mirror whose
// service (period of serving) began later. Calls about the other mirror are ignored.
type Offers struct {
	targets lunTargets

	// mu guards offered. It is also held during calls to the targets, which cannot deadlock, because none of their
	// callbacks takes it.
	mu      sync.Mutex
	offered map[ids.Volume]service // what the targets have now
	// paused has the volumes for which Pause was called last, and the role in which they were served. The targets may
	// still hold their I/O.
	paused map[ids.Volume]role
}

// lunTargets is the part of *targets.Registry that sets whether a LUN executes I/O, holds it, or stands by.
type lunTargets interface {
	Serve(v ids.Volume, dev block.Device, store scsi.ReservationStore)
	Wait(v ids.Volume, g block.Geometry)
	Pause(v ids.Volume)
	Standby(v ids.Volume)
}

// role says why this node serves a volume.
type role uint8

const (
	AsLeader role = iota // this node leads
	AsServer             // the leader has given the volume to this node
)

// service is a period in which this node serves a volume, or holds the I/O of its hosts.
type service struct {
	as     role
	epoch  uint64
	number uint64 // catalog.Volume.Servings; it tells the services of one epoch apart
}

// ServiceOf returns the service (period of serving) that the catalog record v describes.
func ServiceOf(as role, v catalog.Volume) service { return service{as, v.LastServed, v.Servings} }

// isBefore reports whether s has begun before o.
func (s service) isBefore(o service) bool {
	return cmp.Or(cmp.Compare(s.epoch, o.epoch), cmp.Compare(s.number, o.number)) < 0
}

func NewOffers(t lunTargets) *Offers {
	return &Offers{targets: t, offered: map[ids.Volume]service{}, paused: map[ids.Volume]role{}}
}

// Serve makes hosts use dev from now on. It has no effect if they already use a mirror of the other role whose period
// of serving began later.
func (o *Offers) Serve(v ids.Volume, now service, dev block.Device, store scsi.ReservationStore) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.replaceService(v, now) {
		o.targets.Serve(v, dev, store)
	}
}

// Wait makes this node, as the leader of the given epoch, hold the hosts' I/O to a volume. It has no effect if the
// leader already serves the volume, because the caller may act on a state that it read before Serve was called.
func (o *Offers) Wait(v ids.Volume, epoch uint64, g block.Geometry) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if old, ok := o.offered[v]; ok && old.as == AsLeader {
		return
	}
	if o.replaceService(v, service{as: AsLeader, epoch: epoch}) {
		o.targets.Wait(v, g)
	}
}

// replaceService sets the current service of a volume to the argument `now`. It returns false if the volume already has
// a later service. The caller holds mu.
func (o *Offers) replaceService(v ids.Volume, now service) bool {
	old, ok := o.offered[v]
	if ok && old.as != now.as {
		if now.isBefore(old) {
			return false
		}
		o.targets.Pause(v) // the end of the old service was not reported yet
	}
	o.offered[v] = now
	delete(o.paused, v)
	return true
}

// End puts the LUN of a volume into standby, because its mirror has closed, or its I/O is no longer to be held. It has
// no effect unless the volume is offered in the given role (as the leader, or by delegation).
func (o *Offers) End(v ids.Volume, as role) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if old, ok := o.offered[v]; ok && old.as == as {
		delete(o.offered, v)
		o.targets.Standby(v)
	}
}

// Pause withdraws a volume that is offered in the given role, and that will soon be served again, here or by another
// node. Unlike after End, the I/O of hosts is held meanwhile, and their sessions stay open.
func (o *Offers) Pause(v ids.Volume, as role) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if old, ok := o.offered[v]; ok && old.as == as {
		delete(o.offered, v)
		o.paused[v] = as
		o.targets.Pause(v)
	}
}

// EndAll puts the LUNs of all volumes that are offered in the given role into standby, as End does. It also stops
// holding the I/O of paused volumes: the hosts have to look for the next leader.
func (o *Offers) EndAll(as role) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for v, was := range o.paused {
		if was == as {
			delete(o.paused, v)
			o.targets.Standby(v)
		}
	}
	for v, s := range o.offered {
		if s.as == as {
			delete(o.offered, v)
			o.targets.Standby(v)
		}
	}
}
