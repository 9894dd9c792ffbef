package standby

import (
	"context"
	"errors"
	"math"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/replication/snapshot"
)

// This file makes a standby volume durably equal to one of its snapshots. A rollback that does not fit is not begun.

// rollBackForPromotion may use all space but the pool's reserve for hosts, so that the volume is served.
func (m *Manager) rollBackForPromotion(ctx context.Context, x catalog.Snapshot, dev block.Device) error {
	if !m.rollsBackInPlace(ctx, x) {
		return m.rollBack(ctx, x, dev)
	}

	// A member that cannot tell does not keep it from trying.
	members, _ := m.cfg.Node.EstimateRollback(ctx, x, nil, false)
	release, _, err := m.space.setAsideFor(m.state().Volumes[x.Volume], members, 0)
	if err != nil {
		return err
	}
	defer release()

	return m.cfg.Node.RollBackInPlace(ctx, x)
}

// reset rolls the volume of a failback back to the snapshot that both sites have. It leaves the reserve of the runs.
func (c *copier) reset(ctx context.Context, x catalog.Snapshot) error {
	m := c.m
	if !m.rollsBackInPlace(ctx, x) {
		bytes, err := m.differingBytes(ctx, x, x.Size)
		if err == nil && bytes > 0 {
			err = c.takeSpace(ctx, bytes+allocationUnit)
		}
		if err != nil {
			return err
		}

		return m.rollBack(ctx, x, c.dev)
	}

	members, err := m.cfg.Node.EstimateRollback(ctx, x, nil, false)
	if err != nil && !errors.Is(err, snapshot.ErrLost) { // The rollback finds out whether another member can read it.
		return err
	}

	st := m.state()
	reserve := reserveOf(st)
	release, node, err := m.space.setAsideFor(st.Volumes[c.v.ID], members, reserve)
	if errors.Is(err, errSpaceBorrowed) {
		return err
	}
	if err != nil {
		full, _ := find(c.v.InSync, func(p catalog.Place) bool { return p.Node == node })
		member, _ := find(members, func(x snapshot.MemberSpace) bool { return x.Node == node })

		return m.reserveError(ctx, full, member.Needs, reserve)
	}
	defer release()

	return m.cfg.Node.RollBackInPlace(ctx, x)
}

// isInPlace reports whether it pays for a rollback of so many bytes to free, along the way, the space of the snapshots
// that were deleted.
func (m *Manager) isInPlace(bytes int64) bool { return bytes > m.quickBytes }

func (m *Manager) rollsBackInPlace(ctx context.Context, x catalog.Snapshot) bool {
	bytes, err := m.differingBytes(ctx, x, m.quickBytes)
	if err != nil {
		bytes = math.MaxInt64
	}

	return m.isInPlace(bytes)
}

func (m *Manager) rollBack(ctx context.Context, x catalog.Snapshot, dev block.Device) error {
	d, err := m.cfg.Node.OpenSnapshot(ctx, x)
	if err != nil {
		return err
	}
	defer d.Close()

	return d.Rollback(ctx, dev, snapshot.RollbackOptions{})
}
