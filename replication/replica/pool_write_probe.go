package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/replication/diskqueue"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

const (
	// probeEvery is how long a pool may go without a durable write. After that time the node issues a probe, a small
	// write of its own, to find out whether the disk still works.
	probeEvery = 5 * time.Second
	// hangsAfter is how long a probe may take, while the disk makes no other progress, before the disk counts as
	// hanging.
	hangsAfter = 5 * time.Second
	// timedWrites is how many durations of probes are remembered. flushTime needs at least minTimedWrites of them.
	timedWrites, minTimedWrites = 12, 3
)

// writeProber finds out whether a disk still completes durable writes, even while no host writes (DESIGN.md, "Probing a
// pool").
type writeProber struct {
	try    func() error     // makes a small durable write, or returns an error if that fails
	queue  *diskqueue.Queue // knows whether the disk makes progress with other requests
	log    *slog.Logger
	cancel context.CancelFunc // ends run
	work   sync.WaitGroup     // waits for run

	began time.Time    // when the disk was opened, which writes, too
	last  atomic.Int64 // when the newest write became durable, in nanoseconds since began

	mu         sync.Mutex      // guards the fields below; never held during I/O
	probeBegan time.Time       // when the small write began that is under way; zero if there is none
	failed     error           // why the last small write has failed; nil if it has not
	took       []time.Duration // how long the last timedWrites small writes have taken
	since      time.Time       // when the first failed one began, if the last ones have all failed
}

func newWriteProber(log *slog.Logger, queue *diskqueue.Queue, try func() error) *writeProber {
	return &writeProber{try: try, queue: queue, log: log, began: time.Now()}
}

// start begins to watch the disk.
func (p *writeProber) start() {
	ctx, cancel := context.WithCancel(context.Background())
	p.cancel = cancel
	p.work.Go(func() { p.run(ctx) })
}

// close stops the probing. It waits for a probe that is under way.
func (p *writeProber) close() {
	if p.cancel != nil {
		p.cancel()
		p.work.Wait()
	}
}

// noteDurable notes that a write of any kind has just become durable.
func (p *writeProber) noteDurable() {
	if p != nil {
		p.last.Store(int64(time.Since(p.began)))
	}
}

// age returns how long ago the newest write became durable.
func (p *writeProber) age() time.Duration { return time.Since(p.began) - time.Duration(p.last.Load()) }

func (p *writeProber) run(ctx context.Context) {
	timer := time.NewTimer(probeEvery)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		p.mu.Lock()
		failed := p.failed != nil
		p.mu.Unlock()
		wait := probeEvery - p.age()
		// After a failed probe, only another probe can show that the disk works again. A host's write cannot, because
		// it may go to another part of the disk.
		if failed || wait <= 0 {
			p.probe()
			wait = probeEvery
		}
		timer.Reset(wait)
	}
}

// probe makes a small write, however long that takes, and notes the outcome.
func (p *writeProber) probe() {
	p.mu.Lock()
	began, was := time.Now(), p.failed
	p.probeBegan = began
	p.mu.Unlock()
	hung := make(chan struct{})
	late := time.AfterFunc(hangsAfter, func() {
		defer close(hung)
		p.log.Error("a disk does not answer")
	})
	ended := p.queue.BeginWait()
	err := p.try()
	took := time.Since(began)
	ended()
	if !late.Stop() {
		<-hung
		p.log.Info("a disk has answered", "after", time.Since(began).String())
	}
	if err == nil {
		p.noteDurable()
	}
	p.mu.Lock()
	p.probeBegan, p.failed = time.Time{}, err
	if err != nil && was == nil {
		p.since = began
	}
	if err == nil {
		p.took = append(p.took[max(0, len(p.took)+1-timedWrites):], took)
	}
	p.mu.Unlock()
	switch {
	case err != nil && was == nil:
		p.log.Error("a disk fails", "err", err)
	case err == nil && was != nil:
		p.log.Info("a disk takes writes again")
	}
}

// flushTime returns how long a small durable write takes, or 0 if that is not known yet. It takes the lower quartile of
// the recent probes, because other work on the disk slows some writes down.
func (p *writeProber) flushTime() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.took) < minTimedWrites {
		return 0
	}
	return slices.Sorted(slices.Values(p.took))[len(p.took)/4]
}

