package storage

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/health/capacity"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// growthTracker is what a leader remembers in order to report which guest has filled a pool.
type growthTracker struct {
	mu       sync.Mutex // guards what follows
	growth   capacity.Growth
	measured time.Time // when UsageAndGrowth last had the volumes of almost full pools measured
	// freeThen has the free space of each crowded pool when its volumes were last measured.
	freeThen map[ids.Pool]int64
}

func (f *growthTracker) note(st *catalog.State, used capacity.Used) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.growth.Record(time.Now(), st, used)
}

func (f *growthTracker) forget() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.growth, f.freeThen = capacity.Growth{}, nil
}

// UsageAndGrowth returns the space usage of the replicas and, while a pool is almost full, how much each volume has
// grown. The cached figures are up to a minute old, and a guest can fill a pool in that time. So the volumes in an
// almost full pool are measured again, and those in a crowded pool whenever its fill level has changed by a percent.
func (m *Manager) UsageAndGrowth(ctx context.Context, c capacity.Cluster) (capacity.Used,
	map[ids.Volume]capacity.Bytes) {
	c.Used = m.usageForRooms(ctx, c)

	isShort := func(p capacity.Pool) bool { return p.Size > 0 && p.Shortfall() > 0 }
	crowded := slices.DeleteFunc(slices.Clone(c.Pools), func(p capacity.Pool) bool {
		return !p.IsCrowded() && !isShort(p)
	})
	if len(crowded) == 0 {
		return c.Used, nil
	}

	f := &m.volumeGrowth
	f.mu.Lock()
	defer f.mu.Unlock()

	isTime := time.Since(f.measured) >= usagePollInterval
	due := slices.DeleteFunc(slices.Clone(crowded), func(p capacity.Pool) bool {
		return !f.hasChanged(p) && !(isTime && isShort(p))
	})
	if len(due) > 0 {
		f.noteMeasured(due, isTime)
		m.Measure(ctx, slices.DeleteFunc(c.State.AllVolumes(), func(v catalog.Volume) bool {
			return !slices.ContainsFunc(due, func(p capacity.Pool) bool { return p.Has(v.Replicas) })
		}))
	}

	used := m.UsedSpace()
	if !slices.ContainsFunc(crowded, isShort) {
		return used, nil
	}

	f.growth.Record(time.Now(), m.cfg.Cluster.State(), used)
	return used, f.growth.Grown(c.State, used)
}

// usageForRooms returns c.Used with the new replicas of volumes in shared rooms. Their nodes would report them only in
// a minute, and no move is planned for a replica that was not measured.
func (m *Manager) usageForRooms(ctx context.Context, c capacity.Cluster) capacity.Used {
	unmeasured := slices.DeleteFunc(c.VolumesInSharedRooms(), func(v catalog.Volume) bool {
		return !slices.ContainsFunc(c.Pools, func(p capacity.Pool) bool {
			_, isKnown := c.Used.At(v.ID, p.ID)
			return !isKnown && p.Has(v.InSync)
		})
	})
	if len(unmeasured) == 0 {
		return c.Used
	}

	return m.Measure(ctx, unmeasured)
}

// hasChanged tells whether the fill level of a pool differs by a percent from when its volumes were measured. The
// caller holds the lock.
func (f *growthTracker) hasChanged(p capacity.Pool) bool {
	then, isKnown := f.freeThen[p.ID]

	return !isKnown || max(then-p.Free, p.Free-then) > p.Size/100
}

// noteMeasured records that the volumes of some pools are measured now. The caller holds the lock.
func (f *growthTracker) noteMeasured(pools []capacity.Pool, isTime bool) {
	if isTime {
		f.measured = time.Now()
	}
	if f.freeThen == nil {
		f.freeThen = map[ids.Pool]int64{}
	}

	for _, p := range pools {
		f.freeThen[p.ID] = p.Free
	}
}
