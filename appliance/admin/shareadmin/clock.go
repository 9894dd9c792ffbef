package shareadmin

import (
	"context"
	"errors"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/requests"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/appliance/hosts/shares"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

// isAhead tells whether the clock of a file tree is further ahead than failovers and small steps of the time explain.
func isAhead(tree *filetree.Tree, now time.Time) bool {
	return tree != nil && time.Unix(0, tree.Clock()).Sub(now) > schedule.JumpThreshold
}

// ClockWarnings returns a warning for each share whose clock is ahead of the cluster's time.
func ClockWarnings(st *catalog.State, now time.Time) (all []warning.Warning) {
	for _, v := range st.VolumesByName() {
		tree := st.Trees[v.ID]
		if v.IsSuspended() || !isAhead(tree, now) {
			continue
		}

		date := time.Unix(0, tree.Clock()).UTC().Truncate(time.Minute)
		all = append(all, warning.ShareClock.About(warning.Volume(v.Name), warning.ShareDate{Date: date}))
	}

	return all
}

// ResetShareClock sets the clock of a share that is not exported back to the cluster's time.
func (b *Backend) ResetShareClock(ctx context.Context, request, name string) error {
	v, err := b.ShareNamed(name)
	if err != nil {
		return err
	}

	b.rulesMu.Lock()
	defer b.rulesMu.Unlock()

	st := b.Cluster.State()
	if !isAhead(st.Trees[v.ID], b.NFS.Now()) {
		return nil
	}

	if err := requests.MayWrite(st, catalog.ShareClockSince, "resetting the clock of a share"); err != nil {
		return err
	}

	if _, isExported := st.Shares[v.ID]; isExported {
		return api.Errorf(api.ErrConflict, "unmount it, and run pmsapp share unexport "+v.Name,
			"%s is exported, and its clients must not see times go backwards", v.Name)
	}

	reset := catalog.ResetShareClock{Epoch: st.Epoch, Volume: v.ID, To: b.NFS.Now().UTC()}
	if err := st.DryRun(reset.To, reset); err != nil {
		return err
	}

	if _, _, err := b.OpenShareNamed(name); err != nil {
		return err
	}

	err = b.NFS.WhileClosed(ctx, v.ID, func() error {
		return b.Requests.Propose(ctx, catalog.Command{Request: request, Body: reset})
	})
	if errors.Is(err, shares.ErrNotServed) {
		return errClosedMeanwhile(v, err)
	}

	b.AwaitShareOpen(ctx, name)

	return err
}
