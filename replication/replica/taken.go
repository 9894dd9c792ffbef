package replica

import (
	"path/filepath"
	"slices"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// Taken says how many bytes of its pool a replica takes.
type Taken struct {
	Volume ids.Volume `json:"volume"`
	Pool   ids.Pool   `json:"pool"`
	Data   int64      `json:"data"` // the size of what hosts have written and not freed with UNMAP
	// Cuts says how much old data is kept for each cut (the instant of a snapshot): the former bytes of everything
	// that has changed from this cut to the next one. It is nil if that is not known.
	Cuts map[ids.ID]int64 `json:"cuts,omitzero"`
	// Kept is everything that is kept for cuts, including what is about to be freed, and what is left of a deleted
	// replica because clones read its cuts.
	Kept int64 `json:"kept"`
}

// Taken returns how much space the replicas of all pools take. It asks the disks for the sizes of files, and reads no
// file. If a disk hangs, Taken waits. A replica is left out if the disk does not tell how much its data takes. Of a
// volume whose replica was deleted, there is only what clones still read.
func (n *Store) Taken() []Taken { return n.taken(func(ids.Volume) bool { return true }) }

// TakenOf does the same for the replicas of some volumes.
func (n *Store) TakenOf(volumes []ids.Volume) []Taken {
	return n.taken(func(v ids.Volume) bool { return slices.Contains(volumes, v) })
}

func (n *Store) taken(wanted func(ids.Volume) bool) (all []Taken) {
	n.mu.Lock()
	pools := n.pools
	n.mu.Unlock()
	for _, p := range pools {
		for _, r := range p.all() {
			r.mu.Lock()
			t := Taken{Volume: r.spec.Volume, Pool: p.id}
			r.mu.Unlock()
			if !wanted(t.Volume) {
				continue
			}
			data, err := r.disk.taken(filepath.Join(r.dir, fileData))
			if err != nil {
				continue
			}
			t.Data = data
			t.Cuts, t.Kept = r.takenByCuts()
			all = append(all, t)
		}
		all = p.takenByKept(all)
	}
	return slices.DeleteFunc(all, func(t Taken) bool { return !wanted(t.Volume) })
}

// takenByCuts returns how much space the undo logs take, for each cut and in all. If the replica is being opened anew,
// it does not wait, and returns nil for the cuts.
func (r *replica) takenByCuts() (cuts map[ids.ID]int64, all int64) {
	if !r.use.TryRLock() {
		return nil, 0
	}
	l := r.cuts.logs.Load()
	r.use.RUnlock()
	cuts = map[ids.ID]int64{}
	if l == nil {
		return cuts, 0
	}
	for id, names := range l.Files() {
		sum := int64(0)
		for _, name := range names {
			if n, err := r.disk.taken(filepath.Join(r.dir, name)); err == nil { // otherwise it has just been removed
				sum += n
			}
		}
		all += sum
		if !id.IsZero() {
			cuts[id] = sum
		}
	}
	return cuts, all
}
