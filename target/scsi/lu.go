package scsi

import (
	"fmt"
	"math/bits"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/gostor/gotgt/pkg/api"
	gotgt "github.com/gostor/gotgt/pkg/scsi"
	_ "github.com/gostor/gotgt/pkg/scsi/backingstore" // gotgt's constructors panic without it

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/iotrace"
	"github.com/pmsapp/pmsapp/internal/reservation"
)

// maxTransfer is the largest READ or WRITE in bytes, unless the device allows less.
const maxTransfer = 8 << 20

// Vendor, product and revision in the INQUIRY data. Hosts remember disks by them, so they must never change.
const (
	vendorID  = "PMSAPP"
	productID = "VDISK"
	revision  = "0001"
)

// LU is a logical unit: a volume as hosts see it. It may be in the LUN maps of several targets.
//
// SCSI commands read two things without a lock: the field state, which is replaced as a whole when the unit begins or
// ceases to be served, and the arbiter's reservation gate. mu guards the fields below it: the nexuses that get unit
// attentions, what hosts were last told about the unit, and the expected geometry of the next device.
type LU struct {
	id    ids.Volume
	state atomic.Pointer[luState]
	table []gotgt.SCSIDeviceOperation // gotgt's command table with our handlers (newTable)

	space           space       // space in the pools, for log page 0Ch
	swp             atomic.Bool // SOFTWARE WRITE PROTECT, until the unit is reset or stands by
	exclusive       atomic.Bool // set by SetExclusive
	solidState      atomic.Bool // set by SetSolidState
	arbiter         *reservationArbiter
	peers           Peers
	pendingForwards atomic.Int32 // forwarded commands about reservations that have no response yet

	cacheSwitches atomic.Uint64 // how many times the write cache was switched on

	trace atomic.Pointer[iotrace.Trace] // nil: nobody traces the volume
	stall atomic.Pointer[stall]         // nil: commands are not postponed; changed only with mu

	mu      sync.Mutex
	nexuses map[*unitAttentions]struct{} // the nexuses that get unit attentions
	// lost counts how many releases are in progress for each lost nexus (countReleases).
	lost             map[reservation.Nexus]int
	postponedNexuses map[*Nexus]struct{} // the nexuses that have postponed commands for the unit
	last             block.Geometry      // of the device that was served last
	// size of the unit in bytes, and of its blocks, as hosts were last told; 0 if they were not told yet
	size             int64
	logical          int
	expectedGeometry block.Geometry // set by Expect
}

// luState is what the commands of an LU need to know. It is never changed, only replaced.
type luState struct {
	// service is incremented each time the unit gets a device on this node. The period in which it has that device is
	// called a service of the unit. Between two services, another node may have served the unit.
	service uint64

	dev   block.Device   // nil: the unit stands by
	geo   block.Geometry // if the unit stands by: the geometry that is expected, or the zero value
	shift uint           // size of a logical block, as a power of two
	count uint64         // number of logical blocks that hosts see
	max   uint64         // the most blocks of one READ or WRITE
	locks *lockOutcomes  // nil: outcomes of COMPARE AND WRITE are not recorded
	api   *api.SCSILu    // the unit as gotgt describes it
}

// NewLU returns an LU for a volume. It stands by.
func NewLU(volume ids.Volume) *LU { return NewLUWithPeers(volume, Peers{}) }

// NewLUWithPeers returns an LU that stands by and can reach the other nodes.
func NewLUWithPeers(volume ids.Volume, around Peers) *LU {
	lu := &LU{id: volume, peers: around, arbiter: newReservationArbiter(), nexuses: make(map[*unitAttentions]struct{}),
		postponedNexuses: make(map[*Nexus]struct{})}
	lu.table = lu.newTable()
	lu.Standby()
	return lu
}

// Volume returns the id of the volume.
func (lu *LU) Volume() ids.Volume { return lu.id }

// Serve lets the LU serve dev from now on. The parameter store persists the unit's reservations; if it is nil,
// reservation commands are answered with BUSY. Commands in progress end on the device on which they began. Hosts get a
// unit attention if the size has changed, and also if their unflushed writes may have been lost.
func (lu *LU) Serve(dev block.Device, store ReservationStore) error {
	err := lu.setDevice(dev, store)
	if err == nil {
		lu.endStall(nil)
	}
	return err
}

