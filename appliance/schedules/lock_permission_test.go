package schedules

import (
	"errors"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health/capacity"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

var plugin = api.Caller{Name: "token pve", Role: "plugin", Prefix: "vm-"}

// snapshot returns one of the volume's snapshots, or the next one.
func (v *lockedVolume) snapshot(position int) catalog.Snapshot {
	if list := v.st.Snapshots[v.volume]; position < len(list) {
		return list[position]
	}

	return catalog.Snapshot{Volume: v.volume}
}

// nextOfClone adds a clone of one of the volume's snapshots, and returns the clone's first snapshot.
func (v *lockedVolume) nextOfClone(position int) catalog.Snapshot {
	clone := v.st.Volumes[v.volume]
	clone.ID, clone.Name = ids.NewVolume(), "vm-clone"
	clone.Source = &catalog.CloneSource{Volume: v.volume, Snapshot: v.snapshot(position).ID}
	v.st.Volumes[clone.ID] = clone

	return catalog.Snapshot{Volume: clone.ID}
}

func (v *lockedVolume) expectLock(isAllowed bool, what string, space capacity.Cluster, x catalog.Snapshot) {
	v.t.Helper()

	unknown := func(catalog.Snapshot) (int64, error) { return 0, errors.New("a replica is away") }
	err := mayLock(plugin, space, []catalog.Snapshot{x}, unknown)

	if isAllowed && err != nil || !isAllowed && !errors.Is(err, api.ErrConflict) {
		v.t.Errorf("expected the lock of %s to be allowed: %v, got %v", what, isAllowed, err)
	}
}

func TestLimitedRoleLocksNothingNewerThanOpenIncident(t *testing.T) {
	v := newLockedVolume(t, 3)
	v.mustCommit(unusualRewrites(v.space(1500, 20, 20, 400), v.st.VolumesByName())[0])
	v.passDays(1)
	last := len(v.st.Snapshots[v.volume]) - 1
	space := func() capacity.Cluster { return v.space(1500, 20, 20, 20, 20) }

	v.expectLock(true, "the held snapshot", space(), v.snapshot(last-1))
	v.expectLock(false, "a newer snapshot", space(), v.snapshot(last))
	v.expectLock(false, "a new snapshot", space(), v.snapshot(last+1))
	v.expectLock(false, "a clone of a newer snapshot", space(), v.nextOfClone(last))

	v.mustCommit(catalog.AcknowledgeIncidents{Kind: catalog.UnusualRewrite, Volumes: map[ids.Volume]int64{v.volume: 0}})
	v.expectLock(true, "a new snapshot after the acknowledgement", space(), v.snapshot(last+1))
}

func TestLimitedRoleLocksNothingThatBlocksRollback(t *testing.T) {
	v := newLockedVolume(t, 3)

	v.expectLock(true, "a new snapshot in a large pool", v.space(600, 150, 150, 150), v.snapshot(3))
	v.expectLock(false, "a new snapshot", v.space(400, 150, 150, 150), v.snapshot(3))
	v.expectLock(true, "a snapshot before the rewrite", v.space(400, 20, 20, 450), v.snapshot(2))
	v.expectLock(false, "a snapshot after the rewrite", v.space(400, 450, 20, 20), v.snapshot(1))
	v.expectLock(false, "a clone after the rewrite", v.space(400, 450, 20, 20), v.nextOfClone(1))
	v.expectLock(false, "an unchanged volume in a full pool", v.space(10, 0, 0, 0), v.snapshot(3))
}

func TestRollbacksOfVolumesThatAreLockedOneByOneMustFitTogether(t *testing.T) {
	v := newLockedVolume(t, 3, "vm-2")

	v.expectLock(false, "one of two volumes", v.space(600, 150, 150, 150), v.snapshot(3))
}

func TestLockedVolumesInTrashCountForQuotaAndLimit(t *testing.T) {
	v := newLockedVolume(t, 0)
	trash := func(volumes int, name string) {
		for range volumes {
			id := ids.NewVolume()
			v.st.Trash[id] = catalog.TrashedVolume{Volume: catalog.Volume{ID: id, Name: name, Size: 1 << 30}}
			v.st.Snapshots[id] = []catalog.Snapshot{{LockedUntil: v.now.AddDate(0, 0, 1)}}
		}
	}
	v.st.Trash = map[ids.Volume]catalog.TrashedVolume{}
	v.st.Snapshots = map[ids.Volume][]catalog.Snapshot{}
	v.st.APITokens = []catalog.APIToken{{Name: "pve", Prefix: plugin.Prefix, Quota: 2 << 30}}

	trash(1, "vm-old")
	v.expectLock(true, "a volume within the quota", v.space(1500), v.snapshot(0))

	trash(1, "vm-older")
	v.expectLock(false, "a volume beyond the quota", v.space(1500), v.snapshot(0))

	v.st.APITokens = nil
	trash(maxVolumesWithLocks-2, "other")
	v.expectLock(false, "a volume beyond the limit", v.space(1500), v.snapshot(0))
}
