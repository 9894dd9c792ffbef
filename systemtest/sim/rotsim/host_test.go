package rotsim

import (
	"errors"
	"slices"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// This file has the reads and writes of hosts and backups.

// reader fills a buffer with the bytes at an offset.
type reader func(off int64, b []byte) error

func deviceReader(dev block.Device) reader {
	return func(off int64, b []byte) error {
		return block.Do(dev, &block.Request{Op: block.Read, Off: off, Len: int64(len(b)), Data: b})
	}
}

// source is a way to read a content.
type source struct {
	name      string
	read      reader
	isReplica bool // it reads one replica, and not whichever has a good copy
}

// check reads n blocks, and has each judged. It returns false if some block has got neither bytes nor a medium error.
func (s *site) check(c *content, from source, first, n int) bool {
	data := make([]byte, n*blockSize)
	err := from.read(int64(first)*blockSize, data)

	switch {
	case err == nil:
		for i := range n {
			s.oracle.judgeBytes(c, first+i, data[i*blockSize:][:blockSize], from.name)
		}

	case !errors.Is(err, block.ErrMedium) && !errors.Is(err, peer.ErrMedium):
		s.log("  no answer: %v", err)
		return false

	case n > 1:
		return s.check(c, from, first, n/2) && s.check(c, from, first+n/2, n-n/2)

	default:
		s.log("  a medium error at block %d of %s from %s", first, c.name, from.name)

		// A replica may be corrupt until the scrub. That repairs no snapshot which shares a lost block with the volume.
		if !from.isReplica || (s.oracle.isScrubbed && !s.oracle.mayFail(&s.oracle.live, first)) {
			s.oracle.judgeError(c, first, from.name)
		}
	}

	return true
}

// read has a host read n blocks, and tells whether it was answered.
func (s *site) read(first, n int) bool {
	m := s.mirror()
	if m == nil {
		return false
	}

	s.log("a host reads blocks %d+%d", first, n)

	return s.check(&s.oracle.live, source{name: "the mirror", read: deviceReader(m)}, first, n)
}

// readSnapshot has a backup read all of a snapshot, and tells whether it was answered.
func (s *site) readSnapshot(x catalog.Snapshot) bool {
	if s.mirror() == nil {
		return false
	}

	dev, err := s.leader.controller.OpenSnapshotForBackup(x)
	if err != nil {
		return false
	}
	defer dev.Close()

	s.log("a backup reads snapshot %s", x.Name)

	return s.check(s.oracle.snapshots[x.ID], source{name: "any replica", read: deviceReader(dev)}, 0, blocks)
}

// write has a host write or zero a range, and tells whether that was acknowledged.
func (s *site) write(off int64, data []byte) bool {
	m := s.mirror()
	if m == nil {
		return false
	}

	r := &block.Request{Op: block.Write, Off: off, Len: int64(len(data)), Data: slices.Clone(data)}
	if block.IsZero(data) {
		r.Op, r.Data = block.Zero, nil
	}

	s.log("a host writes version %d to blocks %g+%g", versionOf(data, off), float64(off)/blockSize,
		float64(len(data))/blockSize)

	err := block.Do(m, r)
	s.oracle.noteWrite(off, data, err == nil)

	if err != nil {
		s.log("  no acknowledgement: %v", err)
		s.stats[statUnfinishedWrites]++
	}

	if errors.Is(err, block.ErrMedium) {
		s.oracle.judgeError(&s.oracle.live, int(off/blockSize), "a write")
	}

	return err == nil
}
