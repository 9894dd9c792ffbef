package admin

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/health/fullpool"
	"github.com/pmsapp/pmsapp/appliance/storage/classes"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// This file gathers the numbers from which package fullpool judges the space in the pools. Each node looks at its own
// disks once a minute (lookAtPools), and the leader asks all nodes for the results. So the numbers may be a little old.

// poolsSaid returns the pools of all nodes that answered.
func poolsSaid(said map[ids.Node][]api.Pool) (out []fullpool.Pool) {
	for node, pools := range said {
		for _, p := range pools {
			if id, err := ids.Parse(p.ID); err == nil {
				out = append(out, fullpool.Pool{Node: node, ID: ids.Pool(id), Path: p.Path, Size: p.Size, Free: p.Free,
					Failed: p.State != api.PoolOK, Doubtful: p.Warning != "", Class: p.Class,
					Rotates: p.Detected == catalog.HDD})
			}
		}
	}
	return out
}

// answered returns the pools that work, of all nodes that answered.
func answered(said map[ids.Node][]api.Pool) []fullpool.Pool {
	return slices.DeleteFunc(poolsSaid(said), func(p fullpool.Pool) bool { return p.Failed })
}

// spaceNow asks the nodes for their pools.
func (b *Backend) spaceNow(ctx context.Context) fullpool.Cluster {
	pools := answered(b.poolsOf(ctx, 2*time.Second))
	return fullpool.Cluster{State: b.Cluster.State(), Pools: pools, Used: b.usedSpace(), Now: time.Now()}
}

// recentSpace is like spaceNow, but uses what the nodes said for the latest status, if that is recent. Each question
// has a time limit.
func (b *Backend) recentSpace(ctx context.Context, st *catalog.State) fullpool.Cluster {
	said := b.said.get(st, func() answers { return b.askAll(ctx) })
	return fullpool.Cluster{State: st, Pools: answered(said.pools), Used: b.usedSpace(), Now: time.Now()}
}

// promisesNow asks the nodes for their pools. The deleted volume back counts as restored; it may be zero.
func (b *Backend) promisesNow(ctx context.Context, back ids.Volume) fullpool.Promises {
	said := b.poolsOf(ctx, 2*time.Second)
	used := b.usedWithTrash(ctx, answered(said))
	st := b.Cluster.State()
	return fullpool.Promises{State: st, Ratio: b.overSubscription(), Pools: poolsSaid(said),
		Have: used.Promised(st, back)}
}

// unlimited tells whether a call may promise any amount. over says that it asks for that, which a plugin does in vain:
// it would take from all others what the pools may promise.
func (b *Backend) unlimited(ctx context.Context, over bool) bool {
	return over && !api.CallerOf(ctx).IsPlugin() || b.overSubscription() <= 0
}

// limitsNow returns the limits for a command that promises more. over is as in unlimited.
func (b *Backend) limitsNow(ctx context.Context, over bool) []catalog.Limit {
	if b.unlimited(ctx, over) {
		return nil
	}
	return b.promisesNow(ctx, ids.Volume{}).Limits()
}

// Capacity implements api.Backend. Every host of a hypervisor's cluster calls it every few seconds. So it uses what
// the nodes said for the latest status, if that is recent.
func (b *Backend) Capacity(ctx context.Context, replicas int, word string) (api.Capacity, error) {
	replicas = cmp.Or(replicas, classes.UsualReplicas)
	if replicas > catalog.MaxReplicas {
		return api.Capacity{}, api.Errorf(api.ErrInvalid.In("replicas"), "", "replicas: %d is not 1 to %d", replicas,
			catalog.MaxReplicas)
	}
	class, err := classes.Read(cmp.Or(word, api.AnyClass), api.AnyClass)
	if err != nil {
		return api.Capacity{}, err
	}
	st, who := b.Cluster.State(), api.CallerOf(ctx)
	of := fullpool.Volumes{Replicas: replicas, Class: class, Prefix: who.Prefix}
	c := classes.Capacity(b.recentSpace(ctx, st), of)
	c.Class = word
	return withinQuotas(st, who, c), nil
}

// ownSpace is what this node found when it last looked at its disks.
type ownSpace struct {
	replicas    []replica.Taken
	snapshots   map[ids.Pool]int64 // bytes that are kept for snapshots in each pool
	used, sizes map[ids.Pool]int64 // bytes of each pool that works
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

// spaceLoop asks all nodes what their replicas take. It asks for the first time when this node becomes leader.
func (b *Backend) spaceLoop() base.Loop {
	var asked time.Time
	step := func(ctx context.Context) error {
		if time.Since(asked) < spaceEvery {
			return nil
		}
		asked = time.Now()
		said, _ := calls.AskStorage[[]replica.Taken](ctx, b.Cluster, 5*time.Second, "space")
		said[b.Cluster.Self()] = b.ownSpace()
		b.space.Store(new(fullpool.UsedFrom(said)))
		return nil
	}
	return base.Loop{Name: "used-space", Every: time.Second, While: base.Leading(b.Cluster),
		Begin: func() { asked = time.Time{} }, Step: step}
}

// usedSpace returns what is known of the replicas of all nodes. It returns nil while this node does not lead.
func (b *Backend) usedSpace() fullpool.Used {
	if s := b.space.Load(); s != nil && b.Leading() {
		return *s
	}
	return nil
}

// growthLoop records once a minute how full the pools of this node are, and what replicas and snapshots take of them.
// Every storage node does this, not only the leader.
func (b *Backend) growthLoop() base.Loop {
	return base.Loop{Name: "pool-growth", Every: time.Minute, AtOnce: true, Patience: 2 * time.Second,
		While: func() bool { return b.growth != nil && !b.Cluster.Witness() },
		Step:  func(context.Context) error { b.lookAtPools(); return nil }}
}

func (b *Backend) lookAtPools() {
	used, sizes, snapshots := map[ids.Pool]int64{}, map[ids.Pool]int64{}, map[ids.Pool]int64{}
	for _, p := range b.Pools.Open() {
		if p.Err == nil && p.Size > 0 {
			used[p.ID], sizes[p.ID], snapshots[p.ID] = p.Size-p.Free, p.Size, 0
		}
	}
	b.growth.Look(time.Now(), used)
	replicas := b.Node.Taken()
	for _, r := range replicas {
		snapshots[r.Pool] += r.Kept
	}
	b.own.Store(&ownSpace{replicas, snapshots, used, sizes})
}
