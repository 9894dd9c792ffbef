package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pmsapp/pmsapp/internal/await/tick"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// A starting node reads its Raft snapshot and then replays the log entries after it. It cannot lead before that is
// done. Raft itself would take the next snapshot after a number of entries. But one entry may hold hundreds of a
// share's operations, and a few thousand such entries took 20 s to apply. So this file counts bytes instead: a snapshot
// is due when the log after the last one is long in proportion to the snapshot's size.

const (
	entryCost        = 512     // bytes that are counted for each entry in addition to its data
	minSnapshotBytes = 4 << 20 // a snapshot needs at least this many bytes that were applied since the last one
	// A second condition for a new snapshot: the bytes applied since the last snapshot must reach the size of that
	// snapshot divided by snapshotSizeDivisor. Replaying that much log takes about as long as reading the snapshot.
	snapshotSizeDivisor = 4
	// minTrailingBytes is the least amount of log that is kept after a snapshot. It exceeds what Raft can have in
	// flight to one follower (three times 64 entries). After a lost connection, a follower may have stored entries
	// whose acknowledgements never reached the leader, so the leader resends from an earlier index. If it had discarded
	// those entries, it would send a snapshot instead, which could be older than the follower's own log
	// (raft_log_watchdog.go).
	minTrailingBytes = 16 << 20
	// After a snapshot that took a time t, the next one begins no sooner than snapshotPauseFactor times t later.
	// Snapshots compete with the I/O of hosts for the disk and the CPU. The pause ends early if the next one is
	// overdue.
	snapshotPauseFactor = 4
	// snapshotRetryDelay is the pause after an attempt that failed.
	snapshotRetryDelay = 10 * time.Second
)

// disableRaftSnapshots turns off the snapshots that Raft takes by itself. compactLogLoop takes them instead.
func disableRaftSnapshots(rc *raft.Config) {
	rc.SnapshotThreshold = math.MaxUint64
	rc.NoSnapshotRestoreOnStart = true // store.verifyAndRestore has restored the snapshot already
}

// isSnapshotDue tells whether enough log entries were applied since the last Raft snapshot to take another one. Their
// size is compared with the size of the last snapshot. If the state has shrunk since then, its estimated present size
// is used instead.
//
// A large full snapshot is replaced as soon as incremental snapshots are allowed, because only then can leaves of the
// file trees be evicted from memory.
func (f *fsm) isSnapshotDue() bool {
	st := f.state.Load()
	// 16 MiB is an upper bound for the state without its file trees
	now := 16<<20 + st.TreeMeta()
	if f.snapshot.Load() > minSnapshotBytes && st.MayWrite(catalog.JournalSince) == nil {
		return true
	}
	return f.applied.Load()-f.saved.Load() >= max(f.snapshotThreshold(), min(f.snapshot.Load(),
		now)/snapshotSizeDivisor)
}

// isSnapshotOverdue tells whether the next incremental snapshot must not wait for the end of a pause. Changed leaves
// pile up in memory until then: in this node's, and in that of each node that is sent the former snapshot.
func (f *fsm) isSnapshotOverdue() bool {
	limit := 2 * f.snapshotThreshold()
	if f.isWitness() {
		limit = f.snapshotThreshold()
	}
	return f.snapshot.Load() == 0 && f.applied.Load()-f.saved.Load() >= limit
}

// snapshotThreshold returns how many bytes must at least be applied before another snapshot is due. The threshold is
// lower on a witness, which should need little memory: changed leaves of file trees cannot be evicted until the next
// snapshot.
func (f *fsm) snapshotThreshold() int64 {
	// This node is a witness, and its newest snapshot, if any, is incremental.
	if f.isWitness() && f.snapshot.Load() == 0 {
		return minSnapshotBytes / 4
	}
	return minSnapshotBytes
}

