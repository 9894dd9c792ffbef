package appliance

import (
	"github.com/pmsapp/pmsapp/appliance/hosts/exports"
	"github.com/pmsapp/pmsapp/appliance/hosts/serving"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// applyHostFence makes sure that the targets know of a volume's last step back. The controller learns of its own
// commands without Changed, so it could otherwise serve the writes that have waited for a force.
func (l *leadership) applyHostFence(v catalog.Volume) {
	if v.HostFence.Index == 0 {
		return
	}

	l.exportMu.Lock()
	isApplied := l.exported != nil && l.exported.Index >= v.HostFence.Index
	l.exportMu.Unlock()

	if !isApplied {
		_ = l.applyExports() // Changed repeats it after an error, and logs that.
	}
}

// serveByKind starts to serve a volume as a share or as a LUN. A volume changes its kind while its mirror is open if it
// becomes a standby volume, or is promoted. The caller holds l.mu, and this node leads.
func (l *leadership) serveByKind(v catalog.Volume, dev block.Device) {
	if now, ok := l.node.cluster.State().Volumes[v.ID]; ok {
		v.Share = now.Share
	}
	was, isServed := l.asShare[v.ID]
	l.asShare[v.ID] = v.Share
	switch {
	case v.Share:
		if isServed && !was {
			l.node.offers.End(v.ID, serving.AsLeader)
		}
		l.openShareUnlessRollingBack(v, dev)
		return
	case was:
		l.node.shares.StopServing(v.ID)
	}
	l.serveUnlessRollingBack(v, dev)
}

// openShareUnlessRollingBack opens a share, or closes it during a rollback, because an open share writes to its volume
// even without clients. The caller holds l.mu, and this node leads.
func (l *leadership) openShareUnlessRollingBack(v catalog.Volume, dev block.Device) {
	l.rollingBack[v.ID] = l.node.cluster.State().Volumes[v.ID].Rollback != nil
	if l.rollingBack[v.ID] {
		l.node.shares.StopServing(v.ID)
		return
	}

	l.node.shares.Serve(v.ID, v.LastServed, dev)
}

// serveUnlessRollingBack starts to serve a volume to hosts. During a rollback to a snapshot, it holds their I/O instead
// (invariant 26), because the content is a mixture of old and new. The caller holds l.mu, and this node leads.
func (l *leadership) serveUnlessRollingBack(v catalog.Volume, dev block.Device) {
	// The catalog may have changed since the mirror was opened, so the volume is looked up again.
	if l.rollingBack[v.ID] = l.node.cluster.State().Volumes[v.ID].Rollback != nil; l.rollingBack[v.ID] {
		l.node.offers.End(v.ID, serving.AsLeader)
		l.node.offers.Wait(v.ID, v.LastServed, exports.Geometry(v))
		return
	}
	l.node.offers.Serve(v.ID, serving.ServiceOf(serving.AsLeader, v), dev, l.node.reservations.Store(v, l.node.cluster))
}

// followRollbacks compares all volumes that this leader serves with the catalog. For a volume that is being rolled
// back, it holds the I/O and has the controller continue the rollback. A volume whose rollback is complete is served
// again. If a volume to be rolled back is delegated, the controller first takes it back from its serving node. It
// also opens or closes the share of a volume that has changed its kind.
func (l *leadership) followRollbacks() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.leading {
		return
	}
	volumes := l.node.cluster.State().Volumes
	for id, m := range l.mirrors {
		if _, isRemote := m.(*remoteMirror); isRemote {
			continue
		}
		if v, ok := volumes[id]; ok && (v.Share != l.asShare[id] || l.rollingBack[id] != (v.Rollback != nil)) {
			l.serveByKind(v, m)
		}
		switch {
		case !l.rollingBack[id]:
		case l.node.shares.Uses(id): // Its last writes must not follow those of the rollback.
			l.wakeLoopSoon()
		default:
			l.node.controller.StartRollback(id)
		}
	}
}
