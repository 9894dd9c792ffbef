package replica

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/replication/poolfs"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

const (
	// growEvery is how often a pool on a block device asks the kernel for the size of the device.
	growEvery = 2 * time.Second
	// checkEvery is how often a pool on a block device checks that its superblock and its partition table are intact.
	checkEvery = 3 * growEvery
	// checkBackoff is the pause before the next check of the device, if a flush has failed during a check. It is long
	// because each failed flush may lose unflushed writes.
	checkBackoff = 10 * time.Minute
	// checkpointEvery is how often the log is written again from memory, which undoes bit rot in it.
	checkpointEvery = 24 * time.Hour
)

// errErased is the error of a pool whose files another program has overwritten while it was open.
var errErased = fmt.Errorf("%w: another program has overwritten the data of the pool", ErrCorrupt)

// errShrunk is the error of an open pool whose device has shrunk.
var errShrunk = errors.New("the disk is smaller than the pool on it")

// Overwrite says what other programs have done to the device of an open pool.
type Overwrite struct {
	Repaired time.Time // when the pool last repaired its superblock or partition table; zero: never
	Foreign  string    // what another program has there now, which the pool leaves alone: "a partition"; or ""
}

// deviceWatch monitors the device of an open pool. It repairs the superblock and the partition table if another program
// overwrites them, writes a partition table on a whole disk that lacks one, and grows the pool when the device grows.
type deviceWatch struct {
	disk   *vfs.BlockDisk
	cfg    Config
	log    *slog.Logger
	found  atomic.Pointer[Overwrite] // nil until the first check
	shrunk atomic.Pointer[time.Time] // since when the device is smaller than the pool; nil: it is not

	hasGrown *atomic.Bool // is set when the pool grows

	repairs      uint64    // what FS.Repairs returned at the last check
	checkpointed time.Time // when the pool was opened, or step last asked for a checkpoint
}

// startWatching runs a deviceWatch until the pool is closed. A pool in a directory needs none.
func (p *pool) startWatching(cfg Config) {
	d, onDevice := p.disk.(*vfs.BlockDisk)
	if !onDevice {
		return
	}
	p.watch = &deviceWatch{disk: d, cfg: cfg, log: cfg.Log.With("pool", p.path), checkpointed: time.Now(),
		hasGrown: &p.wantsBounds}
	if d.FS.HadRot() {
		p.watch.log.Warn("a sector of a pool's log was damaged; nothing is lost, but the disk may be failing")
	}
	if cfg.free || cfg.MayWrite == nil {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	var work sync.WaitGroup
	work.Go(func() { p.watch.run(ctx) })
	give := p.releaseDisk
	p.releaseDisk = func() error {
		cancel()
		work.Wait()
		return give()
	}
}

// overwrite returns what other programs have done to the device, as of the last check. w may be nil.
func (w *deviceWatch) overwrite() Overwrite {
	if w == nil || w.found.Load() == nil {
		return Overwrite{}
	}
	return *w.found.Load()
}

// state returns errShrunk if the device is smaller than the pool, with the time at which that was noticed. w may be
// nil.
func (w *deviceWatch) state() (since time.Time, err error) {
	if w != nil {
		if at := w.shrunk.Load(); at != nil {
			return *at, errShrunk
		}
	}
	return time.Time{}, nil
}

// checkShrunk detects that the device has shrunk. The write probe would not notice that, because it writes near the
// beginning of the device.
func (w *deviceWatch) checkShrunk() {
	now := time.Now()
	if !w.disk.HasShrunk() {
		w.shrunk.Store(nil)
	} else if w.shrunk.CompareAndSwap(nil, &now) {
		w.log.Error("a disk fails", "err", errShrunk)
	}
}

func (w *deviceWatch) run(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	var looked time.Time
	var last error
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		w.checkShrunk()
		wait, failures := growEvery, w.disk.FS.Failures()
		if time.Since(looked) >= checkEvery || last == nil && (w.shouldPartition() || w.shouldGrow()) {
			err := w.step()
			if err != nil && last == nil {
				w.log.Error("the device of a pool could not be checked, repaired or enlarged", "err", err)
			}
			if err != nil && w.disk.FS.Failures() != failures {
				wait = checkBackoff
			}
			looked, last = time.Now(), err
		}
		timer.Reset(wait)
	}
}

func (w *deviceWatch) shouldPartition() bool {
	return w.disk.FS.CanPartition() && allowedFormats(w.cfg.MayWrite).mayChangeDevice()
}

func (w *deviceWatch) shouldGrow() bool {
	return w.disk.FS.CanGrow() && allowedFormats(w.cfg.MayWrite).mayChangeDevice()
}

// step repairs the pool's device if necessary. Then it writes the partition table, grows the pool or rewrites its log,
// if that is due. A pool does not grow while another program has a partition on its disk.
func (w *deviceWatch) step() error {
	fs, grows := w.disk.FS, w.shouldGrow() // asked first, so that the repair sees the new size
	if err := w.repair(); err != nil {
		return err
	}
	switch {
	case w.shouldPartition():
		if err := fs.Partition(); err != nil {
			return err
		}
		w.log.Info("the disk of a pool has got a partition table")
	case grows:
		was, _ := fs.Usage()
		if err := fs.Grow(); err != nil {
			return err
		}
		w.hasGrown.Store(true)
		size, _ := fs.Usage()
		w.log.Info("a pool has grown with its device", "was", was, "bytes", size)
	case time.Since(w.checkpointed) >= checkpointEvery:
		w.checkpointed = time.Now()
		return fs.Checkpoint()
	}
	return nil
}

func (w *deviceWatch) repair() error {
	fs, found := w.disk.FS, w.overwrite()
	err := fs.Repair()
	var foreign poolfs.Overwritten
	if err != nil && !errors.As(err, &foreign) {
		return err
	}
	isRepaired := fs.Repairs() != w.repairs || found.Foreign != "" && err == nil
	if w.repairs, found.Foreign = fs.Repairs(), foreign.Data; isRepaired {
		found.Repaired = time.Now()
	}
	// Check whether the overwrite has reached the pool's files. The file filePool lies near the beginning of the
	// device. If it is destroyed, so are checksums and data, and zeroed blocks would look as if they were never
	// written. So the pool must be abandoned. The other program may still be writing, so this check runs each time.
	if found != (Overwrite{}) && w.isErased() {
		fs.Abandon(errErased)
		w.found.Store(&Overwrite{})
		return errErased
	}
	if w.found.Store(&found); isRepaired {
		w.log.Warn("another program has overwritten the beginning or the end of a pool's device; that is repaired")
		return fs.Checkpoint()
	}
	return err
}

func (w *deviceWatch) isErased() bool {
	_, err := readPoolSuper(w.disk, w.disk.Root)

	// The write probe reports a disk that fails.
	return errors.Is(err, ErrCorrupt) || errors.Is(err, ErrVersion)
}
