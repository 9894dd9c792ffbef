package cluster

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"

	"github.com/pmsapp/pmsapp/internal/block"
)

// journalTail has the entries of the log that are in the journal but not yet in bbolt. They directly follow those in
// bbolt.
type journalTail struct {
	first uint64 // the index of all[0]
	all   []encodedEntry
}

// at returns the encoded entry with index i, or nil if the tail does not have it.
func (n journalTail) at(i uint64) []byte {
	if i < n.first || i-n.first >= uint64(len(n.all)) {
		return nil
	}
	return n.all[i-n.first].bytes
}

// keySeal is the key of a special entry in the bucket of the log, with the highest possible index. Raft never uses
// that index. The entry names the journal's current run (docs/dev/FORMATS.md). An older program without journal support
// cannot decode the entry and reports the log as corrupt, instead of missing the entries in the journal.
func keySeal() []byte { return indexKey(1<<64 - 1) }

const sealVersion = 3

func putSeal(tx *bbolt.Tx, run uint64) error {
	b := binary.BigEndian.AppendUint64([]byte{sealVersion}, run)
	return tx.Bucket(bucketLog()).Put(keySeal(), binary.BigEndian.AppendUint32(b, sumLog(1<<64-1, b)))
}

// readSeal reads the name of the journal's current run from bbolt's log. ok is false if the catalog has no journal.
func (s *store) readSeal() (run uint64, ok bool, err error) {
	err = s.db.View(func(tx *bbolt.Tx) error {
		b := tx.Bucket(bucketLog()).Get(keySeal())
		if b == nil {
			return nil
		}
		if len(b) != 13 || b[0] != sealVersion || sumLog(1<<64-1, b[:9]) != binary.BigEndian.Uint32(b[9:]) {
			return fmt.Errorf("the journal's run: %w", ErrCorrupt)
		}
		run, ok = binary.BigEndian.Uint64(b[1:]), true
		return nil
	})
	return run, ok, err
}

func (s *store) dir() string { return filepath.Dir(s.path) }

// readJournal opens the journal, if there is one, and loads its entries into s.newest.
func (s *store) readJournal(write bool) error {
	run, ok, err := s.readSeal()
	if err != nil || !ok {
		return err
	}
	j, b, err := openJournal(journalPath(s.dir()), write)
	if err != nil {
		return err
	}
	from := runOffset(run)
	all, end, err := readRun(b[from:from+journalSize/2], run)
	if err != nil {
		j.f.Close()
		return err
	}
	defer block.Put(b)
	j.journalPosition = journalPosition{run, from + int64(end), uint32(len(all))}
	if err := s.checkJournalNotReverted(j.journalPosition); err != nil {
		j.f.Close()
		return err
	}
	for _, r := range all {
		// All writes are numbered without a gap, no matter whether they went to the journal or to bbolt.
		if r.written > s.written+1 {
			j.f.Close()
			return fmt.Errorf("%w: write %d is missing, but write %d is in the journal", ErrCorrupt, s.written+1,
				r.written)
		}
		s.written = max(s.written, r.written)
		for _, e := range r.entries {
			if last := s.newest.first + uint64(len(s.newest.all)); len(s.newest.all) > 0 && e.index != last {
				j.f.Close()
				return fmt.Errorf("the journal: %w: entry %d comes directly after entry %d", ErrCorrupt, e.index,
					last-1)
			}
			s.appendToTail(e)
		}
	}
	// The first record of a new run is written before the transaction that names the run, and the second one only after
	// it. So the run in the other half must not contain a later write than the last one that bbolt and the current run
	// show. If it does, the bbolt file was reverted to an earlier state.
	other := journalSize/2 - from
	if last := lastWrite(b[other : other+journalSize/2]); last > s.written {
		j.f.Close()
		return fmt.Errorf("%w: the catalog has %d writes, and the journal has one with the number %d", ErrCorrupt,
			s.written, last)
	}
	s.journal = j
	return nil
}

// keyRecords is a key in the bucket of the stable store. Its value says how many records the journal's run had at the
// last transaction: the run (8 bytes) and the number of records (4).
func keyRecords() []byte { return []byte("pmsapp.Records") }

// checkJournalNotReverted returns ErrCorrupt if the run in the journal has fewer records than it had at the last
// transaction: then the journal was reverted to an earlier state.
func (s *store) checkJournalNotReverted(p journalPosition) error {
	b, err := s.Get(keyRecords())
	if errors.Is(err, errNotFound) || len(b) == 12 && binary.BigEndian.Uint64(b) != p.run {
		return nil
	}
	if err == nil && (len(b) != 12 || binary.BigEndian.Uint32(b[8:]) > p.n) {
		err = fmt.Errorf("the journal: %w: it has only %d records, and had more before", ErrCorrupt, p.n)
	}
	return err
}

// appendToTail appends an entry to s.newest. The caller holds mu, or no other goroutine uses the store yet.
func (s *store) appendToTail(e encodedEntry) {
	if len(s.newest.all) == 0 {
		s.newest.first = e.index
	}
	s.newest.all = append(s.newest.all, e)
}

