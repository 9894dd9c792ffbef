package cluster

import (
	"fmt"
	"io"
	"log/slog"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// fsm is Raft's state machine: it applies the log's entries to the catalog.
type fsm struct {
	state   atomic.Pointer[catalog.State]
	changed func()
	log     *slog.Logger
	// These three fields are sizes in bytes. The field snapshot is the size of the newest Raft snapshot. It is 0 for an
	// incremental snapshot, whose cost does not depend on the size of the state. The field applied is the total size of
	// the log entries that this process has applied. The field saved is the part of that total which the newest
	// snapshot covers. A restart has to replay the difference.
	snapshot, applied, saved atomic.Int64
	// The file tree of each share is a B+ tree. Its leaves can be evicted from memory if they are also in the file of
	// the newest snapshot. The field loaded estimates how much memory (in bytes) such leaves have taken since
	// evictLeaves last ran. leafCacheLimit is how much memory they may take.
	loaded         atomic.Int64
	leafCacheLimit int64
	// These three fields are Raft log indexes. The field reached is the index of the current state. The field reported
	// is the index of the newest state that is announced through f.changed; it is set before reached. The field
	// observed is the index of the newest state that the observer has processed.
	reached, observed indexWaiter
	reported          atomic.Uint64
	// received is the leader's snapshot from its commit until Raft calls Restore, and otherwise nil.
	received atomic.Pointer[receivedSnapshot]
	// due wakes compactLogLoop when a witness needs a snapshot. In the second until its next look, a witness that
	// catches up could change more leaves than it has memory for.
	due chan struct{}
	// saveCommitIndex is called before a state with another configuration becomes visible.
	saveCommitIndex func(index uint64)
	// replayed is the last entry that was applied before Raft started. It is 0 once Raft has caught up with it.
	replayed uint64
	// history gets each new state before reached does. It is nil unless the nodes are about to compare their catalogs.
	history atomic.Pointer[stateHistory]
}

// These values of fsm.leafCacheLimit limit how many bytes of memory the leaves of file trees may take if they are also
// on disk. Leaves that have changed since the last snapshot are only in memory. They cannot be evicted, and take memory
// in addition. The garbage collector lets the heap grow to twice what is in use (docs/SIZING.md, "Memory").
const (
	storageLeafCache = 64 << 20 // a storage node: clients wait for every leaf that is not in memory
	witnessLeafCache = 8 << 20  // a witness: it applies commands, and nobody reads its file trees
)

func newFSM(changed func(), log *slog.Logger) *fsm {
	f := &fsm{changed: changed, log: log, leafCacheLimit: storageLeafCache, due: make(chan struct{}, 1)}
	f.saveCommitIndex = func(uint64) {}
	f.state.Store(catalog.Empty())
	return f
}

func (f *fsm) isWitness() bool { return f.leafCacheLimit == witnessLeafCache }

// applyResult is what Apply returns for a log entry.
type applyResult struct {
	result catalog.Result
	err    error
}

// Apply implements raft.FSM. It applies a committed log entry to the catalog, and returns an applyResult.
func (f *fsm) Apply(l *raft.Log) any {
	if l.Index <= f.replayed {
		if l.Index == f.replayed {
			f.replayed = 0
		}
		return applyResult{} // The entry is from before the start, so no proposer waits for its result.
	}

	before := f.state.Load()
	next, result, err := catalog.Apply(before, l.Index, l.Data)
	if result.Tree == nil {
		if next.Upgraded >= catalog.CommitIndexSince && !next.HasSameConfiguration(before) {
			f.saveCommitIndex(l.Index)
		}
		f.reported.Store(next.Index)
	}
	next.Publish()
	f.state.Store(next)
	f.history.Load().add(next)
	f.reached.set(next.Index)
	f.applied.Add(entryCost + int64(len(l.Data)))
	f.evictLeaves()
	if f.isWitness() && f.applied.Load()-f.saved.Load() >= f.snapshotThreshold() {
		select {
		case f.due <- struct{}{}:
		default:
		}
	}
	// The observer is not notified of changes of a file tree: there may be hundreds per second, and their proposer gets
	// the result anyway.
	if result.Tree == nil {
		f.changed()
	}
	return applyResult{result, err}
}

// evictLeaves evicts clean leaves of the file trees (those that are also on disk) when they exceed leafCacheLimit.
// Leaves that were not used since its last call go first.
func (f *fsm) evictLeaves() {
	if f.loaded.Load() < f.leafCacheLimit/2 {
		return
	}
	f.loaded.Store(0)
	trees, kept := f.state.Load().Trees, int64(0)
	for _, t := range trees {
		kept += t.Evict(nil)
	}
	excess := kept - f.leafCacheLimit/2
	for _, t := range trees {
		if excess > 0 {
			t.Evict(&excess)
		}
	}
}

// Snapshot implements raft.FSM. A State is never modified, so it is enough to keep the pointer.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	if f.replayed != 0 { // Raft would label the state with too low an index.
		return nil, raft.ErrNothingNewToSnapshot
	}

	return fsmSnapshot{f, f.state.Load(), f.applied.Load()}, nil
}

