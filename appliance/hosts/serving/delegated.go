package serving

import (
	"context"
	"fmt"
	"sync"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/delegation"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// Delegated offers hosts the volumes that the leader has delegated to this node. Package delegation notifies it of
// their mirrors. A volume is offered as soon as this node's copy of the catalog says that this node serves it. By then
// the copy also contains all earlier commits, such as the SCSI reservations of hosts.
type Delegated struct {
	Server *delegation.Server // set before the first volume is delegated

	reservations *ReservationManager
	offers       *Offers
	opened       func(block.Device)
	closed       func(ids.Volume)

	// mu guards the fields below. It is also held during calls to the targets, which cannot deadlock, because none of
	// their callbacks takes it.
	mu    sync.Mutex
	open  map[ids.Volume]*delegatedVolume
	epoch uint64 // the newest one that delegation.Server was told
}

// delegatedVolume is a volume whose mirror is open.
type delegatedVolume struct {
	volume  catalog.Volume
	dev     block.Device
	offered bool // hosts can use it

	isolated bool // another node may serve it by now; see delegation.Observer
	// committed is the Raft index that this node's copy of the catalog must reach before the volume is offered to hosts
	// again. Offering it reads the recorded outcomes of COMPARE AND WRITE commands from that copy, so the copy must
	// contain them by then (invariant 18).
	committed uint64
}

// NewDelegated returns a Delegated without volumes. It calls the functions opened and closed when a mirror opens or
// closes.
func NewDelegated(r *ReservationManager, o *Offers, opened func(block.Device), closed func(ids.Volume)) *Delegated {
	return &Delegated{reservations: r, offers: o, opened: opened, closed: closed,
		open: map[ids.Volume]*delegatedVolume{}}
}

// Serving records that the mirror of a delegated volume is open. It offers the volume to hosts if this node's copy of
// the catalog already allows that. It implements delegation.Observer.
func (g *Delegated) Serving(v catalog.Volume, dev block.Device) {
	g.opened(dev)
	g.mu.Lock()
	defer g.mu.Unlock()
	now := g.open[v.ID]
	if now == nil {
		now = &delegatedVolume{}
		g.open[v.ID] = now
	}
	now.volume, now.dev = v, dev
	g.updateOffer(g.reservations.cluster.State(), now, true)
}

// Isolated withdraws a volume from hosts, because another node may serve it by now. It implements delegation.Observer.
func (g *Delegated) Isolated(v ids.Volume) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.open[v].isolated = true
	g.updateOffer(g.reservations.cluster.State(), g.open[v], false)
}

// Rejoined undoes Isolated. The volume is offered to hosts again once this node's copy of the catalog has reached the
// Raft index in the parameter committed. It implements delegation.Observer.
func (g *Delegated) Rejoined(v ids.Volume, committed uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.open[v].isolated, g.open[v].committed = false, committed
	g.updateOffer(g.reservations.cluster.State(), g.open[v], false)
}

// NotServing forgets a delegated volume whose mirror has closed, and pauses the I/O of its hosts. It implements
// delegation.Observer.
func (g *Delegated) NotServing(v ids.Volume, _ string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	old := g.open[v]
	if old == nil {
		return
	}
	delete(g.open, v)
	g.closed(v)
	g.reservations.ended.add(old.volume)
	g.offers.Pause(v, AsServer) // this leader or the next one will soon have the volume served again
}

// CatalogChanged is called when this node's copy of the catalog has changed.
func (g *Delegated) CatalogChanged() {
	st := g.reservations.cluster.State()
	g.mu.Lock()
	for _, v := range g.open {
		g.updateOffer(st, v, false)
	}
	g.reservations.ended.prune(st)
	isNewer := st.Epoch > g.epoch
	g.epoch = st.Epoch
	g.mu.Unlock()
	if isNewer {
		g.Server.EndEpochsBefore(peer.Epoch(st.Epoch)) // without mu, since it may call NotServing
	}
}

// updateOffer offers a volume to hosts, or withdraws it, according to the catalog. If the argument `again` is true, the
// targets get the device even if nothing else has changed. The caller holds mu.
func (g *Delegated) updateOffer(st *catalog.State, v *delegatedVolume, again bool) {
	serves := v.isUsable(st)
	if serves == v.offered && !again {
		return
	}
	if v.offered = serves; !serves {
		if v.isolated {
			g.reservations.ended.add(v.volume)
		}
		g.offers.Pause(v.volume.ID, AsServer)
		return
	}
	g.reservations.ended.forget(v.volume.ID)
	g.offers.Serve(v.volume.ID, ServiceOf(AsServer, v.volume), v.dev,
		g.reservations.Store(v.volume, delegatedCatalog{g.reservations.cluster, g.Server, v.volume.ID}))
}

// isUsable reports whether hosts may use the volume, if this node's copy of the catalog is st.
func (v *delegatedVolume) isUsable(st *catalog.State) bool {
	return !v.isolated && st.Index >= v.committed && isOffered(st, v.volume)
}

// isOffered reports whether hosts may use a volume. The record v is from the time at which this node began to serve the
// volume. The catalog state st must show that neither a new epoch nor a new period of serving has begun since. While
// the volume is being rolled back to a snapshot, no host may use it (invariant 26).
func isOffered(st *catalog.State, v catalog.Volume) bool {
	now := st.Volumes[v.ID]
	return st.Epoch == v.LastServed && now.LastServed == v.LastServed && now.Servings == v.Servings &&
		now.Rollback == nil
}

// awaitService waits until this node's copy of the catalog lists the service (period of serving) that v describes, or a
// later one. The leader's request to serve the volume can arrive through a third node while Raft does not reach this
// node. Without the wait, this node would open a mirror that it never offers to hosts, and the leader would not move
// the volume to another node.
func awaitService(ctx context.Context, p *catalogWatch, state func() *catalog.State, v catalog.Volume) error {
	has := func() bool { return !ServiceOf(AsServer, state().Volumes[v.ID]).isBefore(ServiceOf(AsServer, v)) }
	if err := p.await(ctx, has); err != nil {
		return fmt.Errorf("the node's copy of the catalog does not say yet that it serves the volume: %w", err)
	}
	return nil
}
