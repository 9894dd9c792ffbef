package controller

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// A snapshot that somebody reads is not deleted for space (DESIGN.md, "Reclaiming space"). Every reader gets its device
// from OpenSnapshot or OpenSnapshotForBackup.

const (
	// readProtection is for how long a read protects a snapshot.
	readProtection = 15 * time.Minute
	// standbyProtection replaces it once a standby site has closed its snapshot. It bridges the pause between the
	// requests of a run.
	standbyProtection = 10 * time.Second
)

type (
	// SnapshotReadBegan says that a device has begun to read a snapshot.
	SnapshotReadBegan struct {
		Snapshot ids.ID
		// IsCopy says that a backup or a standby site reads the snapshot that was made for it. That can take days, and
		// can be repeated with another snapshot. So it protects the snapshot only until hosts' writes wait.
		IsCopy bool
	}
	// SnapshotReadEnded says that such a device was closed, or has been idle for long.
	SnapshotReadEnded struct {
		Snapshot ids.ID
		IsCopy   bool
		Linger   time.Duration // for how long the snapshot stays protected
	}
)

// snapshotReads is who reads one snapshot.
type snapshotReads struct{ copies, others readers }

// readers are the devices of one kind that read a snapshot.
type readers struct {
	devices int           // how many have begun, and not ended
	until   time.Duration // the snapshot counts as read until then in any case
}

func (r readers) areActive(now time.Duration) bool { return r.devices > 0 || now < r.until }

func (x *snapshotReads) ofKind(isCopy bool) *readers {
	if isCopy {
		return &x.copies
	}

	return &x.others
}

func (ev SnapshotReadBegan) apply(c *Core) {
	c.forgetOldReads()

	x := c.reads[ev.Snapshot]
	x.ofKind(ev.IsCopy).devices++
	c.reads[ev.Snapshot] = x
}

func (ev SnapshotReadEnded) apply(c *Core) {
	x, isRead := c.reads[ev.Snapshot]
	if !isRead {
		return
	}

	r := x.ofKind(ev.IsCopy)
	r.devices--
	r.until = max(r.until, c.now+ev.Linger)
	c.reads[ev.Snapshot] = x
}

func (c *common) isBeingRead(id ids.ID) bool   { return c.reads[id].others.areActive(c.now) }
func (c *common) isBeingCopied(id ids.ID) bool { return c.reads[id].copies.areActive(c.now) }

// isKeptForReader tells whether a snapshot's readers keep it from being deleted for space.
func (s *snapshotManager) isKeptForReader(x *catalog.Snapshot) bool {
	return s.isBeingRead(x.ID) || (s.isBeingCopied(x.ID) && !s.copiesYield(x.Volume))
}

// copiesYield tells whether hosts' writes wait in a pool of a volume (invariant 39). The copies of a suspended volume
// never yield, because its own hosts wait for the switch of the sites.
func (s *snapshotManager) copiesYield(v ids.Volume) bool {
	return slices.ContainsFunc(s.reclaims, func(m *poolReclaim) bool {
		if len(m.writers) == 0 {
			return false
		}

		tv, isThere := s.volumeAt(m.place, v)
		return isThere && !tv.IsSuspended()
	})
}

func (c *common) forgetOldReads() {
	maps.DeleteFunc(c.reads, func(id ids.ID, _ snapshotReads) bool {
		return !c.isBeingRead(id) && !c.isBeingCopied(id)
	})
	if c.reads == nil {
		c.reads = map[ids.ID]snapshotReads{}
	}
}

// inheritReads protects the snapshots that were being read under the former leader. Their readers may need longer to
// come back than this leader needs to find the pool full.
func (c *common) inheritReads() {
	c.forgetOldReads()

	for _, id := range c.view.ReadSnapshots {
		x := c.reads[id]
		x.others.until = max(x.others.until, c.now+readProtection)
		c.reads[id] = x
	}
}

// recordReads brings the catalog's list for inheritReads up to date. It is called whenever a pool is short of space,
// which also repeats a proposal that has failed.
func (s *snapshotManager) recordReads() {
	if s.isRecordingReads {
		return
	}

	s.forgetOldReads()
	list := slices.SortedFunc(maps.Keys(s.reads), func(a, b ids.ID) int { return slices.Compare(a[:], b[:]) })
	list = slices.DeleteFunc(list, func(id ids.ID) bool { return !s.isBeingRead(id) })
	list = list[:min(len(list), catalog.MaxReadSnapshots)]
	if slices.Equal(list, s.view.ReadSnapshots) {
		return
	}

	s.isRecordingReads = true
	s.core.propose(catalog.SetReadSnapshots{Epoch: s.epoch, Snapshots: list},
		func(Decided) { s.isRecordingReads = false })
}

// readTracker tells Core when one device begins and ends to read. It implements snapshot.Observer.
type readTracker struct {
	step     func(Event)
	snapshot ids.ID
	isCopy   bool
	linger   time.Duration // for how long the last read protects the snapshot after Closed

	mu   sync.Mutex  // guards the fields below, and keeps the events in order
	last time.Time   // when the last read began
	idle *time.Timer // calls endIfIdle; nil: Core does not count this device
}

// Reading implements snapshot.Observer.
func (t *readTracker) Reading() {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.last = time.Now()
	if t.idle == nil {
		t.idle = time.AfterFunc(readProtection, t.endIfIdle)
		t.step(SnapshotReadBegan{Snapshot: t.snapshot, IsCopy: t.isCopy})
	}
}

// Closed implements snapshot.Observer.
func (t *readTracker) Closed() {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.end(t.linger - time.Since(t.last))
}

func (t *readTracker) endIfIdle() {
	t.mu.Lock()
	defer t.mu.Unlock()

	left := readProtection - time.Since(t.last)
	if left > 0 && t.idle != nil {
		t.idle.Reset(left)
	} else {
		t.end(0)
	}
}

// end ends the reading of this device, if it has begun. The caller holds mu.
func (t *readTracker) end(linger time.Duration) {
	if t.idle != nil {
		t.idle.Stop()
		t.idle = nil
		t.step(SnapshotReadEnded{Snapshot: t.snapshot, IsCopy: t.isCopy, Linger: linger})
	}
}
