package appliance

import (
	"context"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/appliance/hosts/exports"
	"github.com/pmsapp/pmsapp/appliance/hosts/serving"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/appliance/schedules"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/await/tick"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// leadership observes the cluster and the controller, and starts or stops serving volumes to hosts according to what
// they report. Its methods do not block. Only the loop in the method run moves the virtual address. That loop is
// level-triggered: it compares the present state with the wanted one, so it cannot miss a report.
type leadership struct {
	node *node // fully initialized once the channel ready is closed

	wake    chan struct{} // wakes the method run; buffers one signal
	ready   chan struct{} // closed when the node has started completely; the observer methods wait for that
	stopped chan struct{} // closed when the node stops; ends the wait in awaitReady

	atFloor    chan struct{} // closed when the catalog is at catalog.Floor, and the node is ready
	reachFloor func()        // closes atFloor; may be called again

	coldStart coldStart

	// isLoopDue makes the method run do at its next tick what it does when it is woken. Changes of single replicas set
	// it, because there may be some for each volume.
	isLoopDue atomic.Bool
	needsTick chan struct{} // signals that isLoopDue was set; buffers one signal

	exportMu sync.Mutex     // held while the targets are updated to the newest state of the catalog; guards exported
	exported *catalog.State // the newest state that the targets are known to agree with; nil: there is none

	// mu guards the fields below. It is also held while the targets are told to serve a volume or to hold its I/O.
	// The method Follows first clears the field leading under mu, so the targets get no such instruction after the
	// leadership has ended. No callback of the targets takes mu, so this cannot deadlock.
	mu      sync.Mutex
	leading bool
	closing bool // the node is stopping, and must not take the virtual address
	// The open mirrors. Those of volumes that other nodes serve are *remoteMirror.
	mirrors        map[ids.Volume]controller.Mirror
	openSnapshots  map[ids.Volume]servedSnapshot // the snapshots that hosts can read
	snapshotCloses sync.WaitGroup                // waits for snapshots that are being closed
	rollingBack    map[ids.Volume]bool           // the volumes in mirrors that are being rolled back
	asShare        map[ids.Volume]bool           // the volumes in mirrors that are served as shares
	delegated      map[ids.Volume]bool           // volumes whose latest server in this epoch is another node
}

func newLeadership(n *node) *leadership {
	atFloor := make(chan struct{})

	return &leadership{node: n, atFloor: atFloor, reachFloor: sync.OnceFunc(func() { close(atFloor) }),
		wake: make(chan struct{}, 1), needsTick: make(chan struct{}, 1),
		ready: make(chan struct{}), stopped: make(chan struct{}),
		mirrors: map[ids.Volume]controller.Mirror{}, openSnapshots: map[ids.Volume]servedSnapshot{},
		rollingBack: map[ids.Volume]bool{}, delegated: map[ids.Volume]bool{}, asShare: map[ids.Volume]bool{}}
}

// awaitReady waits until the node has started completely. It returns false if the node stopped before that.
func (l *leadership) awaitReady() bool {
	select {
	case <-l.ready:
		return true
	case <-l.stopped:
		return false
	}
}

// hasReachedFloor tells whether the catalog is at the floor. If so, it lets the start of the node go on.
func (l *leadership) hasReachedFloor() bool {
	is := l.node.cluster.State().IsAtFloor()
	if is {
		l.reachFloor()
	}

	return is
}

// wakeLoop makes the loop in the method run check the state again now. It does not block.
func (l *leadership) wakeLoop() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// wakeLoopSoon makes the loop in the method run check the state at its next tick. It does not block.
func (l *leadership) wakeLoopSoon() {
	if l.isLoopDue.Swap(true) {
		return
	}

	select {
	case l.needsTick <- struct{}{}:
	default:
	}
}

// Leads implements cluster.Observer. It is called when this node becomes the leader, and tells the controller to begin
// the take-over.
func (l *leadership) Leads() {
	if !l.awaitReady() || l.node.refusesCatalog() {
		return
	}
	l.mu.Lock()
	l.leading = true
	l.mu.Unlock()
	l.node.io.TookOver(l.node.cluster.LastContact(), slices.Collect(maps.Keys(l.node.cluster.State().Volumes))...)
	l.node.shares.Lead(true)
	l.node.homes.Wake()
	l.beginTakeOver()
	l.node.runner.Recheck()
	l.wakeLoop()
}

// beginTakeOver tells the controller that this node leads. Its take-over goes on in controller/takeover.go. After a
// cold start of a site that has a standby, that is asked first whether it was promoted, or both sites would serve.
func (l *leadership) beginTakeOver() {
	switch n := l.node; {
	case n.replicas.WasFenced():
		n.controller.Lead()
	case n.cluster.State().Pairing.AsksAtStart():
		l.askStandbyThenLead()
	default:
		n.controller.LeadFirst()
	}
}

// Follows implements cluster.Observer. It is called when this node stops being the leader, and closes the sessions of
// hosts at once. Their outstanding commands are left to the next leader. Nodes to which this leader has delegated
// volumes keep serving them until the next leader fences those nodes.
func (l *leadership) Follows() {
	if !l.awaitReady() {
		return
	}
	l.mu.Lock()
	l.leading = false
	clear(l.delegated)
	l.mu.Unlock()
	l.coldStart.abandon()
	l.node.opener.StopLeading() // before the controller closes its mirrors
	l.node.controller.Follow()
	l.node.offers.EndAll(serving.AsLeader)
	l.node.shares.Lead(false)
	l.node.shares.Drop(targets.ErrNotServed)
	l.node.homes.Wake()
	l.node.hooks.notifyChanged()
	l.node.runner.Recheck()
	l.wakeLoop()
}

// Changed implements cluster.Observer. After a change of the catalog, it updates the iSCSI targets and notifies the
// other parts of the node.
func (l *leadership) Changed() {
	if !l.awaitReady() || l.node.refusesCatalog() || !l.hasReachedFloor() {
		return
	}
	l.node.replicas.StopAtReserve(schedules.StoppedAtReserve(l.node.cluster.State()))
	l.node.homes.Wake()
	if l.areTargetsCurrent() {
		l.wakeLoopSoon()
	} else {
		if err := l.applyExports(); err != nil {
			l.node.log.Error("the exports in the catalog cannot all be offered to hosts", "err", err)
		}
		defer l.wakeLoop()
	}
	l.node.reservations.CatalogChanged()
	l.node.delegated.CatalogChanged()
	l.node.timeouts.Apply()
	l.node.controller.ViewChanged()
	l.node.hooks.notifyChanged()
	l.node.runner.Recheck()
	if backups := l.node.catalogBackups; backups != nil {
		backups.CatalogChanged()
	}
}

// areTargetsCurrent reports whether the catalog has changed in nothing that the targets show, since they were updated.
func (l *leadership) areTargetsCurrent() bool {
	l.exportMu.Lock()
	defer l.exportMu.Unlock()
	st := l.node.cluster.State()
	if l.exported == nil || !exports.AreSame(l.exported, st) {
		return false
	}
	l.exported = st
	return true
}

// applyExports updates the targets to the newest state of the catalog. The state is read while the mutex exportMu is
// held: otherwise a slow caller could bring back an export that a faster one has already removed.
func (l *leadership) applyExports() error {
	l.exportMu.Lock()
	defer l.exportMu.Unlock()
	st := l.node.cluster.State()
	hosts, mapped := exports.MappedHosts(st)
	// The status warns of the exports that are left out because their names collide.
	own, _ := targets.SplitByTargetOwner(exports.VolumeTargets(st))
	defer l.followRollbacks()
	defer l.serveSnapshots(st)
	err := l.node.targets.Apply(append(own, exports.Snapshots(st)...), hosts, mapped)
	if l.exported = st; err != nil {
		l.exported = nil // the next change tries again
	}
	return err
}

// LivenessChanged implements cluster.Observer. It tells the controller that node n is alive, or is suspected to have
// failed.
func (l *leadership) LivenessChanged(n ids.Node, is cluster.Liveness) {
	if !l.awaitReady() {
		return
	}
	if is == cluster.Alive {
		l.node.controller.Alive(n)
	} else {
		l.node.controller.Suspect(n)
	}
}

// Copied implements cluster.Observer. It records the event that a copy of this machine, which runs at addr, has asked
// for this node's identity and was refused.
func (l *leadership) Copied(addr string) {
	if l.awaitReady() {
		l.node.events.Add(event.Event{Kind: event.CopyRefused, Node: l.node.cluster.Self(),
			Args: event.Args{Address: addr}})
	}
}

// Failed implements cluster.Observer. It stops the node with err, or restarts the node if it is superseded.
func (l *leadership) Failed(err error) { l.node.fail(restartIfSuperseded(err)) }

// Serving implements controller.Observer. It is called when the mirror of a volume is open, and offers the volume to
// hosts. If the mirror runs on another node, it pauses the volume's I/O on this node instead.
func (l *leadership) Serving(v catalog.Volume, dev block.Device) {
	l.applyHostFence(v)
	l.mu.Lock()
	if m, ok := dev.(controller.Mirror); ok {
		l.mirrors[v.ID] = m
	}
	_, isRemote := dev.(*remoteMirror)
	switch {
	case !l.leading: // Follows was called meanwhile, and a call of NotServing will follow
	case isRemote:
		l.delegated[v.ID] = true
		// I/O is held here until the catalog sends the hosts to the other node
		l.node.offers.Pause(v.ID, serving.AsLeader)
	default:
		delete(l.delegated, v.ID)
		l.serveByKind(v, dev)
	}
	l.mu.Unlock()
	if !isRemote { // the other node applies its own hold timeout
		l.node.timeouts.ApplyHold(dev)
	}
	l.wakeLoop()
}

// NotServing implements controller.Observer. It is called when a volume is no longer served. If this node still leads,
// it pauses the hosts' I/O to the volume. Otherwise it stops offering the volume.
func (l *leadership) NotServing(v ids.Volume, _ string) {
	l.mu.Lock()
	if isRemote, is := l.mirrors[v].(*remoteMirror); is {
		l.node.io.Of(v).ClosedBefore(isRemote.Silence())
	} else if l.mirrors[v] != nil {
		l.node.io.Of(v).Closed()
	}
	delete(l.mirrors, v)
	delete(l.rollingBack, v)
	delete(l.asShare, v)
	if l.leading {
		l.node.offers.Pause(v, serving.AsLeader)
	} else {
		l.node.offers.End(v, serving.AsLeader)
	}
	l.mu.Unlock()
	if l.node.cluster.State().Volumes[v].Share {
		l.node.shares.Drop(targets.ErrNotServed)
	}
	l.node.shares.StopServing(v)
	l.wakeLoop()
}

// Event implements controller.Observer. It adds an event of the controller to the event log.
func (l *leadership) Event(e controller.LogEvent) {
	l.node.events.Add(e.Event)
	switch e.Kind {
	case event.ResyncStarted, event.ResyncDone, event.ResyncFailed, event.MemberAdded, event.Scrubbed,
		event.ReplicaAdded, event.ReplicaRemoved, event.ReplicaDeleted:
		return // these come for all volumes in a row, and never mean that hosts have to wait
	}
	l.node.outages.Changed()
	l.wakeLoop()
}

// openMirrors returns the mirrors of the volumes that are being served.
func (l *leadership) openMirrors() map[ids.Volume]controller.Mirror {
	l.mu.Lock()
	defer l.mu.Unlock()
	out := map[ids.Volume]controller.Mirror{}
	maps.Copy(out, l.mirrors)
	return out
}

// openMirror returns the mirror of a volume, or nil if the volume is not being served.
func (l *leadership) openMirror(v ids.Volume) controller.Mirror {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mirrors[v]
}

// wasDelegated reports whether the latest server of a volume in this epoch is another node than this leader.
func (l *leadership) wasDelegated(v ids.Volume) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.delegated[v]
}

