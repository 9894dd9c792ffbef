package schedules

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/health/capacity"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file raises the incidents that hold the snapshots from before an attack, and keep schedules from locking those
// of the attack (DESIGN.md, "Unusual rewrites" and "Locks").

const (
	// rewriteWatchInterval is how often the leader looks for unusual rewrites.
	rewriteWatchInterval = 10 * time.Second
	// heldSnapshots is how many snapshots from before an unusual rewrite are held. The newer one is not clean if the
	// attack began just before it, too late to make that interval a fast one.
	heldSnapshots = 2
)

// Space is the part of *storage.Manager that this package needs.
type Space interface {
	// Measure returns present figures of the volumes. Those of NominalSpaceNow may be a minute old.
	Measure(ctx context.Context, volumes []catalog.Volume) capacity.Used
	NominalSpaceNow(ctx context.Context) capacity.Cluster
}

// rewriteLoop watches all volumes between their snapshots. It has them measured at once if a pool fills fast.
func (m *Manager) rewriteLoop() base.Loop {
	mostFree := map[ids.Pool]int64{} // since the volumes were last measured for a pool

	step := func(ctx context.Context) error {
		space := m.Space.NominalSpaceNow(ctx)

		fillsFast := false
		for _, p := range space.Pools {
			isFilling := mostFree[p.ID]-p.Free >= p.HostReserve()/2
			if isFilling || p.Free > mostFree[p.ID] {
				mostFree[p.ID] = p.Free
			}

			fillsFast = fillsFast || isFilling
		}

		if volumes := volumesWithSnapshots(space.State); fillsFast && len(volumes) > 0 {
			space.Used = m.Space.Measure(ctx, volumes)
		}

		return m.HoldBeforeRewrites(ctx, space)
	}

	return base.Loop{Name: "unusual-rewrites", Every: rewriteWatchInterval, While: base.Leading(m.Cluster), Step: step}
}

func volumesWithSnapshots(st *catalog.State) []catalog.Volume {
	return slices.DeleteFunc(st.VolumesByName(), func(v catalog.Volume) bool { return len(st.Snapshots[v.ID]) == 0 })
}

// HoldBeforeRewrites raises the incidents of the unusual rewrites that some figures show. It does so only if present
// figures confirm them, because a rollback may have undone a rewrite.
func (m *Manager) HoldBeforeRewrites(ctx context.Context, space capacity.Cluster) error {
	space.Now = m.Time.Date()
	volumes := volumesWithSnapshots(space.State)

	var suspects []catalog.Volume
	for _, b := range unusualRewrites(space, volumes) {
		suspects = append(suspects, space.State.Volumes[b.Incident.Volume])
	}
	if len(suspects) == 0 {
		return nil
	}

	space.Used = m.Space.Measure(ctx, suspects)
	space.State = m.Cluster.State()

	return m.raise(ctx, unusualRewrites(space, volumes))
}

// checkBeforeSnapshots raises an incident for each of the volumes whose snapshots must not be pruned after the next
// one, or whose next snapshot must not be locked.
func (m *Manager) checkBeforeSnapshots(ctx context.Context, x catalog.Schedule, which []ids.Volume) error {
	st := m.Cluster.State()
	var volumes []catalog.Volume
	for _, id := range which {
		if len(st.Snapshots[id]) > 0 {
			volumes = append(volumes, st.Volumes[id])
		}
	}
	if len(volumes) == 0 || !x.BackupTo.IsZero() {
		return nil
	}

	space, err := m.watchedSpace(ctx, volumes)
	if err != nil || x.LockDays == 0 {
		return err
	}

	compare, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()

	differing := func(since catalog.Snapshot) (int64, error) { return m.differingBytes(compare, since) }
	return m.raise(ctx, stoppedLocks(space, volumes, differing))
}

