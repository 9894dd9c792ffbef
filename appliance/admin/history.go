package admin

import (
	"context"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/monitor/history"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file gives package history what it needs of the node.

func newHistory(b *Backend) *history.Keeper {
	return history.New(history.Config{State: b.Config.State, Cluster: b.Cluster, Read: b.readMeters, Show: shownEvent,
		Now: func() time.Time { return b.NFS.Now() }, Log: b.Log})
}

// readMeters returns what this node has counted, and what it found when it last looked at its pools. It asks no disk,
// so the history goes on while one hangs.
func (b *Backend) readMeters() history.Readings {
	r := history.Readings{VolumeIO: b.Counts.Counted(), PoolIO: b.Node.PoolIO()}
	own := b.own.Load()
	if own == nil {
		return r
	}
	r.Replicas, r.PoolSpace = own.replicas, map[ids.Pool]history.Space{}
	for id, size := range own.sizes {
		r.PoolSpace[id] = history.Space{Size: size, Used: own.used[id], Snapshots: own.snapshots[id]}
	}
	return r
}

func (b *Backend) historySample(ctx context.Context, seen map[ids.Node]uint64) (history.Sample, error) {
	return b.history.Sample(ctx, seen)
}

func (b *Backend) historyFrames(ctx context.Context, have []byte) ([][]byte, error) {
	return b.history.Frames(ctx, have)
}

func (b *Backend) historyPoints(ctx context.Context, q history.Question) (api.History, error) {
	return b.history.Points(ctx, q)
}
