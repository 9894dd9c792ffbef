package cluster

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/pmsapp/pmsapp/internal/ownfile"
)

// store has Raft's log, its stable store and its snapshots in one bbolt file, and the journal (docs/dev/FORMATS.md).
type store struct {
	db         *bbolt.DB
	path       string
	file       os.FileInfo // identifies the open file
	notSmaller error       // why a mostly free file was not made smaller; a full disk, for example
	// mappedReads is how many bytes of the log were read since the pages of the file were last unmapped.
	mappedReads atomic.Int64
	// snapshotIndex is the index of the last entry in the snapshot. It is 0 until the snapshot was read or written.
	snapshotIndex atomic.Uint64

	// node is set before Raft starts. Without it, every append is durable when it returns.
	node         leadership
	lastParallel atomic.Pointer[parallelAppend] // nil before the first one

	// The mutex log is held while the bbolt file or the journal is written. That serializes the writes: if one of them
	// is missing on disk, all later ones are missing, too. The mutex also guards the fields below.
	log     chanMutex
	journal *journal   // nil if entries go directly to bbolt
	end     uint64     // the index of the last entry that Raft has written
	trees   *treeStore // the file of the newest snapshot, if that is an incremental snapshot; otherwise nil
	// The field unsure is true after the transaction of a snapshot has failed. It is then unknown whether bbolt refers
	// to the old or the new snapshot file, so the next snapshot is written to a third file.
	unsure bool
	// The field unsaved is the error of a failed parallel append. Raft has seen entries that the disk lacks, so the
	// store takes no further writes.
	unsaved error

	mu     sync.Mutex  // guards the fields below
	newest journalTail // entries that are only in the journal; changed only with the mutex log held
	// pendingSince has the start time of each pending write, including writes that are still queued behind another
	// write.
	pendingSince map[uint64]time.Time
	last         uint64 // the newest key in pendingSince
	// The field written counts the durable writes of this catalog. Pools store it together with an epoch, so that a
	// reverted catalog is detected (invariant 9).
	written uint64
	run     uint64              // the newest number given to a Raft snapshot that is written in parts
	runs    map[uint64]struct{} // the numbers of the snapshots whose parts are being written
	sealed  sealedEntries
	refused refusedAppend
	slow    slowAppends
}

// lockWait is how long the store waits for a file that another process has open.
const lockWait = time.Second

func bucketLog() []byte      { return []byte("log") }
func bucketStable() []byte   { return []byte("stable") }
func bucketSnapshot() []byte { return []byte("snapshot") }

func newStore(db *bbolt.DB, path string) *store {
	return &store{db: db, path: path, log: newChanMutex(), pendingSince: map[uint64]time.Time{},
		runs: map[uint64]struct{}{}}
}

