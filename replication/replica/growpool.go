package replica

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/replication/poolfs"
)

const (
	// growEvery is how often a pool on a block device asks the kernel for the size of the device.
	growEvery = 2 * time.Second
	// growAgain is how long it waits after it has failed to grow, because a failure may cost unflushed writes.
	growAgain = 10 * time.Minute
)

// startGrowing makes a pool on a block device follow the size of the device, until the pool is closed. A pool in a
// directory needs nothing: its size is that of its file system.
func (p *pool) startGrowing(cfg Config) {
	d, onDevice := p.disk.(*poolDisk)
	if !onDevice || cfg.MayGrow == nil {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	var work sync.WaitGroup
	work.Go(func() { followDevice(ctx, d.fs, cfg.MayGrow, cfg.Log.With("pool", p.path)) })
	give := p.give
	p.give = func() error {
		cancel()
		work.Wait()
		return give()
	}
}

func followDevice(ctx context.Context, fs *poolfs.FS, may func() bool, log *slog.Logger) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		wait := growEvery
		if fs.CanGrow() && may() {
			was, _ := fs.Usage()
			if err := fs.Grow(); err != nil {
				log.Error("a pool could not grow with its device", "err", err)
				wait = growAgain
			} else {
				size, _ := fs.Usage()
				log.Info("a pool has grown with its device", "was", was, "bytes", size)
			}
		}
		timer.Reset(wait)
	}
}