// hasJournal tells whether the store has a journal.
func (s *store) hasJournal() bool {
	s.log.Lock()
	defer s.log.Unlock()
	return s.journal != nil
}

// beginJournal makes the journal. From then on new entries go there first. Older programs cannot open the catalog any
// more.
func (s *store) beginJournal() error {
	s.log.Lock()
	defer s.log.Unlock()
	if s.journal != nil {
		return nil
	}
	if err := makeJournal(journalPath(s.dir())); err != nil {
		return err
	}
	j, b, err := openJournal(journalPath(s.dir()), true)
	if err != nil {
		return err
	}
	block.Put(b)
	j.journalPosition, j.unsure = newRun(0), true
	s.journal = j
	err = s.checkpointJournal(func(*bbolt.Bucket) error { return nil })
	if err != nil && j.other.n == 0 { // otherwise bbolt may refer to the journal, so it must stay open
		s.journal = nil
		err = errors.Join(err, j.f.Close())
	}
	return err
}

// checkpointJournal moves the journal's entries into bbolt, and calls f in the same transaction. The caller holds the
// mutex s.log.
func (s *store) checkpointJournal(f func(log *bbolt.Bucket) error) error {
	if s.journal != nil {
		if err := s.journal.prepareNextRun(s.writeCount()); err != nil {
			return err
		}
	}
	err := s.transact(func(tx *bbolt.Tx) error {
		b := tx.Bucket(bucketLog())
		b.FillPercent = 0.95 // the entries are inserted in order, so pages can be filled
		// A transaction that failed may still have taken effect, and may have left entries beyond the end of the log.
		if err := removeEntries(b, s.end+1, 1<<64-2); err != nil {
			return err
		}
		if err := putEntries(b, s.newest.all); err != nil { // the mutex s.log keeps s.newest from changing
			return err
		}
		if s.journal != nil {
			if err := putSeal(tx, s.journal.other.run); err != nil {
				return err
			}
		}
		return f(b)
	})
	if s.journal != nil {
		s.journal.unsure = err != nil // a transaction that failed may still be on the disk
	}
	if err != nil {
		return err
	}
	s.mu.Lock()
	s.newest = journalTail{}
	s.mu.Unlock()
	if s.journal != nil {
		s.journal.journalPosition, s.journal.other = s.journal.other, journalPosition{}
	}
	return nil
}

// indexRange returns the first and the last index in the log, or zeros if the log is empty.
func (s *store) indexRange() (first, last uint64, err error) {
	// s.newest must be read before bbolt. A concurrent checkpoint removes entries from s.newest only after they are in
	// bbolt, so this order misses none.
	s.mu.Lock()
	n := s.newest
	s.mu.Unlock()
	err = s.db.View(func(tx *bbolt.Tx) error {
		c := tx.Bucket(bucketLog()).Cursor()
		k, _ := c.First()
		if len(k) != 8 || bytes.Equal(k, keySeal()) {
			return nil
		}
		first = binary.BigEndian.Uint64(k)
		if k, _ = c.Last(); bytes.Equal(k, keySeal()) {
			k, _ = c.Prev()
		}
		last = binary.BigEndian.Uint64(k)
		return nil
	})
	if len(n.all) > 0 {
		if first == 0 {
			first = n.first
		}
		last = max(last, n.first+uint64(len(n.all))-1)
	}
	return first, last, err
}

// FirstIndex implements raft.LogStore. It returns the index of the oldest log entry, or 0 if the log is empty.
func (s *store) FirstIndex() (uint64, error) {
	first, _, err := s.indexRange()
	return first, err
}

// LastIndex implements raft.LogStore. It returns the index of the newest log entry, or 0 if the log is empty.
func (s *store) LastIndex() (uint64, error) {
	_, last, err := s.indexRange()
	return last, err
}

// IsMonotonic implements raft.MonotonicLogStore. It makes Raft remove the whole log when a snapshot from the leader
// replaces it, so that the log never has gaps.
func (s *store) IsMonotonic() bool { return true }

// GetLog implements raft.LogStore. It reads entry i from s.newest or, if it was checkpointed, from bbolt.
func (s *store) GetLog(i uint64, l *raft.Log) error {
	s.mu.Lock()
	v := s.newest.at(i)
	s.mu.Unlock()
	if v != nil {
		return s.decode(i, v, l)
	}
	return s.db.View(func(tx *bbolt.Tx) error {
		v := tx.Bucket(bucketLog()).Get(indexKey(i))
		if v == nil || i == 1<<64-1 {
			return raft.ErrLogNotFound
		}
		defer s.noteMappedRead(tx, len(v))
		return s.decode(i, v, l)
	})
}

