package catalog

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/pmsapp/pmsapp/internal/erasure"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file applies the commands about snapshots of volumes (snapshot_commands.go).

func (s *State) setSnapshots(v ids.Volume, list []Snapshot) {
	s.copySnapshots()
	s.putSnapshots(v, list)
}

// copySnapshots gives the state a map of snapshots of its own. A command about many volumes calls it only once.
func (s *State) copySnapshots() { s.Snapshots = maps.Clone(s.Snapshots) }

// putSnapshots replaces the snapshots of a volume. The command has called copySnapshots.
func (s *State) putSnapshots(v ids.Volume, list []Snapshot) {
	if len(list) < len(s.Snapshots[v]) {
		for _, x := range s.Snapshots[v] {
			if !slices.ContainsFunc(list, func(o Snapshot) bool { return o.ID == x.ID }) {
				s.dropOpeners(x.ID)
			}
		}
	}
	if s.Snapshots == nil {
		s.Snapshots = map[ids.Volume][]Snapshot{}
	}
	s.Snapshots[v] = list
	if len(list) == 0 {
		delete(s.Snapshots, v)
	}
	if len(s.Snapshots) == 0 {
		s.Snapshots = nil
	}
}

func (s *State) takeSnapshot(c Command, b TakeSnapshot) error {
	if err := s.checkEpoch(b.Epoch); err != nil {
		return err
	}
	by := slices.Contains([]SnapshotCreator{ByPerson, BySchedule, ByItself, ByStandby, ByRecoveryPoint}, b.By)
	if b.Group.IsZero() || b.Time.IsZero() || len(b.Points)+len(b.Frozen) == 0 || !by {
		return invalid("a snapshot of %d volumes, by %.20q", len(b.Points), string(b.By))
	}
	if len(s.SnapshotGroup(b.Group)) > 0 {
		return nil
	}
	all := len(b.Points)
	for _, list := range s.Snapshots {
		all += len(list)
	}
	if all > MaxAllSnapshots {
		return fmt.Errorf("%w snapshots: at most %d are allowed for all volumes together, so delete some", ErrLimit,
			MaxAllSnapshots)
	}
	x := Snapshot{Group: b.Group, Name: b.Name, Time: b.Time, Lineage: s.Lineage, Index: s.Index, By: b.By,
		LockedUntil: b.LockedUntil, Note: b.Note, Labels: b.Labels, Due: b.Due, BackupTo: s.backupTarget(b)}
	if !x.BackupTo.IsZero() {
		x.By = BySchedule // so it can be reclaimed if a pool is full (invariant 39)
	}
	if err := x.checkDetails(c.Time); err != nil {
		return err
	}
	var err error
	if x.Until, err = s.expiry(b.Keep); err != nil {
		return err
	}
	s.copySnapshots()
	volumes, points := map[ids.Volume]bool{}, map[ids.ID]bool{}
	for _, cut := range b.Points {
		if volumes[cut.Volume] || points[cut.ID] {
			return invalid("a volume twice in a snapshot")
		}
		volumes[cut.Volume], points[cut.ID] = true, true
		if err := s.addSnapshot(b.Epoch, cut, x); err != nil {
			return err
		}
	}
	if err := s.recordPairedSnapshots(b); err != nil {
		return err
	}
	if b.Points, err = s.adoptFrozen(b); err != nil {
		return err
	}
	if err := s.wantBackups(c, b); err != nil {
		return err
	}
	return s.recordScheduled(b.Due)
}