// state returns nil if the disk is known to take writes. Otherwise it returns what is wrong, and since when.
func (p *writeProber) state() (since time.Time, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.probeBegan.IsZero() && time.Since(p.probeBegan) >= hangsAfter && p.age() >= hangsAfter {
		if stalled, _ := p.queue.Stalled(); stalled >= hangsAfter {
			return p.probeBegan, ErrHangs
		}
	}
	switch {
	case errors.Is(p.failed, ErrFull):
		return p.since, ErrFull
	case p.failed != nil:
		return p.since, fmt.Errorf("the disk fails: %w", p.failed)
	}
	return time.Time{}, nil
}

// fileProbe is the name of the file to which the writeProber writes, in a pool or beside the catalog. Nobody reads the
// file.
const fileProbe = "proof"

// probeDir makes a small durable write to a file in a directory. It reopens the file each time, because the open fails
// on a file system that has become read-only. If the file does not exist, the callback `there` runs before it is
// created. The callback returns an error if the path leads to a wrong directory, for example because another disk was
// mounted over it.
func probeDir(d vfs.Disk, dir string, there func() error) error {
	path := filepath.Join(dir, fileProbe)
	f, err := d.Open(path, blockSize)
	if errors.Is(err, os.ErrNotExist) {
		if err = there(); err == nil {
			err = d.Create(path, blockSize, true)
		}
		if err == nil {
			f, err = d.Open(path, blockSize)
		}
	}
	if err != nil {
		return err
	}
	b := make([]byte, blockSize)
	copy(b, "pmsApp writes this now and then, to see whether the disk works: "+time.Now().UTC().Format(time.RFC3339))
	if err = f.WriteAt(b, 0); err == nil {
		err = f.Flush()
	}
	return errors.Join(err, f.Close())
}

// probe makes a small durable write to the pool's disk. If there is no space for the file, it only reads from the disk
// and flushes.
func (p *pool) probe() error {
	err := probeDir(p.disk, p.path, p.checkStillAtPath)
	if vfs.IsFull(err) {
		if _, err = vfs.ReadBlock(p.super); err == nil {
			err = p.disk.SyncDir(p.path)
		}
	}
	return err
}

// checkStillAtPath returns an error if the pool's path does not lead to this pool any more.
func (p *pool) checkStillAtPath() error {
	super, err := readPoolSuper(p.disk, p.path)
	isUnknown := errors.Is(err, os.ErrNotExist) || errors.Is(err, ErrCorrupt) || errors.Is(err, ErrVersion)
	if isUnknown || err == nil && super.pool != p.id {
		return vfs.ErrMoved
	}

	return err
}

const (
	// closeToFull is a threshold of free bytes on the catalog's disk. Below it, probeStateDisk tests whether a new file
	// can still be allocated. The reported free space alone means little, because there may be quotas, and space that
	// only root may use.
	closeToFull = 64 << 20
	// spaceProbeSize is the size in bytes of the file with which probeStateDisk tests a disk that is almost full.
	spaceProbeSize = 1 << 20
)

// ErrFull is returned if the catalog's disk has no space left for changes.
var ErrFull = errors.New("the disk is full")

// StateDisk describes the disk of Config.Dir, which has the catalog, in the same form as a pool. Err is ErrFull if
// nothing can be written there any more.
func (n *Store) StateDisk() PoolInfo {
	i := PoolInfo{Path: n.cfg.Dir}
	i.Since, i.Err = n.stateProber.state()
	size, free, err := n.cfg.disk.Usage(n.cfg.Dir)
	i.Size, i.Free, i.Err = size, free, cmp.Or(i.Err, err)
	return i
}

// probeStateDisk makes a small durable write to the catalog's disk. If the disk is almost full, it also tries whether a
// new file still gets space.
func (n *Store) probeStateDisk() error {
	d, dir := n.cfg.disk, n.cfg.Dir
	err := probeDir(d, dir, func() error {
		f, err := d.Open(n.recordPath(), blockSize)
		if errors.Is(err, os.ErrNotExist) {
			return vfs.ErrMoved
		}
		if err != nil {
			return err
		}
		return f.Close()
	})
	if _, free, uerr := d.Usage(dir); err == nil && uerr == nil && free < closeToFull {
		space := filepath.Join(dir, fileProbe+".new")
		if err = d.RemoveAll(space); err == nil {
			err = errors.Join(d.Create(space, spaceProbeSize, true), d.RemoveAll(space))
		}
	}
	if vfs.IsFull(err) {
		err = fmt.Errorf("%w: %w", ErrFull, err)
	}
	return err
}