// watchedSpace returns the present figures of some volumes, once it has raised the incidents of their unusual rewrites.
func (m *Manager) watchedSpace(ctx context.Context, volumes []catalog.Volume) (capacity.Cluster, error) {
	used := m.Space.Measure(ctx, volumes)
	space := m.Space.NominalSpaceNow(ctx)
	space.Used = used
	space.Now = m.Time.Date()

	err := m.raise(ctx, unusualRewrites(space, volumes))
	space.State = m.Cluster.State()

	return space, err
}

// unusualRewrites returns a command for each of the volumes that is rewritten unusually fast, and has no such incident.
func unusualRewrites(space capacity.Cluster, volumes []catalog.Volume) (all []catalog.RaiseIncident) {
	st := space.State

	var watched []catalog.Volume
	for _, v := range volumes {
		v, exists := st.Volumes[v.ID]
		if !exists || v.Hidden != nil || v.IsSuspended() || v.IsBeingOverwritten() {
			continue
		}

		if former, had := st.IncidentOf(catalog.UnusualRewrite, v.ID); !had || !former.IsOpen() {
			watched = append(watched, v)
		}
	}

	for _, rewrite := range space.UnusualRewrites(watched) {
		b := incidentCommand(st, catalog.UnusualRewrite, rewrite)
		for _, x := range space.OrderedSnapshots(rewrite.Since.Volume) {
			if capacity.IsScheduled(x) && len(x.CompleteIn) > 0 {
				b.Hold, b.Incident.Snapshot, b.Incident.Since = append(b.Hold, x.ID), x.Name, x.Time
			}
			if x.ID == rewrite.Since.ID {
				break
			}
		}

		b.Hold = b.Hold[max(len(b.Hold)-heldSnapshots, 0):]
		all = append(all, b)
	}

	return all
}

// StoppedAtReserve returns the volumes whose writes must stay out of the reserve of a pool, because they would fill it
// with the data of a held snapshot (invariant 28). A rollback may use the reserve, because it gives the space back.
func StoppedAtReserve(st *catalog.State) (volumes []ids.Volume) {
	for _, x := range st.OpenIncidents(catalog.UnusualRewrite) {
		isHeld := slices.ContainsFunc(st.Snapshots[x.Volume], func(s catalog.Snapshot) bool { return s.Held })
		if isHeld && st.Volumes[x.Volume].Rollback == nil {
			volumes = append(volumes, x.Volume)
		}
	}

	return volumes
}

// stoppedLocks returns a command for each of the volumes for which another lock would block the rollback to its oldest
// locked snapshot.
func stoppedLocks(space capacity.Cluster, volumes []catalog.Volume,
	differing func(catalog.Snapshot) (int64, error)) (all []catalog.RaiseIncident) {
	hasStopped := space.State.VolumesWithoutNewLocks()

	var rewrites []capacity.Rewrite
	for _, v := range volumes {
		if locked := lockedSinceAcknowledgement(space, v.ID); len(locked) > 0 && !hasStopped[v.ID] {
			rewrites = append(rewrites, space.RewriteSince(v, locked[0]))
		}
	}

	for _, rewrite := range blockedRollbacks(space, rewrites, differing) {
		locked := lockedSinceAcknowledgement(space, rewrite.Since.Volume)
		b := incidentCommand(space.State, catalog.LocksStopped, rewrite)
		b.Hold = []ids.ID{locked[0].ID, locked[len(locked)-1].ID}
		all = append(all, b)
	}

	return all
}

// blockedRollbacks returns those rewrites that could not be undone if their result were locked. The function differing
// counts the bytes in which a volume differs from a snapshot. It is called only if the sizes of the undo logs, which
// count a block once for each snapshot, do not prove that the rollbacks fit.
func blockedRollbacks(space capacity.Cluster, rewrites []capacity.Rewrite,
	differing func(catalog.Snapshot) (int64, error)) []capacity.Rewrite {
	rewrites = space.BlockedByLocks(rewrites)
	for i, rewrite := range rewrites {
		if bytes, err := differing(rewrite.Since); err == nil {
			rewrites[i].Bytes = min(rewrite.Bytes, bytes)
		}
	}

	return space.BlockedByLocks(rewrites)
}