// close makes this node release the virtual address and not take it again, because the node is stopping.
func (l *leadership) close() {
	l.mu.Lock()
	l.closing = true
	l.mu.Unlock()
	l.wakeLoop()
}

// isClosing reports whether close was called.
func (l *leadership) isClosing() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.closing
}

// The method run checks the state at these intervals, in case a change was not announced.
const (
	leaderTick = 200 * time.Millisecond // on the leader, and after wakeLoopSoon
	idlePause  = 2 * time.Second        // otherwise
)

// run keeps the virtual address on the leader. It takes the address only when this node either serves or holds (queues)
// the SCSI commands for every LUN at that address. So a host that uses the virtual address never gets NOT READY, which
// some hosts treat as a failure. The same loop also watches the links to the other nodes.
func (l *leadership) run(ctx context.Context) {
	var work sync.WaitGroup
	defer work.Wait()
	work.Go(func() {
		s := &l.node.sockets
		l.node.links.Run(ctx, slices.Concat(s.portals, s.nfs.Streams(), []net.Listener{s.api}))
	})
	ticker, idle := tick.New(leaderTick), tick.New(idlePause)
	for {
		l.mu.Lock()
		want := l.leading && !l.closing
		l.mu.Unlock()

		var ticks <-chan time.Time
		if want || l.isLoopDue.Load() {
			ticks = ticker.Next()
		}

		if want && !l.coversAllLUNs() {
			l.holdUnservedLUNs()
			want = l.coversVirtualLUNs() && l.node.cluster.State().Leader == l.node.cluster.Self()
		}
		l.node.virtual.Apply(want)
		select {
		case <-ctx.Done():
			l.node.virtual.Apply(false)
			l.closeSnapshots()
			l.coldStart.close()
			return
		case <-l.wake:
		case <-l.needsTick:
			continue
		case <-idle.Next():
			continue
		case <-ticks:
			if !l.isLoopDue.Swap(false) {
				continue
			}
		}
		l.serveSnapshots(l.node.cluster.State())
		l.followRollbacks()
	}
}