// setDevice makes dev the unit's device, and raises the unit attentions for what has changed. Unlike Serve, it does not
// resume postponed commands.
func (lu *LU) setDevice(dev block.Device, store ReservationStore) error {
	g := dev.Geometry()
	if g.Logical != 512 && g.Logical != 4096 || g.Physical < g.Logical || g.Physical > 65536 ||
		g.Physical&(g.Physical-1) != 0 || g.VisibleSize() < int64(g.Logical) || g.VisibleSize()%int64(g.Logical) != 0 ||
		g.Padding < 0 || g.MaxLen < int64(g.Physical) {
		return fmt.Errorf("scsi: volume %s: %+v is not a geometry that can be served", lu.id, g)
	}
	st := lu.newState(dev, g)
	lu.arbiter.serve(dev, store) // It must happen before a command can reach dev.
	lu.mu.Lock()
	defer lu.mu.Unlock()
	old := lu.state.Load()
	if old.dev == dev { // The device is the same: its COMPARE AND WRITE commands in progress still count.
		st.service, st.locks = old.service, old.locks
	} else {
		st.service = old.service + 1
		if store != nil {
			st.locks = newLockOutcomes(store)
		}
	}
	if lu.last.Size != 0 && !lu.last.Volatile && g.Volatile {
		lu.cacheSwitches.Add(1)
	}
	if lu.state.Store(st); st.locks != old.locks {
		old.locks.close()
	}
	lu.reportCapacityChange(g)
	if lu.last.Size != 0 && lu.last.Volatile != g.Volatile {
		lu.raiseAttention(nil, ascModeChanged) // The write cache (WCE) was turned on or off.
	}
	if lu.last.Losses != g.Losses {
		// For hosts this is the same as a disk whose write cache was lost (invariant 10, incarnation).
		lu.raiseAttention(nil, ascPowerOn)
	}
	lu.last = g
	return nil
}

// newState returns the state of a unit that serves dev, or stands by if dev is nil.
func (lu *LU) newState(dev block.Device, g block.Geometry) *luState {
	st := &luState{dev: dev, geo: g}
	if g.Logical != 0 {
		st.shift = uint(bits.TrailingZeros(uint(g.Logical)))
		st.count = uint64(g.VisibleSize()) >> st.shift
		st.max = uint64(min(g.MaxLen, maxTransfer)) >> st.shift
	}
	st.api = lu.gotgtLU(st)
	return st
}

// reportCapacityChange raises a unit attention if the size differs from the one that hosts last learned. Called with
// mu.
func (lu *LU) reportCapacityChange(g block.Geometry) {
	if lu.size != 0 && (lu.size != g.VisibleSize() || lu.logical != g.Logical) {
		lu.raiseAttention(nil, ascCapacityChanged)
	}
	lu.size, lu.logical = g.VisibleSize(), g.Logical
}

// Expect sets the geometry that the next device will have. A standby unit reports its block limits from this geometry.
// They must be right even then, because a host reads the limits once, when it finds a path, and relies on them for as
// long as the path exists.
func (lu *LU) Expect(g block.Geometry) {
	lu.mu.Lock()
	defer lu.mu.Unlock()
	if lu.expectedGeometry == g {
		return
	}
	lu.expectedGeometry = g
	if !lu.Serving() {
		lu.reportCapacityChange(g)
		lu.state.Store(lu.standbyState())
	}
}

// standbyState returns the state of a unit that stands by. Called with mu.
func (lu *LU) standbyState() *luState {
	st := lu.newState(nil, lu.expectedGeometry)
	if old := lu.state.Load(); old != nil {
		st.service = old.service
	}
	return st
}

// Standby ends serving: from now on the LU is NOT READY. Commands in progress end on the device on which they began.
func (lu *LU) Standby() {
	lu.mu.Lock()
	old := lu.state.Swap(lu.standbyState())
	lu.mu.Unlock()
	if old != nil {
		old.locks.close()
	}
	lu.arbiter.standby()
	lu.swp.Store(false)
	lu.endStall(nil)
}