// Restore implements raft.FSM. It replaces the catalog's state with the Raft snapshot in r.
func (f *fsm) Restore(r io.ReadCloser) error {
	defer r.Close()
	if s := f.takeReceived(r); s != nil {
		f.replaceState(s, 0)
		return nil
	}
	b, err := io.ReadAll(io.LimitReader(r, catalog.MaxSnapshot+1))
	if err != nil {
		return fmt.Errorf("reading a snapshot: %w", err)
	}
	s, err := catalog.DecodeSnapshot(b)
	if err != nil {
		return err
	}
	f.replaceState(s, int64(len(b)))
	return nil
}

// replaceState replaces the state by that of a snapshot, which had size bytes. While it runs, Raft must not use f,
// except that it may wait for Restore to return.
func (f *fsm) replaceState(s *catalog.State, size int64) {
	f.replayed = 0
	f.reported.Store(s.Index)
	s.Publish()
	f.state.Store(s)
	f.history.Load().add(s)
	f.reached.set(s.Index)
	f.snapshot.Store(size)
	f.saved.Store(f.applied.Load())
	f.changed()
}

// fsmSnapshot is a state of the catalog of which Raft takes a snapshot.
type fsmSnapshot struct {
	fsm     *fsm
	state   *catalog.State
	applied int64 // the value of fsm.applied when the state was frozen
}

// Persist implements raft.FSMSnapshot. It writes the state as an incremental snapshot if the sink and the cluster's
// catalog version allow that, and otherwise as a full snapshot.
func (z fsmSnapshot) Persist(k raft.SnapshotSink) error {
	if either, ok := k.(*receivingSink); ok { // this snapshot is the node's own
		k = either.snapshotSink
	}
	if own, ok := k.(*snapshotSink); ok && z.state.MayWrite(catalog.JournalSince) == nil {
		if err := own.saveIncremental(z.state, &z.fsm.loaded); err != nil {
			return err
		}
		z.done(0)
		return nil
	}
	n := countingWriter{w: k}
	if err := catalog.WriteSnapshot(&n, z.state); err != nil {
		k.Cancel()
		return fmt.Errorf("writing a snapshot: %w", err)
	}
	if err := k.Close(); err != nil {
		return err
	}
	z.done(n.bytes)
	return nil
}

// done records that the snapshot was written. size is its size in bytes, or 0 if it is incremental.
func (z fsmSnapshot) done(size int64) {
	z.fsm.snapshot.Store(size)
	// A snapshot from the leader may have arrived in the meantime, and may cover more log entries than this one.
	z.fsm.saved.Store(max(z.applied, z.fsm.saved.Load()))
}

// countingWriter counts the bytes that are written through it.
type countingWriter struct {
	w     io.Writer
	bytes int64
}

func (c *countingWriter) Write(b []byte) (int, error) {
	n, err := c.w.Write(b)
	c.bytes += int64(n)
	return n, err
}

// Release implements raft.FSMSnapshot. There is nothing to free.
func (fsmSnapshot) Release() {}
