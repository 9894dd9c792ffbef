package admin

import (
	"context"
	"time"

	"github.com/pmsapp/pmsapp/appliance/calls"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// This file measures how much of the pools is used by volumes and snapshots. Each node looks at its own disks once a
// minute (lookAtPools), and the leader asks all nodes for the results. So the numbers may be a little old. A number
// that is not known is absent, and never shown as 0.

// ownSpace is what this node found when it last looked at its disks.
type ownSpace struct {
	replicas  []replica.Taken
	snapshots map[ids.Pool]int64 // bytes that are kept for snapshots in each pool
}

// ownSpace returns what the replicas of this node take, or nil if that is not known yet.
func (b *Backend) ownSpace() []replica.Taken {
	if own := b.own.Load(); own != nil {
		return own.replicas
	}
	return nil
}

// spaceEvery is how often the leader asks all nodes what their replicas take.
const spaceEvery = 10 * time.Second

// watchSpace asks all nodes what their replicas take, while this node leads. It asks for the first time when the node
// becomes leader.
func (b *Backend) watchSpace(ctx context.Context) {
	calls.WhileLeading(ctx, b.Cluster, time.Second, func() *time.Time { return new(time.Time) }, func(
		ctx context.Context, asked *time.Time) {
		if !asked.IsZero() && time.Since(*asked) < spaceEvery {
			return
		}
		*asked = time.Now()
		said, _ := calls.AskStorage[[]replica.Taken](ctx, b.Cluster, 5*time.Second, "space")
		said[b.Cluster.Self()] = b.ownSpace()
		b.space.Store(new(joinSpace(said)))
	})
}

// usedSpace says how much of its pool each replica takes. Replicas on nodes that did not answer are missing.
type usedSpace map[replicaIn]replica.Taken

// replicaIn names a replica by its volume and its pool.
type replicaIn struct {
	volume ids.Volume
	pool   ids.Pool
}

func joinSpace(said map[ids.Node][]replica.Taken) usedSpace {
	out := usedSpace{}
	for _, list := range said {
		for _, t := range list {
			out[replicaIn{t.Volume, t.Pool}] = t
		}
	}
	return out
}

// usedSpace returns what is known of the replicas of all nodes. It returns nil while this node does not lead.
func (b *Backend) usedSpace() usedSpace {
	if s := b.space.Load(); s != nil && b.Leading() {
		return *s
	}
	return nil
}

// of returns how many bytes a volume uses, and how many are kept for its snapshots. The replicas in sync may differ in
// that, and the highest number counts. nil means that the number is not known.
func (s usedSpace) of(v catalog.Volume) (used, snapshots *int64) {
	for _, p := range v.InSync {
		t, known := s[replicaIn{v.ID, p.Pool}]
		if !known {
			continue
		}
		used = larger(used, t.Data)
		if t.Cuts != nil {
			snapshots = larger(snapshots, t.Kept)
		}
	}
	return used, snapshots
}

// bySnapshot returns how many bytes are kept for a snapshot. Of all pools that have the snapshot as a whole, the
// highest number counts. nil means that it is not known.
func (s usedSpace) bySnapshot(x catalog.Snapshot) (used *int64) {
	for _, p := range x.Whole {
		if n, known := s[replicaIn{x.Volume, p}].Cuts[x.ID]; known {
			used = larger(used, n)
		}
	}
	return used
}

// larger returns the larger one of two numbers. a is nil if there is no first number.
func larger(a *int64, b int64) *int64 {
	if a != nil && *a >= b {
		return a
	}
	return &b
}