// addSnapshot adds the snapshot of one volume. x has the fields that are the same for all volumes of the group. The
// command has called copySnapshots.
func (s *State) addSnapshot(epoch uint64, cut SettledPoint, x Snapshot) error {
	v, err := s.volumeForReplicaChange(epoch, cut.Volume, cut.Version)
	if err != nil {
		return err
	}
	if err := s.checkSnapshotNameFree(v.ID, x.Name, ids.ID{}); err != nil {
		return err
	}
	if err := cmp.Or(v.checkNotHidden(), v.checkRestored()); err != nil {
		return err
	}
	if err := v.checkFiles(cut.Files); err != nil {
		return err
	}
	list := s.Snapshots[v.ID]
	switch {
	case v.Rollback != nil: // the volume's content is partly that of the snapshot
		return fmt.Errorf("%s is being rolled back to a snapshot: %w", v.Name, ErrInUse)
	case AtSnapshotLimit(list):
		return fmt.Errorf("%w snapshots of %s: at most %d are allowed, so delete some", ErrLimit, v.Name, MaxSnapshots)
	case cut.ID.IsZero() || len(cut.Settled) != len(v.InSync) || slices.ContainsFunc(v.InSync, func(p Place) bool {
		return !slices.Contains(cut.Settled, p.Pool)
	}):
		return invalid("%s: the snapshot point is not on all in-sync replicas", v.Name)
	}
	x.ID, x.Volume, x.Size, x.CompleteIn, x.Files = cut.ID, v.ID, v.Size, cut.Settled, cut.Files
	x.Padding = v.Padding
	s.putSnapshots(v.ID, append(slices.Clip(list), x))
	return nil
}

// expiry returns the value of Snapshot.Until for a snapshot that is to expire after a number of seconds (the parameter
// keep). If that number is 0, the snapshot never expires.
func (s *State) expiry(keep int64) (int64, error) {
	switch {
	case keep < 0 || keep > maxLocked*366*24*3600:
		return 0, invalid("a snapshot that is kept for %d seconds", keep)
	case keep == 0:
		return 0, nil
	}
	return s.ExpiryClock + keep, nil
}

// changeSnapshot returns a snapshot that a command is to change, and its index in the list of its volume. The volume
// may be in the trash. Hidden snapshots cannot be changed.
func (s *State) changeSnapshot(epoch uint64, v ids.Volume, id ids.ID) (x Snapshot, i int, err error) {
	if err := s.checkEpoch(epoch); err != nil {
		return Snapshot{}, 0, err
	}
	if i = slices.IndexFunc(s.Snapshots[v], func(x Snapshot) bool {
		return x.ID == id && !x.Hidden
	}); i < 0 {
		return Snapshot{}, 0, ErrNoSnapshot
	}
	return s.Snapshots[v][i], i, nil
}

func (s *State) dropSnapshot(c Command, b DropSnapshot) error {
	x, _, err := s.changeSnapshot(b.Epoch, b.Volume, b.Snapshot)
	switch {
	case err == ErrNoSnapshot:
		return nil
	case err != nil:
		return err
	}

	reason := erasure.Confirmed
	switch {
	case b.Expired:
		reason = erasure.Expired
	case b.ForSpace:
		reason = erasure.ForSpace
	}

	if err := s.mayEraseSnapshot(&x, reason, c.Time); err != nil {
		return err
	}

	s.eraseSnapshots(snapshotErasure{reason, c.Time, func(o *Snapshot) bool { return o.ID == x.ID }}, b.Volume)
	if b.ForSpace {
		s.recordIncident(Incident{Kind: SnapshotsLost, Volume: b.Volume, Time: c.Time, Snapshot: x.Name})
	}

	return nil
}

func (s *State) setSnapshot(c Command, b SetSnapshot) error {
	x, i, err := s.changeSnapshot(b.Epoch, b.Volume, b.Snapshot)
	if err != nil {
		return err
	}
	if b.Name != nil {
		if err := s.checkSnapshotNameFree(b.Volume, *b.Name, x.ID); err != nil {
			return err
		}
		x.Name = *b.Name
	}
	if b.Keep != nil {
		if x.Until, err = s.expiry(*b.Keep); err != nil {
			return err
		}
	}
	if err := s.prolongLocks(c, b, &x); err != nil {
		return err
	}
	if b.Note != nil {
		x.Note = *b.Note
	}
	if b.Labels != nil {
		x.Labels = b.Labels
	}
	if err := x.checkDetails(c.Time); err != nil {
		return err
	}
	list := slices.Clone(s.Snapshots[b.Volume])
	list[i] = x
	s.setSnapshots(b.Volume, list)
	return nil
}