// sizeOf returns the size of an encoded entry in bytes, or 0 if there is no such entry.
func (s *store) sizeOf(i uint64) (n int, err error) {
	s.mu.Lock()
	v := s.newest.at(i)
	s.mu.Unlock()
	if v != nil {
		return len(v), nil
	}
	err = s.db.View(func(tx *bbolt.Tx) error {
		n = len(tx.Bucket(bucketLog()).Get(indexKey(i)))
		s.noteMappedRead(tx, n)
		return nil
	})
	return n, err
}

func (s *store) decode(i uint64, v []byte, l *raft.Log) error {
	if err := decodeLog(i, v, l); err != nil {
		return err
	}
	s.noteSealed(l)
	return nil
}

// StoreLog implements raft.LogStore. It appends one entry.
func (s *store) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore. It makes all entries durable with one flush. On the leader it may return before
// that flush has ended (store_parallel_append.go).
func (s *store) StoreLogs(logs []*raft.Log) error {
	all := make([]encodedEntry, len(logs))
	for i, l := range logs {
		s.noteSealed(l)
		all[i] = encodedEntry{l.Index, encodeLog(l)}
	}

	s.log.Lock()

	isForJournal := s.journal != nil && !s.journal.unsure && s.continuesJournal(all) && s.journal.fits(all)
	if isForJournal && all[0].index == s.end+1 && s.isParallelAppend(logs) {
		s.beginParallelAppend(all)
		return nil
	}

	defer s.log.Unlock()

	err := s.checkNoGap(all)
	if err != nil {
		return err
	}

	if isForJournal {
		err = s.appendToJournal(all)
	} else {
		err = s.checkpointJournal(func(b *bbolt.Bucket) error { return putEntries(b, all) })
	}

	if err != nil {
		s.noteRefusedAppend(err)
		return err
	}

	if len(all) > 0 {
		// Raft has already removed any entries after these.
		s.end = all[len(all)-1].index
	}

	return nil
}

// checkNoGap returns an error if appending these entries would leave a gap in the log that no snapshot covers. That
// happens if Raft is wrong about where the log ends (raft_log_watchdog.go). The next start would find such a log
// corrupt.
func (s *store) checkNoGap(all []encodedEntry) error {
	if len(all) == 0 || all[0].index <= s.end+1 {
		return nil
	}
	sm, _, err := snapshotStore{s}.readMeta()
	if err == nil && all[0].index > sm.Meta.Index+1 {
		err = fmt.Errorf("entry %d behind %d: %w", all[0].index, max(s.end, sm.Meta.Index), ErrLogPositionLost)
	}
	return err
}

func putEntries(log *bbolt.Bucket, all []encodedEntry) error {
	for _, e := range all {
		if err := log.Put(indexKey(e.index), e.bytes); err != nil {
			return err
		}
	}
	return nil
}

// removeEntries removes the entries with indexes from lo to hi.
func removeEntries(log *bbolt.Bucket, lo, hi uint64) error {
	var gone [][]byte // a cursor loses its position when its page changes
	c := log.Cursor()
	for k, _ := c.Seek(indexKey(lo)); len(k) == 8 && binary.BigEndian.Uint64(k) <= min(hi, 1<<64-2); k, _ = c.Next() {
		gone = append(gone, bytes.Clone(k))
	}
	for _, k := range gone {
		if err := log.Delete(k); err != nil {
			return err
		}
	}
	return nil
}

// continuesJournal tells whether the entries are consecutive, and directly follow those in the journal.
func (s *store) continuesJournal(all []encodedEntry) bool {
	if len(all) == 0 {
		return false
	}
	next := all[0].index
	if n := len(s.newest.all); n > 0 {
		next = s.newest.first + uint64(n)
	}
	for i, e := range all {
		if e.index != next+uint64(i) {
			return false
		}
	}
	return true
}

// appendToJournal writes entries to the journal and adds them to s.newest.
func (s *store) appendToJournal(all []encodedEntry) error {
	if err := s.writeToJournal(all); err != nil {
		return err
	}

	s.extendTail(all)

	return nil
}

// writeToJournal makes entries durable in the journal. The caller holds the mutex s.log.
func (s *store) writeToJournal(all []encodedEntry) error {
	defer s.trackPendingIO()()
	defer s.noteAppendTime(time.Now())

	n := s.writeCount() + 1
	if err := s.journal.append(all, n); err != nil {
		return err
	}

	s.noteWritten(n)

	return nil
}

// extendTail adds entries to s.newest, where Raft can read them. The caller holds the mutex s.log.
func (s *store) extendTail(all []encodedEntry) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, e := range all {
		s.appendToTail(e)
	}
}

// DeleteRange implements raft.LogStore. It checkpoints the journal, and removes the entries lo to hi, inclusive.
func (s *store) DeleteRange(lo, hi uint64) error {
	s.log.Lock()
	defer s.log.Unlock()
	err := s.checkpointJournal(func(b *bbolt.Bucket) error { return removeEntries(b, lo, hi) })
	if err == nil {
		if hi >= s.end {
			s.end = min(s.end, max(lo, 1)-1)
		}
		s.trimSealed(lo, hi)
	}
	return err
}
