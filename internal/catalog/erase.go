package catalog

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/erasure"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file has the only functions that take snapshots and volumes out of the catalog for good. Each asks package
// erasure first (invariant 43). The parameter now is always the time by the leader's clock.

// snapshotErasure is a request to delete snapshots.
type snapshotErasure struct {
	reason  erasure.Reason
	now     time.Time
	matches func(*Snapshot) bool
}

// IsReclaimable tells whether a snapshot of v is of a kind that a full pool may delete. Apart from those of schedules
// and for a standby site, these are the ones that pmsApp makes of a share before it restores files. There may be many
// of them, and nobody has asked for them.
func (x *Snapshot) IsReclaimable(v *Volume) bool {
	return x.By == BySchedule || x.By == ByStandby || x.By == ByItself && v.Share
}

// mayEraseSnapshot returns nil if a snapshot may be deleted for a reason.
func (s *State) mayEraseSnapshot(x *Snapshot, reason erasure.Reason, now time.Time) error {
	v, isListed := s.Volumes[x.Volume]
	if !isListed {
		v = s.Trash[x.Volume].Volume
	}

	isPurged := reason == erasure.Unused && v.isPurged()
	lock, use := s.mayDrop(x, now), s.snapshotInUse(x)

	objection := erasure.Check(reason, erasure.Facts{
		IsLocked:      lock != nil,
		IsInUse:       use != nil && !isPurged,
		IsExpired:     x.Until != 0 && x.Until <= s.ExpiryClock,
		IsManaged:     x.Due != nil || !x.BackupTo.IsZero() || x.By == ByStandby || x.By == ByRecoveryPoint,
		IsReclaimable: x.IsReclaimable(&v),
		IsDeleted:     isPurged,
	})

	switch objection {
	case erasure.None:
		return nil
	case erasure.Locked:
		return lock
	case erasure.InUse:
		return use
	}

	return fmt.Errorf("snapshot %s stays, because %s: %w", x.Name, objection, ErrInUse)
}

// eraseSnapshots deletes those matching snapshots of some volumes for which the reason holds. A snapshot that clones
// still read is kept instead, with Hidden set.
func (s *State) eraseSnapshots(e snapshotErasure, volumes ...ids.Volume) {
	s.copySnapshots()
	clones := s.Clones()

	for _, v := range volumes {
		left, isChanged := make([]Snapshot, 0, len(s.Snapshots[v])), false
		for _, x := range s.Snapshots[v] {
			if x.Hidden || !e.matches(&x) || s.mayEraseSnapshot(&x, e.reason, e.now) != nil {
				left = append(left, x)
				continue
			}

			isChanged = true
			if slices.ContainsFunc(clones[x.ID], func(c Volume) bool { return c.isCloneOf(v, x.ID) }) {
				x.Hidden, x.Until, x.Due, x.Export, x.BackupTo = true, 0, nil, nil, ids.ID{}
				left = append(left, x)
			}
		}

		if isChanged {
			s.putSnapshots(v, left)
			s.dropLostBackups(v)
		}
	}
}

// releaseSource is called when a volume has no source any more, or has been deleted for good. It deletes the volume's
// former source snapshot, if that snapshot is hidden and no other clone reads it.
func (s *State) releaseSource(was *CloneSource) {
	if was == nil {
		return
	}

	list, isRead := s.Snapshots[was.Volume], len(s.Readers(was.Volume, was.Snapshot)) > 0
	left := slices.DeleteFunc(slices.Clone(list), func(x Snapshot) bool {
		facts := erasure.Facts{IsDeleted: x.Hidden, IsInUse: isRead}

		return x.ID == was.Snapshot && erasure.Check(erasure.Unused, facts) == erasure.None
	})

	if len(left) < len(list) {
		s.setSnapshots(was.Volume, left)
	}
}

// mayEraseVolume returns nil if a deleted volume may be purged for a reason.
func (s *State) mayEraseVolume(t TrashedVolume, reason erasure.Reason, now time.Time) error {
	lock := s.checkNoLocks(t.Volume, now)

	objection := erasure.Check(reason, erasure.Facts{
		IsLocked:      lock != nil,
		IsExpired:     t.Until <= s.ExpiryClock,
		IsReclaimable: s.isReclaimable(t),
		IsDeleted:     t.Volume.isPurged(),
	})

	switch objection {
	case erasure.None:
		return nil
	case erasure.Locked:
		return lock
	}

	return fmt.Errorf("%s stays in the trash, because %s: %w", t.Volume.Name, objection, ErrInUse)
}

// eraseVolume removes everything that the catalog has of a deleted volume, if the reason holds. Its replicas may be
// removed from then on.
func (s *State) eraseVolume(t TrashedVolume, reason erasure.Reason, now time.Time) error {
	if err := s.mayEraseVolume(t, reason, now); err != nil {
		return err
	}

	v := t.Volume
	s.dropVolume(v.ID)
	s.dropTrash(v.ID)

	if v.Share {
		s.Trees = maps.Clone(s.Trees)
		delete(s.Trees, v.ID)
	}

	s.Reservations = maps.Clone(s.Reservations)
	delete(s.Reservations, v.ID)

	s.endOutcomes(v.ID)
	s.setSnapshots(v.ID, nil)
	s.forgetBackups(v.ID)
	s.dropIncidents(func(x Incident) bool { return x.Volume == v.ID })
	s.dropOpeners(ids.ID(v.ID))
	s.recordPurge(&v)
	s.releaseSource(v.Source)

	return nil
}

// eraseAllButSources is eraseVolume for a volume that clones read. It stays as a hidden volume, with only the snapshots
// that they read.
func (s *State) eraseAllButSources(t TrashedVolume, reason erasure.Reason, now time.Time) error {
	if err := s.mayEraseVolume(t, reason, now); err != nil {
		return err
	}

	v := t.asHidden()
	v.Hidden.Purged, v.Rollback, v.Cursors.Rollback = true, nil, 0
	s.setVolume(v)

	s.eraseSnapshots(snapshotErasure{erasure.Unused, now, func(*Snapshot) bool { return true }}, v.ID)

	return nil
}
