package schedules

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/panicguard"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

// This file makes the snapshots of a schedule when one of its scheduled times has come. A volume that has not changed
// since the schedule's last snapshot of it gets no new one. If no volume has changed, only the time is recorded.

const (
	// compareTimeout limits how long the leader looks for changes. A volume of which nothing is known by then counts as
	// changed.
	compareTimeout = 10 * time.Second
	// comparedAtOnce is how many volumes are looked at in parallel.
	comparedAtOnce = 16
)

// snapshotter is what dueSnapshot.execute needs. Manager implements it.
type snapshotter interface {
	// changedVolumes returns those of the volumes that may have changed since the last snapshot that the schedule has
	// made of them, in the same order. Volumes without such a snapshot are among them.
	changedVolumes(ctx context.Context, x catalog.Schedule, volumes []ids.Volume) []ids.Volume
	// takeSnapshots makes the snapshots, under the id of a group.
	takeSnapshots(ctx context.Context, d dueSnapshot, group ids.ID) ([]catalog.Snapshot, error)
	// commit commits a command to the catalog.
	commit(ctx context.Context, body catalog.Body) error
}

// execute makes a snapshot of the volumes that have changed, or records that none has. It returns d with the volumes
// that still need a snapshot in d.skipped.
//
// The last snapshot of an unchanged volume stands in for its new one. That is only consistent with the new snapshots of
// the other volumes if the volume stays unchanged until they are taken. So execute checks the unchanged volumes again
// afterwards. If one of the volumes has changed in the meantime, all of them get a snapshot of the same instant.
//
// A schedule that makes backups also makes snapshots of unchanged volumes. It leaves out the volumes whose previous
// backup is still under way.
func (d dueSnapshot) execute(ctx context.Context, st *catalog.State, s snapshotter) (dueSnapshot, error) {
	if !d.at.Equal(d.schedule.Done) && len(st.SnapshotGroup(d.groupID())) > 0 {
		// The clock has returned to a time that has its snapshots already.
		return d, s.commit(ctx, d.markDoneCommand())
	}

	all, backsUp := d.volumes, !d.schedule.BackupTo.IsZero()
	if backsUp {
		d.volumes = slices.DeleteFunc(slices.Clone(all), func(v ids.Volume) bool {
			return st.IsBackupInProgress(d.schedule, v)
		})
		d.frozen = slices.DeleteFunc(slices.Clone(d.frozen), func(f catalog.FrozenSnapshot) bool {
			return st.IsBackupInProgress(d.schedule, f.Volume)
		})
	} else {
		d.volumes = s.changedVolumes(ctx, d.schedule, all)
	}
	group := d.groupID()
	take := func(d dueSnapshot) ([]catalog.Snapshot, error) { return s.takeSnapshots(ctx, d, group) }
	var made []catalog.Snapshot
	var failed []skippedVolume
	adopts := len(d.frozen) > 0
	if len(d.volumes) > 0 || adopts {
		var err error
		made, failed, err = d.takeWherePossible(st, take)
		// If each volume that needs a snapshot has failed, the time is still recorded as done for those that need none.
		if err != nil && (adopts || len(failed) < len(d.volumes) || len(failed) == len(all)) {
			return d, err
		}
	}
	d.frozen = nil
	before := slices.Concat(d.skipped, failed)
	all, d.volumes, d.skipped = withoutSkipped(st, all, failed), withoutSkipped(st, d.volumes, failed), before
	if len(d.volumes) == 0 {
		d.volumes = all
		if adopts || d.at.Equal(d.schedule.Done) { // the time is recorded already
			return d, nil
		}
		return d, s.commit(ctx, d.markDoneCommand())
	}
	d.skipped = slices.Concat(before, leftOut(st, d.volumes, made))
	if backsUp || len(d.volumes) == len(all) {
		return d, nil
	}
	rest := slices.DeleteFunc(slices.Clone(all), func(v ids.Volume) bool { return slices.Contains(d.volumes, v) })
	late := s.changedVolumes(ctx, d.schedule, rest)
	if len(late) == 0 {
		return d, nil
	}
	d.volumes, group = all, d.groupID(all...)
	made, failed, err := d.takeWherePossible(st, take)
	if err != nil {
		for _, v := range late {
			d.skipped = append(d.skipped, skippedVolume{st.Volumes[v].Name, textWithHint(err)})
		}
		return d, nil
	}
	d.skipped = slices.Concat(before, failed, leftOut(st, withoutSkipped(st, all, failed), made))
	return d, nil
}

