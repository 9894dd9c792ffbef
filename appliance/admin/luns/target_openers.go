package luns

import (
	"context"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/panicguard"
)

const (
	// RecordOpenerMethod asks the leader to record that a host has opened the disk behind a reused target.
	RecordOpenerMethod cluster.Method[catalog.OpenTarget, struct{}] = "open-target"
	// recordOpenerTimeout is how long RecordOpener keeps retrying. It is below the 20 s that Linux waits for the answer
	// to its first INQUIRY.
	recordOpenerTimeout = 15 * time.Second
	recordOpenerPause   = 200 * time.Millisecond
)

// RecordOpener implements targets.Config.Record. It has the leader record in the catalog that a host has opened a
// disk that it had to open. It works in the background, and passes the outcome to the function done.
func (b *Backend) RecordOpener(disk ids.Volume, fence uint64, o targets.Opener, done func(error)) {
	panicguard.Go(b.Log, func() error { // ends after recordOpenerTimeout
		err := panicguard.ErrPanic
		defer func() { done(err) }()
		ctx, cancel := context.WithTimeout(context.Background(), recordOpenerTimeout)
		defer cancel()
		open := catalog.OpenTarget{Disk: ids.ID(disk), Opener: catalog.Opener(o), Fence: fence}
		await.Every(ctx, recordOpenerPause, func() bool {
			if b.Cluster.IsLeader() {
				_, err = b.HandleRecordOpener(ctx, open)
			} else {
				_, err = cluster.CallLeader(ctx, b.Cluster, RecordOpenerMethod, open)
			}
			return err == nil
		})
		return nil
	})
}

func (b *Backend) HandleRecordOpener(ctx context.Context, open catalog.OpenTarget) (struct{}, error) {
	_, _, err := calls.Propose(ctx, b.Cluster, catalog.Command{Body: open}, nil)
	return struct{}{}, err
}