// coversAllLUNs reports whether this node either serves each LUN or holds its I/O. LUNs that other nodes serve do not
// count. The result is false while any LUN is merely paused, because holdUnservedLUNs still has to check whether that
// LUN's I/O must be held for longer.
func (l *leadership) coversAllLUNs() bool {
	var elsewhere map[ids.Volume]bool // nil while the leader serves all volumes
	l.mu.Lock()
	for v, m := range l.mirrors {
		if _, isRemote := m.(*remoteMirror); isRemote {
			if elsewhere == nil {
				elsewhere = map[ids.Volume]bool{}
			}
			elsewhere[v] = true
		}
	}
	l.mu.Unlock()
	return l.node.targets.ReadyExcept(func(v ids.Volume) bool { return elsewhere[v] }) &&
		!l.node.targets.HasPausedUnit()
}

// coversVirtualLUNs reports whether every LUN that hosts use at the virtual address can accept SCSI commands on this
// node. LUNs that other nodes serve, or are about to serve, are ignored.
func (l *leadership) coversVirtualLUNs() bool {
	l.mu.Lock()
	isRemote := maps.Clone(l.delegated)
	l.mu.Unlock()
	st := l.node.cluster.State()
	return l.node.targets.ReadyExcept(func(v ids.Volume) bool {
		return isRemote[v] || isServedElsewhereByMultipath(st,
			v)
	})
}

// isServedElsewhereByMultipath reports whether a volume has a preferred serving node, and all its hosts use multipath
// to the nodes' own portals. No host waits for such a volume at the virtual address.
func isServedElsewhereByMultipath(st *catalog.State, v ids.Volume) bool {
	return !st.Volumes[v].PreferredServer().IsZero() && st.PathsOf(v) == catalog.PathsNodes
}

// holdUnservedLUNs makes the LUNs of volumes that this leader cannot serve hold their I/O (invariant 5).
func (l *leadership) holdUnservedLUNs() {
	st := l.node.controller.Status()
	if !st.Leading || st.Epoch == 0 {
		return
	}
	volumes := l.node.cluster.State().Volumes
	for _, v := range st.Volumes {
		if v.State == controller.Waits || v.State == controller.NeedsForce {
			if cv, ok := volumes[v.Volume]; ok && !cv.Share {
				l.mu.Lock()
				if l.leading { // the leadership may have ended meanwhile
					l.node.offers.Wait(v.Volume, uint64(st.Epoch), exports.Geometry(cv))
				}
				l.mu.Unlock()
			}
		}
	}
}
