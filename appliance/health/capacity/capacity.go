package capacity

import (
	"cmp"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/spaceclaim"
)

// Volumes selects the kind of volumes for which Capacity computes the space.
type Volumes struct {
	Replicas int
	Class    string // their pool class; empty: they have none, and so may be in any pool
	Prefix   string // the common prefix of the volumes' names
}

// VolumeSpace is the usable capacity for a kind of volumes, in logical bytes (before replication).
type VolumeSpace struct {
	Size    int64 // how much the volumes could store if the pools were empty
	Free    int64 // how much hosts can still write to the volumes
	Largest int64 // what can be written to one new volume, each of whose replicas lies in one pool
	// Full says that one of the volumes has a replica in a full pool. Free is then 0, even if other pools have space,
	// because no free space must be reported while the writes of hosts fail.
	Full bool
}

// Capacity returns the usable capacity for the kind of volumes that w describes. Pools that are being drained are left
// out. The space of a node's pools is summed, because replicas move between these pools when one fills up.
func (c Cluster) Capacity(w Volumes) (r VolumeSpace) {
	var sizes, frees, largest []int64
	changes := c.pendingSpaceChanges()
	for _, n := range c.State.Nodes {
		var size, free, most int64
		for _, p := range c.Pools {
			if p.Node != n.ID {
				continue
			}
			counts := w.Class == "" || p.ClassIn(c.State) == w.Class
			r.Full = r.Full || p.IsFull() && p.Free+changes[p.ID] < fullBelow && c.holdsAnyOf(p, w, counts)
			if counts && takesReplicas(n, p) {
				left := p.writableAfter(changes[p.ID])
				size, free, most = size+max(p.Size, 0), free+left, max(most, left)
			}
		}
		sizes, frees, largest = append(sizes, size), append(frees, free), append(largest, most)
	}
	if slices.Sort(largest); len(largest) >= w.Replicas {
		r.Largest = largest[len(largest)-w.Replicas]
	}
	if r.Size = replicatedCapacity(sizes, w.Replicas); !r.Full {
		r.Free = replicatedCapacity(frees, w.Replicas)
	}
	return r
}

// ReplicasAtCreation returns with how many replicas a new volume would begin. They are fewer than it is to have if the
// pools for the others are offline. The sizes of these pools are not known.
func (c Cluster) ReplicasAtCreation(w Volumes) int {
	listed, working := map[ids.Node]bool{}, map[ids.Node]bool{}

	for _, n := range c.State.Nodes {
		for _, p := range n.Pools {
			if n.Draining || p.Draining || (w.Class != "" && c.State.ClassOf(p.ID) != w.Class) {
				continue
			}

			listed[n.ID] = true
			if slices.ContainsFunc(c.Pools, func(q Pool) bool { return q.ID == p.ID && !q.Failed }) {
				working[n.ID] = true
			}
		}
	}

	if len(listed) < w.Replicas || len(working) == 0 {
		return w.Replicas
	}

	return min(w.Replicas, len(working))
}

// checksumDivisor estimates the space for checksums as 1/256 of the data, which deliberately errs on the high side.
const checksumDivisor = 256

// writableBytes converts the free bytes of a pool to the bytes that hosts can still write. It subtracts the file
// system's own reserve (fullBelow) and the space for checksums.
func writableBytes(free int64) int64 { return max(free-fullBelow-free/checksumDivisor, 0) }

// writableAfter returns how many bytes hosts can write once the free space has changed. In a pool that a layer limits,
// the file system's reserve lies beyond the limit, and takes nothing from hosts.
func (p Pool) writableAfter(change int64) int64 {
	if p.IsLimited {
		change += fullBelow
	}

	return writableBytes(p.Free + change)
}

// holdsAnyOf tells whether pool p stores an in-sync replica of one of the volumes that w selects. The parameter counts
// is true if the pool has the class w.Class, or if w names no class. If w has a name prefix, which selects the volumes
// of one hypervisor storage, the class is ignored: the storage's class may have been changed since a volume was
// created.
func (c Cluster) holdsAnyOf(p Pool, w Volumes, counts bool) bool {
	for _, v := range c.State.Volumes {
		isMeant := w.Prefix != "" || counts && (w.Class != "" || v.Class == "")
		if isMeant && v.Hidden == nil && p.Has(v.InSync) && strings.HasPrefix(v.Name, w.Prefix) {
			return true
		}
	}
	return false
}

// pendingSpaceChanges returns by how many bytes the free space of each pool will change even if no host writes.
// Replicas that are still being copied will use more space. Deleted volumes will free space, if the cluster may purge
// the trash automatically.
func (c Cluster) pendingSpaceChanges() map[ids.Pool]int64 {
	out := map[ids.Pool]int64{}
	for _, r := range spaceclaim.Resyncs(c.State, c.Used) {
		out[r.Pool] -= r.Bytes
	}
	for _, t := range c.State.ReclaimableTrash() {
		if c.State.MayPurge(t, c.Now) != nil {
			continue
		}
		for _, r := range t.Volume.Replicas {
			out[r.Pool] += c.Used.AllocatedIn(t.Volume.ID, r.Pool)
		}
	}
	return out
}

// takesReplicas tells whether a pool may get new replicas: the catalog lists it, and neither the pool nor its node is
// being drained.
func takesReplicas(n catalog.Node, p Pool) bool {
	return !n.Draining && slices.ContainsFunc(n.Pools, func(q catalog.Pool) bool { return q.ID == p.ID && !q.Draining })
}

// replicatedCapacity returns the usable capacity of a set of nodes, given the space of each, if all data has n replicas
// on n different nodes. The space of a large node is usable only as far as the other nodes can store the other
// replicas.
func replicatedCapacity(space []int64, n int) int64 {
	space = slices.Clone(space)
	slices.SortFunc(space, func(a, b int64) int { return cmp.Compare(b, a) })
	var sum int64
	for _, s := range space {
		sum += s
	}
	most := sum / int64(n)
	// Each of the k largest nodes can store at most one replica of all data. So the other nodes must store the
	// remaining n-k replicas, which gives an upper bound for each k.
	for k := 1; k < n; k++ {
		if k > len(space) {
			return 0
		}
		sum -= space[k-1]
		most = min(most, sum/int64(n-k))
	}
	return most
}
