package share

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/await/tick"
	"github.com/pmsapp/pmsapp/internal/filetree"
)

// clock generates the time stamps of a share. Each one is later than all earlier ones, also those of former leaders,
// even if the machine's clock steps backwards. Clients may see time stamps that are not committed to the tree yet, but
// only below a ceiling that was committed in advance. The next leader starts above that ceiling.
type clock struct {
	now func() time.Time

	mu   sync.Mutex // guards what follows
	last int64      // the last time, in ns since 1970
	ceil int64      // the committed ceiling, in ns since 1970
}

// ceilingLead is how far ahead of the present time the clock's ceiling is set. The ceiling is the committed upper bound
// for the time stamps that clients may see.
const ceilingLead = 10 * time.Second

// next returns a new time, in ns since 1970.
func (c *clock) next() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.last = max(c.now().UnixNano(), c.last+1)
	return c.last
}

// observe advances the clock to a time that is in the tree.
func (c *clock) observe(t int64) {
	c.mu.Lock()
	c.last = max(c.last, t)
	c.mu.Unlock()
}

// nextBelowCeiling returns a new time below the ceiling. If the result ok is false, a higher ceiling has to be
// committed first.
func (c *clock) nextBelowCeiling() (t int64, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	t = max(c.now().UnixNano(), c.last+1)
	if t >= c.ceil {
		return 0, false
	}
	c.last = t
	return t, true
}

// ceiling returns the ceiling to be committed with the next proposal.
func (c *clock) ceiling() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return max(c.now().UnixNano(), c.last) + int64(ceilingLead)
}

// setCeiling records that a ceiling was committed.
func (c *clock) setCeiling(ceil int64) {
	c.mu.Lock()
	c.ceil = max(c.ceil, ceil)
	c.mu.Unlock()
}

// needsCeiling tells whether a new ceiling should be committed now, so that no write has to wait for it.
func (c *clock) needsCeiling() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now().UnixNano() > c.ceil-int64(ceilingLead)/2
}

// idleBeforeCommit is how long a file must be idle before its mtime and ctime are committed, and its flag for
// uncommitted times is cleared in the tree.
const idleBeforeCommit = 5 * time.Second

// commitTimesLoop runs in a goroutine of its own. It commits the mtime and ctime of files that have become idle. While
// other files are still being written, it keeps raising the clock's ceiling. It also notices when the volume has grown.
func (s *Share) commitTimesLoop() {
	ticker := tick.New(time.Second)
	for {
		select {
		case <-ticker.Next():
		case <-s.ctx.Done():
			return
		}
		if err := s.Grow(s.ctx); err != nil && s.ctx.Err() != nil {
			return
		}
		settle, active := s.files.idleSince(s.cfg.Now().Add(-idleBeforeCommit).UnixNano())
		s.commitTimesOfAll(settle)
		if active && s.times.needsCeiling() {
			if _, err := s.commitOps(s.ctx); err != nil {
				return
			}
		}
	}
}

// CommitTimes commits the times of all files that were written lately, and a ceiling above all times so far. Otherwise
// a new leader would give those files the time of the failover, as if they had been written again.
func (s *Share) CommitTimes(ctx context.Context) error {
	s.commitTimesOfAll(s.files.markedFiles())
	_, err := s.commitOps(ctx)

	return err
}

// commitTimesOfAll calls commitTimes for many files at once, so that they share catalog commands. Each file has a
// goroutine, because its range lock must not stay taken while that of another file is awaited.
func (s *Share) commitTimesOfAll(inos []uint64) {
	for some := range slices.Chunk(inos, maxBatch/2) {
		var all sync.WaitGroup
		for _, ino := range some {
			all.Go(func() { _ = s.commitTimes(ino) }) // It fails only if the share has ended.
		}
		all.Wait()
	}
}

// commitTimes commits the times of a file. It also frees the space that is preallocated for the file, or allocated past
// its EOF.
func (s *Share) commitTimes(ino uint64) error {
	f := s.files.get(ino)
	defer s.files.put(f)
	r := f.rangeLock.enter(0, filetree.MaxFile)
	defer f.rangeLock.leave(r)
	t, err := s.tree()
	if err != nil {
		return err
	}
	var ops []filetree.Op
	if o, marked := f.commitTimesOp(); marked {
		ops = append(ops, o)
	}
	if n, ok := t.Inode(ino); ok && n.Nlink > 0 && t.MappedEnd(ino) > roundUp(n.Size) {
		ops = append(ops, filetree.Op{Kind: filetree.Cut, Ino: ino, Aux: uint64(n.Size), Size: 1024})
	}
	f.markIdle()
	s.giveBack(s.preallocated.drop(ino)...)
	if len(ops) == 0 {
		return nil
	}
	// If the file was removed meanwhile, the change is refused. That does no harm.
	if _, err := s.commitOps(s.ctx, ops...); err != nil && s.ctx.Err() != nil {
		return err
	}
	f.timesCommitted()
	return nil
}

func roundUp(n int64) int64 { return (n + filetree.Block - 1) &^ (filetree.Block - 1) }
