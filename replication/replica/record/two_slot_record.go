package record

import (
	"errors"
	"fmt"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// TwoSlotRecord is a small record that is overwritten in place, alternately in two blocks of a file. So a write needs
// no new space, and if it is torn, the other block still has the record before it. The record has a counter, which
// grows with each write.
//
// If one block is corrupt, that is treated as a torn write, which was never acknowledged. If the newer block was
// corrupted later, the record goes back by one write. For a pool's epochs, this looks as if its disk had been reverted
// to an earlier state, which the next leader notices.
type TwoSlotRecord struct {
	disk     vfs.Disk // the disk that has the file
	path     string   // the path of the file
	F        vfs.File // the open file
	failures uint64   // vfs.Disk.FailedFlushes when the file was opened: how many flushes of the disk had failed
	Count    uint64   // how many times the record was written
}

// Open opens the file. It is called again if another flush on the same disk has failed.
func (s *TwoSlotRecord) Open(d vfs.Disk, path string) error {
	failures := d.FailedFlushes()
	f, err := d.Open(path, vfs.BlockSize)
	if err != nil {
		return err
	}
	if s.F != nil {
		s.F.Close()
	}
	s.disk, s.path, s.F, s.failures = d, path, f, failures
	return nil
}

// Close closes the file, if it is open.
func (s *TwoSlotRecord) Close() {
	if s.F != nil {
		s.F.Close()
	}
}

// Load reads the record. The callback decode checks a block, and returns its counter. Its last call is for the block
// that counts.
func (s *TwoSlotRecord) Load(decode func([]byte) (uint64, error)) error {
	if n, err := s.F.Size(); err != nil {
		return err
	} else if n < 2*vfs.BlockSize {
		return vfs.ShortError(n)
	}
	// A former process may have died between a write and its flush. Only bytes that would survive a crash may be used.
	err := s.F.Flush()
	for range 2 {
		if !vfs.IsOtherFlushFailure(err) {
			break
		}
		if err = s.Open(s.disk, s.path); err == nil {
			err = s.F.Flush()
		}
	}
	if err != nil {
		return err
	}
	var best []byte
	var last error
	damaged := 0
	for i := range int64(2) {
		b := make([]byte, vfs.BlockSize)
		if err := s.F.ReadAt(b, i*vfs.BlockSize); err != nil {
			return err
		}
		if block.IsZero(b) {
			continue
		}
		count, err := decode(b)
		switch {
		case errors.Is(err, vfs.ErrVersion):
			return err
		case err != nil || count%2 != uint64(i):
			damaged++
			last = err
			if err == nil {
				last = fmt.Errorf("%w: block %d has write %d, which belongs in the other block", vfs.ErrCorrupt, i,
					count)
			}
		case count > s.Count:
			s.Count, best = count, b
		}
	}
	if damaged == 2 || damaged == 1 && best == nil && s.secondSlot() {
		return last
	}
	if best != nil {
		_, err := decode(best)
		return err
	}
	return nil
}

// secondSlot reports whether the record was written at least twice: block 0, which gets the second write, is not blank
// or cannot be read. In that case a corrupt block beside a blank one cannot be a torn first write.
func (s *TwoSlotRecord) secondSlot() bool {
	b := make([]byte, vfs.BlockSize)
	return s.F.ReadAt(b, 0) != nil || !block.IsZero(b)
}

// Write stores b as the record; the counter in b must be s.Count+1. After an error the block being written may have any
// content, but the other block is intact. The caller may retry only if the disk was full; the retry goes to the same
// block.
//
// If another flush on the same disk fails, this record is not lost: what the file had was flushed before. So the file
// is reopened, and the block is written again to the same place.
func (s *TwoSlotRecord) Write(b []byte) (err error) {
	for range 3 {
		if s.failures != s.disk.FailedFlushes() {
			if err = s.Open(s.disk, s.path); err != nil {
				return err
			}
		}
		if err = s.F.WriteAt(b, int64((s.Count+1)%2)*vfs.BlockSize); err == nil {
			err = s.F.Flush()
		}
		if err == nil {
			s.Count++
			return nil
		}
		if !vfs.IsOtherFlushFailure(err) {
			return err
		}
	}
	return err
}