// openStore opens the file, or makes it if it is missing. It returns ErrInUse, or ErrCorrupt if the file is corrupt or
// is not a bbolt file.
func openStore(path string) (s *store, err error) {
	defer func() {
		if r := recover(); r != nil { // bbolt panics if it meets some kinds of corruption
			s, err = nil, fmt.Errorf("%s: %w: %v", path, ErrCorrupt, r)
		}
	}()
	if err := checkBolt(path); err != nil {
		return nil, fmt.Errorf("%s: %w: %w", path, ErrCorrupt, err)
	}
	db, err := openBolt(path, boltOptions())
	switch {
	case errors.Is(err, bolterrors.ErrTimeout):
		return nil, fmt.Errorf("%s: %w", path, ErrInUse)
	case err != nil && (errors.Is(err, os.ErrPermission) || errors.Is(err, os.ErrNotExist)):
		return nil, fmt.Errorf("opening the catalog: %w", err)
	case err != nil:
		return nil, fmt.Errorf("%s: %w: %w", path, ErrCorrupt, err)
	}
	st := newStore(db, path)
	err = db.Update(func(tx *bbolt.Tx) error {
		for _, b := range [][]byte{bucketLog(), bucketStable(), bucketSnapshot()} {
			if _, err := tx.CreateBucketIfNotExists(b); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		db.Close()
		return nil, fmt.Errorf("%s: %w: %w", path, ErrCorrupt, err)
	}
	if isMostlyFree(db) {
		st.db, st.notSmaller = shrink(db)
	}
	err = st.resume(true)
	if err == nil {
		st.file, err = os.Stat(path)
	}
	if err != nil {
		st.db.Close()
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return st, nil
}

// readStore opens the file only for reading and changes nothing. It returns ErrInUse or ErrCorrupt.
func readStore(path string) (*store, error) {
	if err := checkBolt(path); err != nil {
		return nil, fmt.Errorf("%s: %w: %w", path, ErrCorrupt, err)
	}
	db, err := openBolt(path, &bbolt.Options{Timeout: lockWait, ReadOnly: true, OpenFile: ownfile.OpenFile})
	switch {
	case errors.Is(err, bolterrors.ErrTimeout):
		return nil, fmt.Errorf("%s: %w", path, ErrInUse)
	case errors.Is(err, os.ErrPermission):
		return nil, fmt.Errorf("opening the catalog: %w", err)
	case err != nil:
		return nil, fmt.Errorf("%s: %w: %w", path, ErrCorrupt, err)
	}
	err = db.View(func(tx *bbolt.Tx) error {
		for _, b := range [][]byte{bucketLog(), bucketStable(), bucketSnapshot()} {
			if tx.Bucket(b) == nil {
				return fmt.Errorf("%s: %w: it has no %s", path, ErrCorrupt, b)
			}
		}
		return nil
	})
	st := newStore(db, path)
	if err == nil {
		err = st.resume(false)
	}
	if err != nil {
		db.Close()
		return nil, err
	}
	return st, nil
}

// resume loads the write count, the journal and the log's last index from a store that was just opened. If the
// parameter write is true, the journal is also opened for appending.
func (s *store) resume(write bool) (err error) {
	s.written, err = s.GetUint64(keyWritten())
	// The write count is missing in a new file, and in a file from an older release.
	if err != nil && !errors.Is(err, errNotFound) {
		return err
	}
	if err = s.readJournal(write); err == nil {
		_, s.end, err = s.indexRange()
	}
	return err
}

// keyWritten is the key for the number of writes in the bucket of the stable store. hashicorp/raft does not use this
// key.
func keyWritten() []byte { return []byte("pmsapp.Written") }

func (s *store) close() error {
	s.log.Lock()
	defer s.log.Unlock()
	var err error
	if s.journal != nil {
		err = s.journal.f.Close()
	}
	return errors.Join(err, s.db.Close())
}

// trackPendingIO registers a write, so that oldestPendingIO notices if it takes too long. The caller calls the returned
// function when the write has ended.
func (s *store) trackPendingIO() (done func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last++
	id := s.last
	s.pendingSince[id] = time.Now()
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.pendingSince, id)
	}
}

// update runs a durable transaction that does not change the log.
func (s *store) update(f func(tx *bbolt.Tx) error) error {
	defer s.trackPendingIO()() // before the lock, so that waiting behind a hanging write counts, too
	s.log.Lock()
	defer s.log.Unlock()
	return s.transact(f)
}

// transact runs a durable bbolt transaction, and increments the write count. The caller holds the mutex s.log.
func (s *store) transact(f func(tx *bbolt.Tx) error) error {
	if s.unsaved != nil {
		return s.unsaved
	}

	defer s.trackPendingIO()()
	n := s.writeCount() + 1
	err := s.db.Update(func(tx *bbolt.Tx) error {
		b := tx.Bucket(bucketStable())
		if err := b.Put(keyWritten(), indexKey(n)); err != nil {
			return err
		}
		if j := s.journal; j != nil {
			if err := b.Put(keyRecords(), binary.BigEndian.AppendUint32(indexKey(j.run), j.n)); err != nil {
				return err
			}
		}
		return f(tx)
	})
	// The write count is raised only after the commit, because a transaction can be visible before it is durable.
	if err == nil {
		s.noteWritten(n)
	}
	return err
}

// writeCount returns the number of durable writes so far. It never decreases, unless the file is reverted to an earlier
// state.
func (s *store) writeCount() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.written
}

// oldestPendingIO returns how long the oldest pending write has taken, not counting any time before the parameter
// since. It returns 0 if no write is pending.
func (s *store) oldestPendingIO(since time.Time) (longest time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, began := range s.pendingSince {
		longest = max(longest, min(time.Since(began), time.Since(since)))
	}
	return longest
}

func indexKey(i uint64) []byte { return binary.BigEndian.AppendUint64(nil, i) }

// raftNotFound is not a message for people, and must not be reworded: hashicorp/raft compares errors with this text.
const raftNotFound = "not found"

var errNotFound = errors.New(raftNotFound)

// Set implements raft.StableStore. The value is durable when Set returns.
func (s *store) Set(k, v []byte) error {
	return s.update(func(tx *bbolt.Tx) error { return tx.Bucket(bucketStable()).Put(k, v) })
}

// Get implements raft.StableStore. It returns errNotFound for a key that was never set.
func (s *store) Get(k []byte) (v []byte, err error) {
	err = s.db.View(func(tx *bbolt.Tx) error {
		b := tx.Bucket(bucketStable()).Get(k)
		if b == nil {
			return errNotFound
		}
		v = append([]byte{}, b...)
		return nil
	})
	return v, err
}

// SetUint64 implements raft.StableStore. It stores v durably, as 8 bytes in big-endian order.
func (s *store) SetUint64(k []byte, v uint64) error { return s.Set(k, indexKey(v)) }

// GetUint64 implements raft.StableStore. It reads a number that SetUint64 has stored.
func (s *store) GetUint64(k []byte) (uint64, error) {
	v, err := s.Get(k)
	switch {
	case err != nil:
		return 0, err
	case len(v) != 8:
		return 0, fmt.Errorf("the number %q: %w", k, ErrCorrupt)
	}
	return binary.BigEndian.Uint64(v), nil
}
