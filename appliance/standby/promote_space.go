package standby

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/snapshot"
)

const (
	// quickRollback is the usual value of Manager.quickBytes.
	quickRollback = 4 << 20
	// usualRollback is the speed, in bytes a second, that the estimate of a rollback assumes.
	usualRollback = 50 << 20
	// estimateWait is how long a call waits for the estimate of a preview, or for a preflight.
	estimateWait = time.Minute
)

var errEnough = errors.New("enough bytes are counted")

// differingBytes counts the bytes in which a volume may differ from its snapshot. It stops beyond most.
func (m *Manager) differingBytes(ctx context.Context, x catalog.Snapshot, most int64) (bytes int64, _ error) {
	d, err := m.cfg.Node.OpenSnapshot(ctx, x)
	if err != nil {
		return 0, err
	}
	defer d.Close()

	err = d.Diff(ctx, ids.ID{}, 0, x.Size, func(r block.Extent) error {
		bytes += r.Len
		if bytes > most {
			return errEnough
		}
		return ctx.Err()
	})
	if errors.Is(err, errEnough) {
		err = nil
	}

	return bytes, err
}

// poolCost is the space that rollbacks take in one pool, in bytes.
type poolCost struct {
	growth    int64 // stays in use; negative if they free space
	workspace int64 // is needed beyond that while one of them runs
}

// volumeEstimate is what the rollback of one volume takes.
type volumeEstimate struct {
	pendingVolume
	bytes  int64 // are written back
	byPool map[catalog.Place]poolCost
	err    error // if it is set, the figures may be too low
}

// previewRollbacks computes the time and the space for a forced promotion. It changes nothing.
func (m *Manager) previewRollbacks(ctx context.Context, p preparedPromotion) *api.RollbackEstimate {
	pools := m.cfg.Node.Pools(ctx)
	ctx, cancel := context.WithTimeout(ctx, estimateWait)
	defer cancel()

	// The estimate itself shows what is wrong.
	estimate, _ := sumEstimates(p.st, m.estimateVolumes(ctx, p), pools, m.hinter(ctx))
	return estimate
}

func (m *Manager) estimateVolumes(ctx context.Context, p preparedPromotion) (all []volumeEstimate) {
	var indexes []int
	for i, v := range pendingVolumes(p.st, p.point) {
		all, indexes = append(all, volumeEstimate{pendingVolume: v}), append(indexes, i)
	}

	_ = inParallel(m.workers, indexes, func(i int) error { // It returns no error.
		v := &all[i]
		v.err = ctx.Err()
		if v.err == nil {
			v.bytes, v.byPool, v.err = m.estimateVolume(ctx, p, v.pendingVolume)
		}
		return nil
	})

	return all
}

var errPoolSilent = errors.New("one of its pools does not say how full it is")

// sumEstimates compares the rollbacks with the free space. It returns an error unless they are known to fit.
func sumEstimates(st *catalog.State, volumes []volumeEstimate, pools []Pool,
	spaceHint spaceHinter) (_ *api.RollbackEstimate, refusal error) {
	estimate, costs := &api.RollbackEstimate{}, map[catalog.Place]poolCost{}

	for _, v := range volumes {
		estimate.Bytes += v.bytes
		for place, c := range v.byPool {
			costs[place] = poolCost{costs[place].growth + c.growth, max(costs[place].workspace, c.workspace)}
			if v.bytes > 0 && !slices.ContainsFunc(pools, func(p Pool) bool { return p.Place == place }) {
				v.err = cmp.Or(v.err, errPoolSilent)
			}
		}

		if v.err != nil {
			estimate.Unknown = append(estimate.Unknown, v.name)
			refusal = cmp.Or(refusal, explainPreflight(v.name, v.err))
		}
	}

	estimate.Seconds = float64(estimate.Bytes) / usualRollback

	var fullest catalog.Place
	for _, pool := range pools {
		var space snapshot.MemberSpace
		space.Size, space.Free, space.Growth = pool.Size, pool.Free, max(costs[pool.Place].growth, 0)
		space.Needs = space.Growth + costs[pool.Place].workspace

		if space.Lacks() > estimate.Lacks {
			fullest = pool.Place
		}

		estimate.Needs, estimate.Lacks = max(estimate.Needs, space.Needs), max(estimate.Lacks, space.Lacks())
	}

	if refusal == nil && estimate.Lacks > 0 {
		refusal = errTooFull(st, fullest, estimate.Lacks, spaceHint)
	}

	return estimate, refusal
}

// estimateVolume returns how many bytes of one volume are written back, and the space that this takes in each pool. The
// replicas know that best, unless the volume is still to get a snapshot of its present state.
func (m *Manager) estimateVolume(ctx context.Context, p preparedPromotion, v pendingVolume) (int64,
	map[catalog.Place]poolCost, error) {
	st, x := m.state(), v.snapshot
	if !isServed(st, v) {
		return 0, nil, catalog.ErrNotServed
	}

	left := p.begun.Snapshots[x.Volume]
	dropsNewer := p.dropsNewer && len(p.suspend) == 0 && left[len(left)-1].ID == x.ID
	bytes, growth, err := m.estimateRollback(ctx, st.Volumes[x.Volume], x, dropsNewer)

	places, byPool := st.Volumes[x.Volume].InSync, map[catalog.Place]poolCost{}
	for _, place := range places {
		byPool[place] = poolCost{growth: growth}
	}
	if err != nil || len(p.suspend) > 0 || !m.isInPlace(bytes) {
		return bytes, byPool, err
	}

	members, err := m.cfg.Node.EstimateRollback(ctx, x, p.discarded(x.Volume), false)
	for _, space := range members {
		if place, has := find(places, func(place catalog.Place) bool { return place.Node == space.Node }); has {
			byPool[place] = poolCost{space.Growth, max(space.Needs-max(space.Growth, 0), 0)}
		}
	}

	return bytes, byPool, err
}

// discarded returns the snapshots of a volume that the promotion deletes.
func (p preparedPromotion) discarded(v ids.Volume) []catalog.Snapshot {
	return slices.DeleteFunc(slices.Clone(p.st.Snapshots[v]), func(before catalog.Snapshot) bool {
		return slices.ContainsFunc(p.begun.Snapshots[v], func(after catalog.Snapshot) bool {
			return after.ID == before.ID
		})
	})
}

// estimateRollback returns how many bytes of one volume are written back, and how much space that takes. The snapshots
// keep the bytes that are replaced, unless the newer ones are deleted. Then only data in place of holes takes space.
func (m *Manager) estimateRollback(ctx context.Context, v catalog.Volume, x catalog.Snapshot, dropsNewer bool) (bytes,
	growth int64, err error) {
	bytes, err = m.differingBytes(ctx, x, x.Size)
	if err != nil || bytes <= m.quickBytes {
		return bytes, bytes, err
	}

	d, err := m.cfg.Node.OpenSnapshot(ctx, x)
	if err != nil {
		return bytes, 0, err
	}
	defer d.Close()

	err = d.Data(ctx, 0, x.Size, func(r block.Extent) error {
		growth += r.Len
		return nil
	})
	if live, isKnown := m.cfg.Node.Used(v); dropsNewer && isKnown {
		growth = max(growth-live, 0)
	}

	return bytes, min(growth, bytes), cmp.Or(err, ctx.Err())
}
