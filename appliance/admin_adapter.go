package appliance

import (
	"context"
	"maps"
	"time"

	"github.com/pmsapp/pmsapp/appliance/admin"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/appliance/hosts/serving"
	"github.com/pmsapp/pmsapp/appliance/network/links"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// The methods in this file give package admin and the subjects access to the node.
var _ admin.NodeControl = (*node)(nil)

// Tunables implements admin.NodeControl. It returns the reloadable settings, as last read from the configuration file.
func (n *node) Tunables() config.Reloadable {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.tunables
}

// CachedNodes implements admin.NodeControl. It returns the cluster's nodes from this node's cache of the catalog.
func (n *node) CachedNodes() (all []catalog.Node) {
	for _, k := range n.catalogCache.Get().Nodes {
		all = append(all, catalog.Node{ID: k.ID, Name: k.Name, Witness: k.Witness})
	}
	return all
}

// ApplyExports updates the iSCSI targets to the newest state of the catalog. Once it has returned, hosts can find each
// LUN that the catalog exports.
func (n *node) ApplyExports() error { return n.lead.applyExports() }

// Mirrors implements admin.NodeControl. It returns the mirrors of the volumes that this node serves. On the leader, it
// adds proxies for the mirrors that run on other nodes.
func (n *node) Mirrors() map[ids.Volume]controller.Mirror {
	all := map[ids.Volume]controller.Mirror{}
	for v, m := range n.server.Mirrors() {
		all[v] = m
	}
	maps.Copy(all, n.lead.openMirrors())
	return all
}

// MirrorOf returns the entry of one volume in Mirrors, or nil.
func (n *node) MirrorOf(v ids.Volume) controller.Mirror {
	if m := n.lead.openMirror(v); m != nil {
		return m
	}
	if m := n.server.Mirrors()[v]; m != nil {
		return m
	}
	return nil
}

// localMirrors returns the mirrors that run on this node.
func (n *node) localMirrors() map[ids.Volume]controller.Mirror {
	all := n.Mirrors()
	maps.DeleteFunc(all, func(_ ids.Volume, m controller.Mirror) bool {
		_, isRemote := m.(*remoteMirror)
		return isRemote
	})
	return all
}

// CloseVolumes gives up the virtual address, lets the I/O in flight finish, and stops serving the volumes. After that
// the nodes may be started again in any order.
func (n *node) CloseVolumes(ctx context.Context) {
	n.controller.SaveCursors()
	n.lead.close()
	n.closeSharesInOrder()
	serving.DrainAll(ctx, n.lead.openMirrors, n.controller.Status, // also the volumes that other nodes serve
		func(ctx context.Context, m map[ids.Volume]controller.Mirror) { serving.Drain(ctx, n.log, m) })
	n.controller.SaveProgress(lastMarksWait)
	n.controller.Follow()
	n.offers.EndAll(serving.AsLeader)
}

// Stop shuts the node down after 300 ms, so that pending responses can still be sent.
func (n *node) Stop() {
	n.setLeaving()
	n.stopOnce.Do(func() { time.AfterFunc(300*time.Millisecond, func() { close(n.stop) }) })
}

// Links implements admin.NodeControl.
func (n *node) Links() links.View { return n.links.View() }

// MachineFindings implements admin.NodeControl.
func (n *node) MachineFindings() warning.Findings { return n.machineCheck.get() }