// lockedSinceAcknowledgement returns the snapshots of a volume that schedules have locked, the oldest first.
func lockedSinceAcknowledgement(space capacity.Cluster, v ids.Volume) []catalog.Snapshot {
	return slices.DeleteFunc(sinceAcknowledgement(space, v, space.OrderedSnapshots(v)), func(x catalog.Snapshot) bool {
		return !isOfLockingSchedule(space.State, x) || !x.IsLocked(space.Now)
	})
}

// sinceAcknowledgement removes from a list the snapshots from before an acknowledgement, with which the admin has
// accepted the state of that time.
func sinceAcknowledgement(space capacity.Cluster, v ids.Volume, list []catalog.Snapshot) []catalog.Snapshot {
	rewritten := space.State.IncidentAsOf(catalog.UnusualRewrite, v, space.Now)
	stopped := space.State.IncidentAsOf(catalog.LocksStopped, v, space.Now)

	return slices.DeleteFunc(list, func(x catalog.Snapshot) bool {
		return x.Time.Before(rewritten.Acknowledged) || x.Time.Before(stopped.Acknowledged)
	})
}

// isOfLockingSchedule tells whether a schedule with locks has made a snapshot, and some replica has it whole.
func isOfLockingSchedule(st *catalog.State, x catalog.Snapshot) bool {
	return !x.Hidden && x.Due != nil && st.Schedules[x.Due.Schedule].LockDays > 0 && len(x.CompleteIn) > 0
}

func incidentCommand(st *catalog.State, kind catalog.IncidentKind, r capacity.Rewrite) catalog.RaiseIncident {
	former, _ := st.IncidentOf(kind, r.Since.Volume)
	return catalog.RaiseIncident{Epoch: st.Epoch, Seen: former.Acknowledged, Incident: catalog.Incident{Kind: kind,
		Volume: r.Since.Volume, Snapshot: r.Since.Name, Since: r.Since.Time, Bytes: r.Bytes, UsualBytes: r.UsualBytes}}
}

// raise commits incidents.
func (m *Manager) raise(ctx context.Context, all []catalog.RaiseIncident) error {
	for _, b := range all {
		commit, cancel := context.WithTimeout(ctx, pruneTimeout)
		_, err := m.Cluster.Propose(commit, catalog.Command{Body: b})
		cancel()

		if err != nil && !errors.Is(err, catalog.ErrNoVolume) {
			return fmt.Errorf("raising the warning %s: %w", b.Incident.Kind, err)
		}
	}

	return nil
}

// differingBytes returns in how many bytes a snapshot may differ from its volume.
func (m *Manager) differingBytes(ctx context.Context, x catalog.Snapshot) (bytes int64, err error) {
	d, err := m.Controller.OpenSnapshot(x)
	if err != nil {
		return 0, err
	}
	defer d.Close()

	err = d.Diff(ctx, ids.ID{}, 0, x.Size, func(e block.Extent) error {
		bytes += e.Len
		return nil
	})
	return bytes, err
}

// RewriteWarnings returns the warnings about unusual rewrites, and about schedules that have stopped locking.
func RewriteWarnings(st *catalog.State) (all []warning.Warning) {
	for _, kind := range []warning.Of[warning.Rewrite]{warning.UnusualRewrite, warning.LocksStopped} {
		for _, x := range st.OpenIncidents(catalog.IncidentKind(kind.Kind)) {
			args := warning.Rewrite{Snapshot: x.Snapshot, Since: x.Since, Bytes: x.Bytes, UsualBytes: x.UsualBytes}
			for _, snapshot := range st.Snapshots[x.Volume] {
				if snapshot.Held {
					args.Held = append(args.Held, snapshot.Name)
				}
			}

			name := cmp.Or(st.Volumes[x.Volume].Name, st.Trash[x.Volume].Volume.Name)
			all = append(all, kind.About(warning.Volume(name), args))
		}
	}

	return all
}