func (lu *LU) writeProtected() bool { return lu.swp.Load() }

// setWriteProtect sets or clears SOFTWARE WRITE PROTECT, and raises the unit attention MODE PARAMETERS CHANGED for all
// nexuses except the one that has made the change.
func (lu *LU) setWriteProtect(on bool, by *unitAttentions) {
	if lu.swp.Swap(on) == on {
		return
	}
	lu.mu.Lock()
	defer lu.mu.Unlock()
	lu.raiseAttention(by, ascModeChanged)
}

// Serving tells whether the LU has a device.
func (lu *LU) Serving() bool { return lu.state.Load().dev != nil }

// gotgtLU returns gotgt's description of the LU.
func (lu *LU) gotgtLU(st *luState) *api.SCSILu {
	g := &api.SCSILu{
		Size:           uint64(st.geo.VisibleSize()),
		BlockShift:     st.shift,
		PerformCommand: lu.perform,
		DeviceProtocol: gotgt.SBCSCSIDeviceProtocol{BaseSCSIDeviceProtocol: gotgt.BaseSCSIDeviceProtocol{
			DeviceType: api.TYPE_DISK, SCSIDeviceOps: lu.table}},
	}
	g.Attrs.DeviceType = api.TYPE_DISK
	g.Attrs.VendorID, g.Attrs.ProductID, g.Attrs.ProductRev = vendorID, productID, revision
	g.Attrs.SCSISN = lu.id.String()
	g.Attrs.ThinProvisioning = true
	g.Attrs.Online = st.dev != nil
	if st.dev != nil {
		g.Attrs.Lbppbe = bits.TrailingZeros(uint(st.geo.Physical / st.geo.Logical))
	}
	return g
}

// unitAttentions has the pending unit attentions of one nexus for one LU, oldest first (SAM-5 5.14).
type unitAttentions struct {
	any        atomic.Bool       // whether queue has entries; lets commands check without the lock
	onReported func(code uint16) // called for each unit attention that was reported; set once, may be nil
	mu         sync.Mutex
	queue      []uint16 // additional sense codes
}

// maxAttentions bounds the pending unit attentions of one nexus for one LU. The same unit attention is never queued
// twice.
const maxAttentions = 8

func (a *unitAttentions) add(asc uint16) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.queue) < maxAttentions && !slices.Contains(a.queue, asc) {
		a.queue = append(a.queue, asc)
		a.any.Store(true)
	}
}

// take removes and returns the oldest unit attention.
func (a *unitAttentions) take() (s sense, ok bool) {
	a.mu.Lock()
	if len(a.queue) == 0 {
		a.mu.Unlock()
		return sense{}, false
	}
	s = sense{key: gotgt.UNIT_ATTENTION, asc: a.queue[0]}
	a.queue = a.queue[1:]
	a.any.Store(len(a.queue) > 0)
	a.mu.Unlock()
	if a.onReported != nil {
		a.onReported(s.asc)
	}
	return s, true
}

func (a *unitAttentions) has(asc uint16) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Contains(a.queue, asc)
}

// raiseAttention raises a unit attention for all nexuses, except the one whose queue is the parameter `but`, which may
// be nil. Called with mu.
func (lu *LU) raiseAttention(but *unitAttentions, asc uint16) {
	for a := range lu.nexuses {
		if a != but {
			a.add(asc)
		}
	}
}

// addNexus registers a nexus at the LU. Its first unit attention reports a power on or reset, as SAM-5 demands for a
// new nexus.
func (lu *LU) addNexus() *unitAttentions {
	a := &unitAttentions{}
	a.add(uint16(gotgt.ASC_POWERON_RESET))
	lu.mu.Lock()
	lu.nexuses[a] = struct{}{}
	lu.mu.Unlock()
	return a
}

func (lu *LU) removeNexus(a *unitAttentions) {
	lu.mu.Lock()
	delete(lu.nexuses, a)
	lu.mu.Unlock()
}
