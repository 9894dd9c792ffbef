// Package corruption keeps track of the ranges of volumes and snapshots that no replica can read, and of the repairs
// that each pool needs. DESIGN.md says how.
package corruption

import (
	"context"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// Cluster is the part of *cluster.Cluster that a Tracker needs.
type Cluster interface {
	base.Leadership
	Propose(ctx context.Context, c catalog.Command) (catalog.Result, error)
}

// Snapshot is an open snapshot. *snapshot.Device implements it.
type Snapshot interface {
	block.Device
	ReadAvailable(ctx context.Context, b []byte, off int64) (unreadable []block.Extent, err error)
	Diff(ctx context.Context, base ids.ID, off, end int64, fn func(block.Extent) error) error
	Repair(ctx context.Context, ranges []block.Extent) error
	Close()
}

// Config has what a Tracker needs of its node.
type Config struct {
	Cluster     Cluster
	Replication Replication
}

// Replication gives access to the volumes that the leader serves.
type Replication interface {
	TakeFindings() []controller.Finding
	Mirrors() map[ids.Volume]controller.Mirror
	OpenSnapshot(catalog.Snapshot) (Snapshot, error)
}

// owner is what has a record of corruption: a snapshot, or else the volume itself.
type owner struct {
	volume   ids.Volume
	snapshot ids.ID
}

// Tracker records what the leader finds out about corrupt data. On other nodes it only reads the catalog. Its methods
// are safe for concurrent use.
type Tracker struct {
	cfg Config

	// recording is held while commands are proposed, so that an older record cannot overtake a newer one.
	recording sync.Mutex

	mu sync.Mutex // guards what follows
	// The fields unrecorded and unrecordedRepairs have the records that are newer than those of the catalog.
	unrecorded        map[owner]*catalog.Corruption
	unrecordedRepairs map[ids.Pool]*catalog.PoolRepairs
	watched           map[ids.Volume]*watch // the volumes that have corruption, or have had a failed read
	episodes          map[ids.Pool]*episode
	files             map[owner]fileList
}

// New returns the Tracker of a node. Its Loops have to be run as well.
func New(c Config) *Tracker {
	t := &Tracker{cfg: c}
	t.reset()

	return t
}

// Register implements subject.Subject.
func (t *Tracker) Register(r *subject.Registry) {
	r.AddLoops(t.Loops()...)
}

// Loops returns the leader's work. The checks have a loop of their own, because they may wait for slow disks.
func (t *Tracker) Loops() []base.Loop {
	leads := base.Leading(t.cfg.Cluster)

	return []base.Loop{
		{Name: "corruption", Every: time.Second, While: leads, Begin: t.reset, Step: t.collectAndRecord, End: t.reset},
		{Name: "corruption-checks", Every: time.Second, While: leads, Step: t.checkAll},
	}
}

// reset forgets all that is known only to a leader.
func (t *Tracker) reset() {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.unrecorded, t.unrecordedRepairs = map[owner]*catalog.Corruption{}, map[ids.Pool]*catalog.PoolRepairs{}
	t.watched, t.episodes, t.files = map[ids.Volume]*watch{}, map[ids.Pool]*episode{}, map[owner]fileList{}
}

// OfVolume returns what is known of a volume and of the snapshots that people can see.
func (t *Tracker) OfVolume(id ids.Volume) (out health.VolumeCorruption) {
	t.mu.Lock()
	defer t.mu.Unlock()

	st := t.cfg.Cluster.State() // An older state may lack a record that has just left t.unrecorded.
	v := st.Volumes[id]

	live := t.ofVolumeLocked(v)
	out.Live = t.withFilesLocked(owner{volume: v.ID}, live.OrNone())
	if tree := st.Trees[id]; tree != nil && len(out.Live.Unreadable) > 0 {
		out.Live.Unreadable = withFileData(tree, out.Live.Unreadable)
	}
	out.Kept = keptRanges(st.Snapshots[id], out.Live.Unreadable)
	if live == nil && v.Scrub != nil {
		out.UnlocatedBytes = v.Scrub.Unreadable
	}

	for i := range st.Snapshots[v.ID] {
		x := &st.Snapshots[v.ID][i]
		c := t.withFilesLocked(owner{v.ID, x.ID}, t.ofSnapshotLocked(st, x))
		if !x.Hidden && (len(c.Unreadable) > 0 || c.Differing > 0) {
			out.Snapshots = append(out.Snapshots, health.SnapshotCorruption{Name: x.Name, Corruption: c})
		}
	}

	return out
}

// OfSnapshot returns what is known of a snapshot.
func (t *Tracker) OfSnapshot(st *catalog.State, x catalog.Snapshot) health.Corruption {
	t.mu.Lock()
	defer t.mu.Unlock()

	return t.withFilesLocked(owner{x.Volume, x.ID}, t.ofSnapshotLocked(st, &x))
}

// ofVolumeLocked returns the record of a volume as the catalog will have it, or nil.
func (t *Tracker) ofVolumeLocked(v catalog.Volume) *catalog.Corruption {
	if newer := t.unrecorded[owner{volume: v.ID}]; newer != nil {
		return v.Corruption.Updated(*newer, nil)
	}

	return v.Corruption
}

// ofSnapshotLocked returns the record of a snapshot as the catalog will have it.
func (t *Tracker) ofSnapshotLocked(st *catalog.State, x *catalog.Snapshot) catalog.Corruption {
	newer := t.unrecorded[owner{x.Volume, x.ID}]
	switch {
	case len(x.CompleteIn) == 0 && st.Volumes[x.Volume].Foreign: // A restored catalog has not seen the replicas yet.
		return x.Corruption.OrNone()
	case newer != nil && len(x.CompleteIn) > 0:
		return *x.Corruption.Updated(*newer, st.Volumes[x.Volume].Corruption.OrNone().Accepted)
	}

	return x.KnownCorruption()
}
