package cluster

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pmsapp/pmsapp/internal/await/tick"
)

// Raft remembers the index of its last log entry in memory. In two cases that index refers to an entry that the store
// no longer has. First, when a snapshot from the leader replaces a longer log, whose last entries no other node had.
// Second, when a write fails after entries were removed from the end of the log. Raft then refuses everything that a
// leader sends, until the process restarts and reads the log again.

// isLogPositionLost tells whether Raft's last entry is in neither the log nor the snapshot. It is also briefly true in
// normal operation, whenever a leader replaces entries.
func isLogPositionLost(r *raft.Raft, s *store) bool {
	last := r.LastIndex()
	if _, has, err := s.indexRange(); err != nil || last <= has {
		return false
	}
	sm, _, err := snapshotStore{s}.readMeta()
	return err == nil && last > sm.Meta.Index
}

// watchLog returns ErrLogPositionLost when the entry that Raft takes for its last one has been missing from the store
// for longer than diskHangTimeout. It returns nil when ctx ends.
func watchLog(ctx context.Context, r *raft.Raft, s *store) error {
	ticker := tick.New(time.Second)
	// It counts ticks instead of measuring time, because this process may have been suspended.
	for seen := 0; seen <= int(diskHangTimeout/time.Second); seen++ {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.Next():
		}
		if !isLogPositionLost(r, s) {
			seen = -1
		}
	}
	return ErrLogPositionLost
}
