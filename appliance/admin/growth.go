package admin

import (
	"context"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// watchGrowth records once a minute how full the pools of this node are, and what replicas and snapshots take of them.
// Every storage node does this, not only the leader.
func (b *Backend) watchGrowth(ctx context.Context) {
	if b.growth == nil || b.Cluster.Witness() {
		return
	}
	tick := time.NewTicker(time.Minute)
	defer tick.Stop()
	for {
		// The pools are looked at in a goroutine, because a disk may hang. The end of the node waits only a moment for
		// that.
		looked := make(chan struct{})
		go func() { defer close(looked); b.lookAtPools() }()
		select {
		case <-looked:
		case <-ctx.Done():
			select {
			case <-looked:
			case <-time.After(2 * time.Second):
			}
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

func (b *Backend) lookAtPools() {
	used, snapshots := map[ids.Pool]int64{}, map[ids.Pool]int64{}
	for _, p := range b.Pools.Open() {
		if p.Err == nil && p.Size > 0 {
			used[p.ID], snapshots[p.ID] = p.Size-p.Free, 0
		}
	}
	b.growth.Look(time.Now(), used)
	replicas := b.Node.Taken()
	for _, r := range replicas {
		snapshots[r.Pool] += r.Kept
	}
	b.own.Store(&ownSpace{replicas, snapshots})
}

// farAhead is for how many days ahead a forecast is shown. A longer one would be worth nothing.
const farAhead = 365

// daysLeft returns for how many days a pool has space if it fills by perDay bytes a day. -1 stands for more than
// farAhead.
func daysLeft(free, perDay int64) int64 {
	if perDay <= 0 || free/perDay > farAhead {
		return -1
	}
	return max(free, 0) / perDay
}