// trailingEntries returns how many log entries to keep after a snapshot, for followers that lag slightly. The result is
// at least one. Beyond that, the parameter most (Raft's TrailingLogs) limits the number of entries, and the parameter
// bytes limits their total size.
func (s *store) trailingEntries(most uint64, bytes int64) (n uint64, err error) {
	first, last, err := s.indexRange()
	for i := last; i >= first && i > 0 && n < most && err == nil; i-- {
		size := 0
		if size, err = s.sizeOf(i); bytes < int64(size) {
			break
		}
		bytes -= int64(size)
		n++
	}
	return max(n, 1), err
}

// trailingBytes returns how many bytes of the Raft log are kept after a snapshot. A follower that lags further gets a
// full snapshot, even if the incremental snapshot on this disk was small. That transfer takes long on a slow link, and
// the log entries after the snapshot must still exist when it ends. A witness keeps the least: while it leads,
// no files change, and the pages of its log count as its memory.
func (f *fsm) trailingBytes() int64 {
	if f.isWitness() {
		return minTrailingBytes
	}
	return max(minTrailingBytes, f.snapshot.Load()/snapshotSizeDivisor,
		f.state.Load().TreeMeta()/snapshotSizeDivisor)
}

// snapshotNow makes Raft take a snapshot and shorten the log.
func snapshotNow(t *watchedTransport, f *fsm, s *store, most uint64) error {
	n, err := s.trailingEntries(most, f.trailingBytes())
	if err != nil {
		return err
	}

	if err := t.reconfigure(func(rc *raft.ReloadableConfig) { rc.TrailingLogs = n }); err != nil {
		return err
	}

	return t.raft.Load().Snapshot().Error()
}

// nearlyFull is the fraction of the space for file trees at which the first warning is logged. The next warning comes
// when half of the rest is used, and so on.
const nearlyFull = 0.75

// warnTreeSpace logs a warning if the space for file trees is nearly full. The parameter used is the fraction in use,
// and the parameter from is the threshold for the warning. It returns the threshold for the next warning.
func warnTreeSpace(used, from float64, log *slog.Logger) float64 {
	switch {
	case used >= from:
		log.Warn("the files of all shares are nearly as many as a catalog can have; at 100 % nobody can make "+
			"another: move some to another cluster, or into archives", "used", fmt.Sprintf("%.0f %%", 100*used))
		if used >= 1 {
			return math.Inf(1)
		}
		return used + (1-used)/2
	case used < nearlyFull/2:
		return nearlyFull
	}
	return from
}

// compactLogLoop takes snapshots until ctx ends. It also makes the store begin its journal as soon as the upgrade
// allows it.
func compactLogLoop(ctx context.Context, t *watchedTransport, f *fsm, s *store, log *slog.Logger) {
	ticker := tick.New(time.Second)
	var next, pauseEnd time.Time // next is the end of the delay after a failure
	full := nearlyFull
	most := t.raft.Load().ReloadableConfig().TrailingLogs
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.Next():
		case <-f.due:
		}
		if !s.hasJournal() && time.Now().After(next) && f.state.Load().MayWrite(catalog.JournalSince) == nil {
			if err := s.beginJournal(); err != nil {
				log.Warn("the catalog's journal cannot be made; each change costs the disk more without it", "err", err)
				next = time.Now().Add(snapshotRetryDelay)
			}
		}
		full = warnTreeSpace(f.state.Load().TreeSpaceUsed(), full, log)
		f.evictLeaves() // clients that read the file trees load leaves into memory too
		if !f.isSnapshotDue() && !s.needsTreeCompaction(f.state.Load()) || time.Now().Before(next) {
			continue
		}
		if time.Now().Before(pauseEnd) && !f.isSnapshotOverdue() {
			continue
		}
		began := time.Now()
		err := snapshotNow(t, f, s, most)
		pauseEnd = time.Now().Add(snapshotPauseFactor * time.Since(began))
		if err != nil && !errors.Is(err, raft.ErrRaftShutdown) && !errors.Is(err, raft.ErrNothingNewToSnapshot) {
			log.Warn("the catalog's log could not be shortened", "err", err)
			next = time.Now().Add(snapshotRetryDelay)
		}
	}
}
