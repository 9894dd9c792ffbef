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

// This file raises the incidents that keep schedules from locking the snapshots of an attack (DESIGN.md, "Locks").

// rewriteWatchInterval is how often the leader looks for unusual rewrites.
const rewriteWatchInterval = 10 * time.Second

// Space is the part of *storage.Manager that this package needs.
type Space interface {
	// UsedSpace returns figures that may be a minute old, and Measure present ones.
	UsedSpace() capacity.Used
	Measure(ctx context.Context, volumes []catalog.Volume) capacity.Used
	NominalSpaceNow(ctx context.Context) capacity.Cluster
}

// rewriteLoop watches all volumes between their snapshots. It raises an incident only if present figures confirm it,
// because a rollback may have undone the rewrite.
func (m *Manager) rewriteLoop() base.Loop {
	step := func(ctx context.Context) error {
		st := m.Cluster.State()

		var suspects []catalog.Volume
		for _, b := range unusualRewrites(capacity.Cluster{State: st, Used: m.Space.UsedSpace(), Now: m.Time.Date()},
			st.VolumesByName()) {
			suspects = append(suspects, st.Volumes[b.Incident.Volume])
		}
		if len(suspects) == 0 {
			return nil
		}

		used := m.Space.Measure(ctx, suspects)
		space := capacity.Cluster{State: m.Cluster.State(), Used: used, Now: m.Time.Date()}
		return m.raise(ctx, unusualRewrites(space, suspects))
	}

	return base.Loop{Name: "unusual-rewrites", Every: rewriteWatchInterval, While: base.Leading(m.Cluster), Step: step}
}

// checkBeforeLocking raises an incident for each of the volumes whose next snapshot must not be locked.
func (m *Manager) checkBeforeLocking(ctx context.Context, x catalog.Schedule, which []ids.Volume) error {
	if x.LockDays == 0 {
		return nil
	}

	st := m.Cluster.State()
	var volumes []catalog.Volume
	for _, id := range which {
		volumes = append(volumes, st.Volumes[id])
	}

	space, err := m.watchedSpace(ctx, volumes)
	if err != nil {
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
	for _, v := range volumes {
		v, exists := st.Volumes[v.ID]
		if !exists || v.Hidden != nil || v.IsSuspended() || v.IsBeingOverwritten() {
			continue
		}

		former, had := st.IncidentOf(catalog.UnusualRewrite, v.ID)
		if had && former.IsOpen() {
			continue
		}

		rewrite, isUnusual := space.UnusualRewrite(v)
		if !isUnusual {
			continue
		}

		b := incidentCommand(st, catalog.UnusualRewrite, rewrite)
		for _, x := range space.OrderedSnapshots(v.ID) {
			if isOfLockingSchedule(st, x) {
				b.Hold, b.Incident.Snapshot, b.Incident.Since = []ids.ID{x.ID}, x.Name, x.Time
			}
			if x.ID == rewrite.Since.ID {
				break
			}
		}

		all = append(all, b)
	}

	return all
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
