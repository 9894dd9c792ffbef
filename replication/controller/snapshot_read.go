package controller

import (
	"cmp"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	reader "github.com/pmsapp/pmsapp/replication/snapshot"
)

// defaultHold is how long a read of a snapshot waits for a node that is offline, if the configuration does not say.
const defaultHold = 30 * time.Second

// OpenSnapshot returns a device that reads a snapshot, as long as this node serves its volume. The caller must close
// the device. An open device costs nothing while it is not read. The error is ErrNotServed if this node does not
// serve the volume. A read protects the snapshot from being deleted for space, for a while even after Close.
func (r *Controller) OpenSnapshot(x catalog.Snapshot) (*reader.Device, error) {
	if x.By == catalog.ByStandby {
		return r.openProtected(x, &readTracker{isCopy: true, linger: standbyProtection})
	}

	return r.openProtected(x, &readTracker{linger: readProtection})
}

// OpenSnapshotForBackup is OpenSnapshot for a reader that is done when it closes the device.
func (r *Controller) OpenSnapshotForBackup(x catalog.Snapshot) (*reader.Device, error) {
	return r.openProtected(x, &readTracker{isCopy: x.BackupTo != ids.ID{}})
}

func (r *Controller) openProtected(x catalog.Snapshot, tracker *readTracker) (*reader.Device, error) {
	tracker.step, tracker.snapshot = r.step, x.ID

	return r.openSnapshot(x, tracker, func() []ids.Node { return r.snapshotReadNodes(x.Volume, x.ID, false) })
}

// OpenSnapshotForCheck is OpenSnapshot for a reader that follows up findings. Its reads cause no findings, do not
// protect the snapshot, and count a block as unreadable if only an absent replica may have it.
func (r *Controller) OpenSnapshotForCheck(x catalog.Snapshot) (*reader.Device, error) {
	cfg, err := r.snapshotConfig(x, func() []ids.Node { return r.snapshotReadNodes(x.Volume, x.ID, false) })
	if err != nil {
		return nil, err
	}

	cfg.SkipsAbsent = true

	return reader.Open(cfg), nil
}

// openSnapshot returns a device that reads the snapshot x from the nodes that the function nodes returns. The observer
// may be nil. The error is ErrNotServed if the volume has no open mirror.
func (r *Controller) openSnapshot(x catalog.Snapshot, observer reader.Observer,
	nodes func() []ids.Node) (*reader.Device, error) {
	cfg, err := r.snapshotConfig(x, nodes)
	if err != nil {
		return nil, err
	}

	cfg.Observer, cfg.Hold = observer, cmp.Or(r.d.Tunables.Hold, defaultHold)
	cfg.ReadFailed = func(at block.Extent) {
		r.findings.add(Finding{Kind: SnapshotReadFailed, Volume: x.Volume, Snapshot: x.ID, Range: at})
	}

	return reader.Open(cfg), nil
}

// snapshotConfig returns what all devices that read the snapshot x have in common.
func (r *Controller) snapshotConfig(x catalog.Snapshot, nodes func() []ids.Node) (reader.Config, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	h := r.mirrors[x.Volume]
	if h == nil || h.m == nil || h.closed {
		return reader.Config{}, ErrNotServed
	}
	g := h.m.Geometry()
	g.Size, g.Padding, g.Volatile, g.Losses = x.Size, x.Padding, false, 0
	return reader.Config{Volume: x.Volume, Point: x.ID, Geometry: g, Live: h.m, Nodes: nodes,
		Members:  func() []ids.Node { return r.snapshotReadNodes(x.Volume, x.ID, true) },
		Sessions: &epochSessions{r: r, epoch: h.epoch}}, nil
}

// snapshotReadNodes lists the nodes that have a replica of a volume, or, if the parameter members is true, only those
// whose replica is in sync. Nodes that have the complete snapshot, according to the catalog, come first; among these,
// this node comes first.
func (r *Controller) snapshotReadNodes(v ids.Volume, point ids.ID, members bool) []ids.Node {
	view := r.d.Catalog.View()
	volume, found := volumeIn(view, v)
	if !found {
		return nil
	}
	x, _ := snapshotIn(view, v, point)
	places := volume.Replicas
	if members {
		places = volume.InSync
	}
	places = slices.Clone(places)
	rank := func(p catalog.Place) (n int) {
		if !slices.Contains(x.CompleteIn, p.Pool) {
			n += 2
		}
		if p.Node != r.d.Self {
			n++
		}
		return n
	}
	slices.SortStableFunc(places, func(a, b catalog.Place) int { return rank(a) - rank(b) })
	nodes := make([]ids.Node, len(places))
	for i, p := range places {
		nodes[i] = p.Node
	}
	return nodes
}

// volumeIn finds a volume in a view of the catalog.
func volumeIn(view *catalog.View, v ids.Volume) (catalog.Volume, bool) {
	i, found := slices.BinarySearchFunc(view.Volumes, v, func(a catalog.Volume, v ids.Volume) int {
		return slices.Compare(a.ID[:], v[:])
	})
	if !found {
		return catalog.Volume{}, false
	}
	return view.Volumes[i], true
}

// snapshotIn finds a snapshot of a volume in a view of the catalog.
func snapshotIn(view *catalog.View, v ids.Volume, id ids.ID) (catalog.Snapshot, bool) {
	i := slices.IndexFunc(view.Snapshots[v], func(x catalog.Snapshot) bool { return x.ID == id })
	if i < 0 {
		return catalog.Snapshot{}, false
	}
	return view.Snapshots[v][i], true
}
