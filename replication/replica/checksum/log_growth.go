package checksum

import (
	"fmt"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// This file lets a log grow that has filled between two checkpoints (DESIGN.md, "How the log grows").

// canLogGrow reports whether the log is below its greatest length. The caller holds the lock writing.
func (s *Table) canLogGrow() bool { return s.log.header.size() < logSize(s.size) }

// growLog doubles the log, unless it has its greatest length or the pool has no space. If its header cannot be written,
// the log is removed. The caller holds the lock writing.
func (s *Table) growLog() (hasGrown bool, err error) {
	if !s.canLogGrow() {
		return false, nil
	}

	l, old := &s.log, s.log.header
	grown := logHeader{old.generation, min(2*old.slots, int(logSize(s.size)/vfs.BlockSize))}

	b := block.Get(int(grown.size() - old.size()))
	defer block.Put(b)

	encodeEmptySlots(b, s.volume, old.generation, firstLogBlock)

	at := logStart(s.size) + old.size()
	if l.host.Data.WriteAt(b, at) != nil {
		_ = l.host.Data.Zero(at, int64(len(b))) // What stays of it only wastes space.

		return false, nil
	}

	// The header must never name a slot that a crash can leave invalid.
	if err := l.host.Data.Flush(); err != nil {
		return false, fmt.Errorf("growing the checksum log: %w", err)
	}
	if s.writeLogHeader(grown) != nil {
		return false, s.removeLog()
	}
	l.setHeader(grown)

	l.mu.Lock()
	defer l.mu.Unlock()

	for slot := old.slots; slot < grown.slots; slot++ {
		l.free = append(l.free, slot)
	}

	return true, nil
}
