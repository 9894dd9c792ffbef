package catalog

import (
	"maps"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// These commands keep volumes in the trash from blocking the removal of a pool or a node (appliance/storage/replace).
type (
	// ActivateTrashed makes a volume in the trash a hidden one, so that the leader moves its replicas like those of any
	// volume. People still see it in the trash, and its expiry is unchanged. The command does nothing if the volume has
	// left State.Trash since the deletion that Since names.
	ActivateTrashed struct {
		Volume ids.Volume `json:"Volume"`
		Since  uint64     `json:"Since"`
	}
	// ForgetPool removes the last references to a pool that no live volume uses: retired replicas that are not deleted
	// yet, and replicas of volumes in the trash. It is refused if a volume has a replica there, or if the pool has the
	// last in-sync replica of a volume in the trash.
	ForgetPool struct {
		Pool ids.Pool `json:"Pool"`
	}
)

func (b ActivateTrashed) apply(s *State, _ Command) (Result, error) {
	if t, ok := s.Trash[b.Volume]; ok && t.Since == b.Since {
		t.Volume.Version++ // so a delayed DeleteVolume, which has the former version, has no effect
		s.dropTrash(b.Volume)
		s.setVolume(t.asHidden())
	}
	return Result{}, nil
}

func (b ForgetPool) apply(s *State, _ Command) (Result, error) {
	there := func(p Place) bool { return p.Pool == b.Pool }
	var changed []Volume
	for _, v := range s.sortedVolumes() {
		if slices.ContainsFunc(v.Replicas, there) {
			return Result{}, fault.Because(ErrInUse, "the pool has a replica of %s", v.Name)
		}
		if slices.ContainsFunc(v.Retired, there) {
			changed = append(changed, v.withoutPool(b.Pool))
		}
	}
	s.setVolumes(changed)
	byID := func(a, b ids.Volume) int { return slices.Compare(a[:], b[:]) }
	for _, id := range slices.SortedFunc(maps.Keys(s.Trash), byID) {
		t := s.Trash[id]
		if !slices.ContainsFunc(slices.Concat(t.Volume.Replicas, t.Volume.Retired), there) {
			continue
		}
		t.Volume = t.Volume.withoutPool(b.Pool)
		if !slices.ContainsFunc(t.Volume.InSync, func(p Place) bool { return !t.Volume.Leaves(p.Node) }) {
			return Result{}, fault.Because(ErrInUse, "the pool has the last in-sync replica of %s, which is in the "+
				"trash", t.Volume.Name)
		}
		s.setTrash(t)
	}
	s.clearPoolSnapshots(b.Pool)
	s.forgetPurgesIn(b.Pool)
	return Result{}, nil
}

// withoutPool returns the volume without its replica in a pool, whether that replica is in Replicas or in Retired.
func (v Volume) withoutPool(pool ids.Pool) Volume {
	there := func(p Place) bool { return p.Pool == pool }
	if i := slices.IndexFunc(v.Replicas, there); i >= 0 {
		n := v.Replicas[i].Node
		v.Leaving = slices.DeleteFunc(slices.Clone(v.Leaving), func(l LeavingReplica) bool {
			return l.Node == n ||
				l.For == n
		})
		v.Replicas = slices.DeleteFunc(slices.Clone(v.Replicas), there)
		v.InSync = slices.DeleteFunc(slices.Clone(v.InSync), there)
		v.dropVolatile()
	}
	v.Retired = slices.DeleteFunc(slices.Clone(v.Retired), there)
	v.updateStaleReplicas(nil, time.Time{})
	return v
}
