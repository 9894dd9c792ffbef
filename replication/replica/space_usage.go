package replica

import (
	"path/filepath"
	"slices"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// SpaceUsage says how many bytes of its pool a replica takes.
type SpaceUsage struct {
	Volume ids.Volume `json:"volume"`
	Pool   ids.Pool   `json:"pool"`
	Data   int64      `json:"data"` // the size of what hosts have written and not freed with UNMAP
	// Points has the size of each snapshot point's undo log, in bytes: the old data that was overwritten between this
	// point and the next one. It is nil if the sizes are not known.
	Points map[ids.ID]int64 `json:"cuts,omitzero"`
	// Undo is the total space for snapshot points. It includes space that is about to be freed, and deleted replicas
	// that are retained because clones read their points.
	Undo int64 `json:"kept"`
}

// SpaceUsage returns how much space the replicas of all pools take. It asks the disks for the sizes of files, and reads
// no file. If a disk hangs, SpaceUsage waits. A replica is left out if the disk does not tell how much its data takes.
// For a volume whose replica was deleted, it counts only what clones still read.
func (n *Store) SpaceUsage() []SpaceUsage { return n.spaceUsage(func(ids.Volume) bool { return true }) }

// SpaceUsageOf returns how much space the replicas of the given volumes take. Like SpaceUsage, it waits if a disk
// hangs.
func (n *Store) SpaceUsageOf(volumes []ids.Volume) []SpaceUsage {
	return n.spaceUsage(func(v ids.Volume) bool { return slices.Contains(volumes, v) })
}

func (n *Store) spaceUsage(wanted func(ids.Volume) bool) (all []SpaceUsage) {
	n.mu.Lock()
	pools := n.pools
	n.mu.Unlock()
	for _, p := range pools {
		for _, r := range p.all() {
			r.mu.Lock()
			t := SpaceUsage{Volume: r.spec.Volume, Pool: p.id}
			r.mu.Unlock()
			if !wanted(t.Volume) {
				continue
			}
			data, err := r.disk.AllocatedBytes(filepath.Join(r.dir, fileData))
			if err != nil {
				continue
			}
			t.Data = max(data-r.checksumLogBytes(), 0)
			t.Points, t.Undo = r.undoUsage()
			all = append(all, t)
		}
		all = p.addRetainedUsage(all)
	}
	return slices.DeleteFunc(all, func(t SpaceUsage) bool { return !wanted(t.Volume) })
}

// checksumLogBytes returns how much of the data file is no data. If the replica is being reopened, it does not wait.
func (r *replica) checksumLogBytes() int64 {
	if !r.use.TryRLock() {
		return 0
	}
	defer r.use.RUnlock()

	if r.sums == nil {
		return 0
	}

	return r.sums.LogBytes()
}

// undoUsage returns how much space the undo logs take, for each snapshot point and in all. If the replica is being
// reopened, it does not wait, and returns nil for the points.
func (r *replica) undoUsage() (points map[ids.ID]int64, all int64) {
	if !r.use.TryRLock() {
		return nil, 0
	}
	l := r.snapshots.logs.Load()
	r.use.RUnlock()
	points = map[ids.ID]int64{}
	if l == nil {
		return points, 0
	}
	for id, names := range l.Files() {
		sum := int64(0)
		for _, name := range names {
			// An error means that the file has just been removed.
			if n, err := r.disk.AllocatedBytes(filepath.Join(r.dir, name)); err == nil {
				sum += n
			}
		}
		all += sum
		if !id.IsZero() {
			points[id] = sum
		}
	}
	return points, all
}
