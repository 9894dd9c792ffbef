package cluster

import (
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/filetree"
)

// This file turns the full snapshot that the leader sends into an incremental one while it arrives, so that its file
// trees are never in memory (DESIGN.md, "A snapshot from the leader").

// raftSnapshots is the snapshot store of a running Raft. It passes a received snapshot on to the state machine.
type raftSnapshots struct {
	snapshotStore
	fsm *fsm
}

func newRaftSnapshots(s *store, f *fsm) raftSnapshots { return raftSnapshots{snapshotStore{s}, f} }

// Create implements raft.SnapshotStore. Raft uses the sink either for the leader's snapshot, or for the node's own.
func (s raftSnapshots) Create(version raft.SnapshotVersion, index, term uint64, conf raft.Configuration,
	confIndex uint64, t raft.Transport) (raft.SnapshotSink, error) {
	k, err := s.snapshotStore.Create(version, index, term, conf, confIndex, t)
	if err != nil {
		return nil, err
	}
	return &receivingSink{snapshotSink: k.(*snapshotSink), fsm: s.fsm}, nil
}

// Open implements raft.SnapshotStore. A snapshot that has just been received is not encoded again for fsm.Restore.
func (s raftSnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	if r := s.fsm.received.Load(); r != nil && r.meta.ID == id {
		meta := r.meta
		return &meta, r, nil
	}
	return s.snapshotStore.Open(id)
}

// receivedSnapshot is a committed snapshot from the leader. It poses as a reader, because Raft can pass nothing else to
// fsm.Restore.
type receivedSnapshot struct {
	meta  raft.SnapshotMeta
	state *catalog.State
}

func (*receivedSnapshot) Read([]byte) (int, error) {
	return 0, errors.New("the snapshot has just been received, and cannot be sent yet")
}

func (*receivedSnapshot) Close() error { return nil }

// takeReceived returns the state for which r stands, or nil if r has the bytes of a snapshot.
func (f *fsm) takeReceived(r io.ReadCloser) *catalog.State {
	if counting, ok := r.(raft.ReadCloserWrapper); ok {
		r = counting.WrappedReadCloser()
	}
	received, ok := r.(*receivedSnapshot)
	if !ok {
		return nil
	}
	f.received.CompareAndSwap(received, nil)
	return received.state
}

// receivingSink is a raft.SnapshotSink. The first bytes of a snapshot tell whether it may be stored as an incremental
// one. If so, a goroutine decodes it, which Close and Cancel wait for. Otherwise the bytes go to the embedded sink.
type receivingSink struct {
	*snapshotSink
	fsm  *fsm
	head []byte    // the first bytes, until there are enough to decide
	to   io.Writer // takes all bytes; nil until that is decided

	pipe *io.PipeWriter // to the goroutine; nil if there is none
	done chan struct{}  // closed when the goroutine has ended, and has set the fields below
	// pending is the snapshot of state. It is durable but not committed, unless err is set.
	pending *pendingSnapshot
	state   *catalog.State
	err     error
}

func (k *receivingSink) Write(b []byte) (int, error) {
	if k.to != nil {
		return k.to.Write(b)
	}
	if k.head = append(k.head, b...); len(k.head) < catalog.SnapshotVersionSize {
		return len(b), nil
	}
	k.to = k.snapshotSink
	if catalog.SnapshotVersion(k.head) >= catalog.JournalSince {
		k.startDecoding()
	}
	if _, err := k.to.Write(k.head); err != nil {
		return 0, err
	}
	return len(b), nil
}

func (k *receivingSink) startDecoding() {
	k.fsm.log.Info("receiving the catalog from the leader; with many files in shares that takes minutes, and a " +
		"restart would begin it again")
	r, w := io.Pipe()
	k.to, k.pipe, k.done, k.pending = w, w, make(chan struct{}), &pendingSnapshot{isReceived: true}
	go func() {
		defer close(k.done)
		k.err = k.pending.writeNewFile(k.store, &k.fsm.loaded, k.store.trackPendingIO,
			func(leaves *filetree.Writer) (_ *catalog.State, err error) {
				k.state, err = catalog.ReadSnapshot(r, leaves)
				return k.state, err
			})
		r.CloseWithError(k.err) // Write returns it
	}()
}

// Close makes the snapshot durable and records it as the newest one, if it is complete and sound.
func (k *receivingSink) Close() error {
	switch {
	case k.over:
		return nil
	case k.to == nil:
		return errors.Join(fmt.Errorf("%w: it has %d bytes", catalog.ErrSnapshot, len(k.head)), k.Cancel())
	case k.pipe == nil:
		return k.snapshotSink.Close()
	}
	if err := k.endDecoding(io.EOF); err != nil {
		return fmt.Errorf("receiving a snapshot: %w", err)
	}
	if err := k.commitIncremental(k.pending); err != nil {
		return err
	}
	k.fsm.received.Store(&receivedSnapshot{k.meta, k.state})
	return nil
}

var errTransferCancelled = errors.New("the transfer was cancelled")

// Cancel gives up the snapshot, and removes its file.
func (k *receivingSink) Cancel() error {
	if k.over || k.pipe == nil {
		return k.snapshotSink.Cancel()
	}
	if k.endDecoding(errTransferCancelled) == nil { // only a stream of the largest size is read without its end
		return k.pending.cancel(k.store)
	}
	return nil
}

// endDecoding ends the stream with the error why, and returns the result of the goroutine.
func (k *receivingSink) endDecoding(why error) error {
	k.pipe.CloseWithError(why)
	<-k.done
	return errors.Join(k.err, k.snapshotSink.Cancel()) // the embedded sink has no parts
}
