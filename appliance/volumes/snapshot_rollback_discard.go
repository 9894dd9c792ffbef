package volumes

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/volumes/lookup"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/replication/snapshot"
)

// preflightWait is how long one call waits for the preflight of a rollback, which may read terabytes.
const preflightWait = 20 * time.Second

// errChecking is returned while the preflight of a rollback is under way. It goes on as long as the call is repeated.
var errChecking = fault.Named(fault.Checking, fault.Conflict,
	"the snapshot is still being checked on all replicas, and nothing has changed yet",
	"repeat the call within a minute, or the check begins again")

// rollBackDiscarding starts a rollback that gives up the present state of a volume and its newer snapshots (invariant
// 26). Nothing is deleted before every member has read the snapshot x, and the rollback is known to fit.
func (b *Backend) rollBackDiscarding(ctx context.Context, request string, v catalog.Volume, x catalog.Snapshot,
	g api.RollbackRequest, out api.RollbackResult) (api.RollbackResult, error) {
	st := b.Cluster.State()
	discarded, kept := st.NewerSnapshots(x, time.Now())
	out.Newer = &api.NewerSnapshots{Discarded: snapshotNamesOf(discarded), Kept: snapshotNamesOf(kept)}

	if err := checkDiscard(st, x, discarded, g); err != nil {
		return api.RollbackResult{}, err
	}

	if err := checkShareRollback(st, x, g); err != nil {
		return api.RollbackResult{}, err
	}

	s := lookup.ServiceOf(st, v.ID)
	if !g.DryRun {
		undo, err := b.LUNs.LockOutIdleHosts(ctx, v, s)
		if err != nil {
			return api.RollbackResult{}, err
		}
		defer undo()
	}

	space, err := b.preflight(ctx, x, discarded, g)
	if err != nil {
		return api.RollbackResult{}, err
	}

	if err := b.checkInPlaceSpace(ctx, v, x, space, *out.Newer); err != nil && g.DryRun {
		out.NoRoom = err.Error()
	} else if err != nil {
		return api.RollbackResult{}, err
	}

	if g.DryRun {
		return out, nil
	}

	release, err := b.reserveInPlace(ctx, v, space)
	if err != nil {
		return api.RollbackResult{}, err
	}
	defer release()

	begin := catalog.BeginRollback{Rollback: catalog.Rollback{To: x.ID, Before: x.ID, Discard: true,
		AcceptLoss: g.AcceptLoss}}
	for _, newer := range discarded {
		begin.Discarded = append(begin.Discarded, newer.ID)
	}

	err = b.withTreeOf(ctx, v, x, func(tree catalog.StagedTreeRef) error {
		begin.Tree = tree
		return b.beginRollback(ctx, request, v, s, begin)
	})
	if err != nil {
		return api.RollbackResult{}, err
	}

	b.awaitServedByLeader(context.WithoutCancel(ctx), v.ID, s)

	return out, b.Node.ApplyExports() // the volume's I/O is held before hosts can log in again
}

// checkDiscard returns the refusals that the catalog would give, so that they come before the long preflight.
func checkDiscard(st *catalog.State, x catalog.Snapshot, discarded []catalog.Snapshot, g api.RollbackRequest) error {
	v := st.Volumes[x.Volume]
	for _, newer := range discarded {
		if g.MayDelete != nil && !slices.Contains(*g.MayDelete, newer.Name) {
			return api.Errorf(api.ErrConflict, "begin again, to see what would be deleted now",
				"nothing was changed, because the rollback would also delete snapshot %s of %s", newer.Name, v.Name)
		}

		if newer.Export != nil {
			return api.Errorf(api.ErrConflict,
				"end its export first: pmsapp snapshot unexport "+humanize.Arguments("", v.Name, newer.Name),
				"the newer snapshot %s of %s would be deleted, but it is exported", newer.Name, v.Name)
		}
	}

	return st.CheckOnAllMembers(x)
}

// checkShareRollback returns an error if the snapshot x belongs to a share that cannot be rolled back now. Clients
// cache files and may have unsent writes, so none may have access.
func checkShareRollback(st *catalog.State, x catalog.Snapshot, g api.RollbackRequest) error {
	v := st.Volumes[x.Volume]
	if !v.Share {
		return nil
	}

	if _, isExported := st.Shares[v.ID]; isExported && !g.DryRun {
		return api.Errorf(api.ErrConflict, "unmount it on all clients, note its rules (pmsapp share show "+v.Name+
			"), and run pmsapp share unexport "+v.Name+"; export it again after this command",
			"share %s is exported, and no client may use it during a rollback", v.Name)
	}

	return lookup.CheckHasFiles(v, x)
}

// preflight returns the space that the rollback takes on each member. Unless the request is a dry run or accepts a
// loss, each member has also read the snapshot.
func (b *Backend) preflight(ctx context.Context, x catalog.Snapshot, discarded []catalog.Snapshot,
	g api.RollbackRequest) ([]snapshot.MemberSpace, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, preflightWait, errChecking)
	defer cancel()

	space, err := b.Controller.CheckRollbackInPlace(ctx, x, discarded, !g.DryRun && !g.AcceptLoss)

	var member *snapshot.MemberError
	if !errors.As(err, &member) {
		return space, err
	}

	st := b.Cluster.State()
	volume, node := st.Volumes[x.Volume].Name, st.NodeName(member.Node)

	switch {
	case !errors.Is(member, snapshot.ErrLost):
		return nil, api.Errorf(api.ErrConflict, "pmsapp status shows the state of that node; then repeat the command",
			"nothing was changed, because node %s could not check snapshot %s: %v", node, x.Name, member.Err)
	case g.AcceptLoss:
		return space, nil
	}

	return nil, api.Errorf(api.ErrConflict, "pmsapp volume scrub "+volume+" repairs it if another replica can; "+
		"otherwise choose another snapshot, or add --accept-loss to restore what can be read",
		"nothing was changed, because node %s cannot read all of snapshot %s of %s", node, x.Name, volume)
}

// checkInPlaceSpace returns an error if a rollback in place does not fit on some member.
func (b *Backend) checkInPlaceSpace(ctx context.Context, v catalog.Volume, x catalog.Snapshot,
	space []snapshot.MemberSpace, newer api.NewerSnapshots) error {
	var worst snapshot.MemberSpace
	for _, m := range space {
		if m.Lacks() > worst.Lacks() {
			worst = m
		}
	}

	if worst.Lacks() == 0 {
		return nil
	}

	short := b.Storage.SpaceNow(ctx).InPlaceShortage(v, x, worst.Node, worst.Lacks(), newer.Kept)

	return api.Errorf(api.ErrConflict, short.Todo, "%s", short.Text)
}

func snapshotNamesOf(list []catalog.Snapshot) (names []string) {
	for _, x := range list {
		names = append(names, x.Name)
	}

	return names
}