func (s *State) addFoundSnapshot(c Command, b AddFoundSnapshot) error {
	if err := s.checkEpoch(b.Epoch); err != nil {
		return err
	}
	v, ok := s.Volumes[b.Volume]
	list := s.Snapshots[b.Volume]
	switch {
	case !ok:
		return ErrNoVolume
	case slices.ContainsFunc(list, func(x Snapshot) bool { return x.ID == b.Snapshot }):
		return nil
	case v.Hidden != nil && v.Hidden.Purged: // nobody could see the snapshot, or delete it
		return v.checkNotHidden()
	case b.Snapshot.IsZero() || b.Size <= 0 || b.Size%int64(v.Logical) != 0:
		return invalid("%s: a snapshot of %d bytes", v.Name, b.Size)
	case AtSnapshotLimit(list):
		return fmt.Errorf("%w snapshots of %s: at most %d are allowed, so delete some", ErrLimit, v.Name, MaxSnapshots)
	}

	note := "from before the catalog was restored from a backup: its name and its time are not known"
	if s.IsQuorumForced() {
		note = "found on a replica after the quorum was forced: its name and its time are not known"
	}

	s.setSnapshots(v.ID, append(slices.Clip(list), Snapshot{ID: b.Snapshot, Volume: v.ID, Group: b.Snapshot,
		Name: "found-" + b.Snapshot.String(), Size: min(b.Size, v.Size), Time: c.Time, Lineage: s.Lineage,
		Index: s.Index, Padding: v.paddingAt(b.Size),
		By: ByPerson, CompleteIn: []ids.Pool{b.Pool}, Note: note}))
	return nil
}

func (s *State) setCompleteSnapshots(b SetCompleteSnapshots) error {
	if err := s.checkEpoch(b.Epoch); err != nil {
		return err
	}
	v, ok := s.Volumes[b.Volume]
	switch {
	case !ok:
		return ErrNoVolume
	case !slices.ContainsFunc(v.Replicas, func(p Place) bool { return p.Pool == b.Pool }):
		return fmt.Errorf("%s: %w", v.Name, ErrNoReplica)
	}
	s.copySnapshots()
	s.recordCompleteSnapshots(b.Volume, b.Pool, func(x ids.ID) bool { return slices.Contains(b.Snapshots, x) })
	return nil
}

// recordCompleteSnapshots records which snapshots of a volume the replica in a pool has completely. The command has
// called copySnapshots.
func (s *State) recordCompleteSnapshots(v ids.Volume, p ids.Pool, whole func(ids.ID) bool) {
	list, changed := slices.Clone(s.Snapshots[v]), false
	for i, x := range list {
		has := slices.Contains(x.CompleteIn, p)
		changed = changed || has != whole(x.ID)
		switch {
		case has && !whole(x.ID):
			list[i].CompleteIn = slices.DeleteFunc(slices.Clone(x.CompleteIn), func(q ids.Pool) bool { return q == p })
			s.forgetScrubbedSnapshots(v, p)
		case !has && whole(x.ID):
			list[i].CompleteIn = append(slices.Clip(x.CompleteIn), p)
			if len(x.CompleteIn) == 0 && x.Corruption != nil && s.MayWrite(returnedSnapshotsSince) == nil {
				list[i].Corruption = x.Corruption.Updated(*x.Corruption, nil)
			}
		}
	}
	if changed {
		s.putSnapshots(v, list)
	}
}

// clearCompleteSnapshots records that a pool no longer has any snapshot of a volume, because the replica there is gone.
func (s *State) clearCompleteSnapshots(v ids.Volume, p ids.Pool) {
	s.copySnapshots()
	s.recordCompleteSnapshots(v, p, func(ids.ID) bool { return false })
}

// clearPoolSnapshots records that a pool no longer has any snapshot of any volume.
func (s *State) clearPoolSnapshots(p ids.Pool) {
	s.copySnapshots()
	for v := range s.Snapshots {
		s.recordCompleteSnapshots(v, p, func(ids.ID) bool { return false })
	}
}
