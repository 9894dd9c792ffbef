package schedules

import (
	"context"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health/capacity"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file keeps operators and plugins from turning locks against the owner (DESIGN.md, "Locks of limited roles").

// maxVolumesWithLocks is up to how many volumes with locks, those in the trash included, limited roles may lock another
// one. Such a volume cannot be purged, so it keeps its place among catalog.MaxVolumes.
const maxVolumesWithLocks = catalog.MaxVolumes * 3 / 4

const askAnAdmin = "leave the lock out, or let an admin lock it"

// isLimited tells whether a caller has a role below admin. The cluster itself has no name.
func isLimited(who api.Caller) bool { return who.Name != "" && who.Role != "admin" }

// MayLock returns an error if the caller is no admin, and a new or longer lock of some snapshots could harm the owner.
// A snapshot without an ID stands for one that is about to be taken of its Volume.
func (m *Manager) MayLock(ctx context.Context, snapshots []catalog.Snapshot) error {
	who := api.CallerOf(ctx)
	if !isLimited(who) || len(snapshots) == 0 {
		return nil
	}

	st := m.Cluster.State()
	var volumes []catalog.Volume
	for _, x := range withSources(st, snapshots) {
		volumes = append(volumes, st.Volumes[x.Volume])
	}

	space, err := m.watchedSpace(ctx, volumes)
	if err != nil {
		return err
	}

	compare, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()

	differing := func(since catalog.Snapshot) (int64, error) { return m.differingBytes(compare, since) }

	return mayLock(who, space, snapshots, differing)
}

// mayLockBy is MayLock for the next snapshots of a schedule. It leaves out the volumes that the schedule would not
// lock, because they have an incident.
func (m *Manager) mayLockBy(ctx context.Context, x catalog.Schedule) error {
	if x.LockDays == 0 {
		return nil
	}

	st := m.Cluster.State()
	isSuspect := st.VolumesWithoutNewLocks()

	var next []catalog.Snapshot
	for v := range st.VisibleVolumes() {
		if x.Covers(v) && !isSuspect[v.ID] {
			next = append(next, catalog.Snapshot{Volume: v.ID})
		}
	}

	return m.MayLock(ctx, next)
}

func mayLock(who api.Caller, space capacity.Cluster, snapshots []catalog.Snapshot,
	differing func(catalog.Snapshot) (int64, error)) error {
	pinned := withSources(space.State, snapshots)

	for _, x := range pinned {
		if err := checkNoIncident(who, space, x); err != nil {
			return err
		}
	}

	if err := checkRollbacksFit(who, space, pinned, differing); err != nil {
		return err
	}

	if err := checkPoolsHaveSpace(who, space, snapshots); err != nil {
		return err
	}

	return checkLockedVolumes(who, space.State, snapshots)
}

// withSources adds the snapshots that clones among the volumes read. A clone with a lock cannot be purged, so its
// source stays as long as if it were locked itself.
func withSources(st *catalog.State, snapshots []catalog.Snapshot) []catalog.Snapshot {
	all := slices.Clone(snapshots)
	isAdded := map[ids.ID]bool{}

	for i := 0; i < len(all); i++ {
		source := st.Volumes[all[i].Volume].Source
		if source == nil || isAdded[source.Snapshot] {
			continue
		}

		isAdded[source.Snapshot] = true
		all = append(all, catalog.Snapshot{Volume: source.Volume, ID: source.Snapshot})
	}

	return all
}

// positionOf returns how many snapshots of a volume are older than x.
func positionOf(st *catalog.State, x catalog.Snapshot) int {
	list := st.Snapshots[x.Volume]
	if i := slices.IndexFunc(list, func(o catalog.Snapshot) bool { return o.ID == x.ID }); i >= 0 {
		return i
	}

	return len(list)
}

// checkNoIncident refuses a snapshot that is newer than the one from which an open incident counts.
func checkNoIncident(who api.Caller, space capacity.Cluster, x catalog.Snapshot) error {
	for _, kind := range []catalog.IncidentKind{catalog.UnusualRewrite, catalog.LocksStopped} {
		incident, had := space.State.IncidentOf(kind, x.Volume)
		if !had || !incident.IsOpen() {
			continue
		}

		list, at := space.OrderedSnapshots(x.Volume), positionOf(space.State, x)
		if at == len(list) || list[at].Time.After(incident.Since) {
			name := space.State.Volumes[x.Volume].Name

			return api.Errorf(api.ErrConflict, askAnAdmin+"; pmsapp status says how an admin ends the warning",
				"%s may not lock this state of %s: it is newer than the warning %s, and could block a rollback",
				who.Name, name, kind)
		}
	}

	return nil
}

// checkRollbacksFit applies the rule of schedules. The rollbacks of all volumes with locks count together, so that
// nobody gets around the rule by locking one volume after the other.
func checkRollbacksFit(who api.Caller, space capacity.Cluster, pinned []catalog.Snapshot,
	differing func(catalog.Snapshot) (int64, error)) error {
	st := space.State
	newest := map[ids.Volume]int{} // the position of the newest snapshot that is pinned
	for _, x := range pinned {
		newest[x.Volume] = max(newest[x.Volume], positionOf(st, x))
	}

	var rewrites []capacity.Rewrite
	for id, v := range st.Volumes {
		at, isPinned := newest[id]
		if rewrite, has := rewriteToUndo(space, v, at, isPinned); has {
			rewrites = append(rewrites, rewrite)
		}
	}

	isOwn := func(r capacity.Rewrite) bool {
		_, isPinned := newest[r.Since.Volume]
		return isPinned
	}
	if !slices.ContainsFunc(space.BlockedByLocks(rewrites), isOwn) {
		return nil // That spares the comparison of other volumes.
	}

	blocked := blockedRollbacks(space, rewrites, differing)
	if i := slices.IndexFunc(blocked, isOwn); i >= 0 {
		since := blocked[i].Since

		return api.Errorf(api.ErrConflict, askAnAdmin+", or add space",
			"%s may not lock this state of %s: a rollback to its snapshot %s would have to keep %s for it, and might "+
				"not fit", who.Name, st.Volumes[since.Volume].Name, since.Name, humanize.Bytes(blocked[i].Bytes))
	}

	return nil
}

// rewriteToUndo returns what a rollback of a volume to its oldest locked snapshot would have to keep. If a snapshot at
// a position is to be pinned, only older ones count, and without a locked one the rollback is to the one before.
func rewriteToUndo(space capacity.Cluster, v catalog.Volume, position int, isPinned bool) (capacity.Rewrite, bool) {
	list := space.State.Snapshots[v.ID]
	if !isPinned {
		position = len(list)
	}

	older := slices.DeleteFunc(sinceAcknowledgement(space, v.ID, space.OrderedSnapshots(v.ID)[:position]),
		func(x catalog.Snapshot) bool { return x.Hidden })
	goal := slices.IndexFunc(older, func(x catalog.Snapshot) bool { return x.IsLocked(space.Now) })
	if goal < 0 && isPinned {
		goal = len(older) - 1
	}

	if goal < 0 {
		return capacity.Rewrite{}, false
	}

	rewrite := space.RewriteSince(v, older[goal])
	if position < len(list) { // What was overwritten later returns its space.
		rewrite.Bytes -= space.RewriteSince(v, list[position]).Bytes
	}

	return rewrite, true
}

// checkPoolsHaveSpace refuses a lock in a pool that is almost full, because the admin may need to purge that volume.
func checkPoolsHaveSpace(who api.Caller, space capacity.Cluster, snapshots []catalog.Snapshot) error {
	for _, x := range snapshots {
		v := space.State.Volumes[x.Volume]
		if slices.ContainsFunc(space.Pools, func(p capacity.Pool) bool { return p.IsAlmostFull() && p.Has(v.InSync) }) {
			return api.Errorf(api.ErrConflict, askAnAdmin+", or add space",
				"%s may not lock a snapshot of %s: its pool is almost full", who.Name, v.Name)
		}
	}

	return nil
}

// checkLockedVolumes limits the volumes that nobody can purge. A plugin's quota applies to them even in the trash.
func checkLockedVolumes(who api.Caller, st *catalog.State, snapshots []catalog.Snapshot) error {
	hasLock := map[ids.Volume]bool{}
	for id, list := range st.Snapshots {
		if slices.ContainsFunc(list, func(x catalog.Snapshot) bool { return x.HasLock() }) {
			hasLock[id] = true
		}
	}

	before := len(hasLock)
	for _, x := range snapshots {
		hasLock[x.Volume] = true
	}

	if len(hasLock) == before {
		return nil
	}

	if len(hasLock) > maxVolumesWithLocks {
		return api.Errorf(api.ErrConflict, askAnAdmin, "%s may not lock another volume: %d have locks, and the "+
			"cluster can have only %d volumes", who.Name, before, catalog.MaxVolumes)
	}

	for _, token := range st.APITokens {
		if token.Quota > 0 && token.Prefix == who.Prefix && sizeUnder(st, token.Prefix, hasLock) > token.Quota {
			return api.Errorf(api.ErrConflict, askAnAdmin+", or raise the quota: pmsapp token set "+token.Name+
				" --quota SIZE", "%s may not lock another volume: those with locks would exceed its quota of %s, "+
				"together with those in the trash", who.Name, humanize.Bytes(token.Quota))
		}
	}

	return nil
}

// sizeUnder adds up the sizes of those of some volumes whose names have a prefix. They may be in the trash.
func sizeUnder(st *catalog.State, prefix string, volumes map[ids.Volume]bool) (sum int64) {
	for id := range volumes {
		v, exists := st.Volumes[id]
		if !exists {
			v = st.Trash[id].Volume
		}

		if strings.HasPrefix(v.Name, prefix) {
			sum += v.VisibleSize()
		}
	}

	return sum
}