// leftOut returns those of the volumes of which no snapshot was made. That happens if an earlier attempt for the same
// scheduled time was still in progress, and had asked for fewer volumes: the parameter made then contains the snapshots
// of that earlier attempt.
func leftOut(st *catalog.State, volumes []ids.Volume, made []catalog.Snapshot) (out []skippedVolume) {
	for _, v := range volumes {
		if !slices.ContainsFunc(made, func(x catalog.Snapshot) bool { return x.Volume == v }) {
			out = append(out, skippedVolume{st.Volumes[v].Name, "it changed only after an earlier attempt had begun"})
		}
	}
	return out
}

// markDoneCommand returns the catalog command that records the scheduled time d.at as done, without a snapshot. After
// it, neither this leader nor a later one makes a snapshot for that time.
func (d dueSnapshot) markDoneCommand() catalog.PutSchedule {
	x := d.schedule
	x.Done = d.at
	return catalog.PutSchedule{Schedule: x, Seen: x.Changed}
}

// lastSnapshotOf returns the newest snapshot that a schedule has made of a volume. found is false if there is none, or
// if no node has the whole snapshot. That of a manual run does not count, because the next manual run may displace it.
func lastSnapshotOf(st *catalog.State, x catalog.Schedule, v ids.Volume) (last catalog.Snapshot, found bool) {
	for _, s := range slices.Backward(st.SnapshotsOf(v)) {
		if s.Due != nil && s.Due.Schedule == x.ID && !schedule.IsManualRun(s.Due.At) {
			return s, len(s.CompleteIn) > 0
		}
	}
	return catalog.Snapshot{}, false
}

// changedVolumes returns the volumes that may have changed since the schedule's last snapshot of them. It compares them
// in parallel, for at most compareTimeout.
func (m *Manager) changedVolumes(ctx context.Context, x catalog.Schedule, volumes []ids.Volume) []ids.Volume {
	ctx, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()
	st := m.Cluster.State()
	same := make([]bool, len(volumes))
	turns := make(chan struct{}, comparedAtOnce)
	var work panicguard.Group
	for i, v := range volumes {
		last, found := lastSnapshotOf(st, x, v)
		if !found {
			continue
		}
		work.Go(func() {
			turns <- struct{}{}
			defer func() { <-turns }()
			same[i] = m.isUnchanged(ctx, st.Volumes[v], last)
		})
	}
	work.Wait()
	var out []ids.Volume
	for i, v := range volumes {
		if !same[i] {
			out = append(out, v)
		}
	}
	return out
}

// errDiffers ends a comparison at the first difference.
var errDiffers = errors.New("the volume has changed")

// isUnchanged reports whether a volume certainly has the content that it had when a snapshot of it was made. A member
// of the in-sync set knows that from its copy-on-write undo log, so no data is read. If no member knows, the result is
// false. For a share, the ctimes of its files are used instead.
func (m *Manager) isUnchanged(ctx context.Context, v catalog.Volume, last catalog.Snapshot) bool {
	if v.Size != last.Size || v.Rollback != nil || m.Controller.LostBytes(v.ID)[last.ID] > 0 {
		return false
	}
	if v.Share {
		return isShareUnchanged(m.Cluster.State(), last, m.Time.Date())
	}
	d, err := m.Controller.OpenSnapshot(last)
	if err != nil {
		return false
	}
	defer d.Close()
	return d.Diff(ctx, ids.ID{}, 0, v.Size, func(block.Extent) error { return errDiffers }) == nil
}

// commit commits a command to the catalog.
func (m *Manager) commit(ctx context.Context, body catalog.Body) error {
	ctx, cancel := context.WithTimeout(ctx, pruneTimeout)
	defer cancel()
	if _, err := m.Cluster.Propose(ctx, catalog.Command{Body: body}); err != nil {
		return fmt.Errorf("recording that no volume has changed: %w", err)
	}
	return nil
}

// isShareUnchanged reports whether no file of a share has a later ctime than the snapshot last. That proves nothing if
// later changes may have got earlier times: after the share's clock was reset, or if the snapshot is from the future.
func isShareUnchanged(st *catalog.State, last catalog.Snapshot, now time.Time) bool {
	t := st.Trees[last.Volume]
	if t == nil || last.Files == nil || st.WasForcedSince(last) {
		return false
	}

	isFromFuture := last.Files.Clock > max(t.Clock(), now.Add(schedule.JumpThreshold).UnixNano())

	return !isFromFuture && !t.ChangedSince(last.Files.Clock)
}
