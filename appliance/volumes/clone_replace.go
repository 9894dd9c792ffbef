package volumes

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/appliance/volumes/lookup"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file lets a new clone take the place of a scratch clone. The argument is in appliance/change/requests/DESIGN.md.

// newestSnapshot resolves api.LatestSnapshot, unless a snapshot has that name. It skips the snapshots that the cluster
// has taken for a clone or before a rollback.
func newestSnapshot(st *catalog.State, source catalog.Volume, name string) string {
	if _, err := st.SnapshotOf(source.ID, name); err == nil || name != api.LatestSnapshot {
		return name
	}

	for _, x := range st.SnapshotsOf(source.ID) {
		if x.By != catalog.ByItself {
			name = x.ID.String()
		}
	}

	return name
}

// cloneToReplace returns the id of the clone that a call replaces, or zero if the name is free. It lets one call at a
// time replace a name, until release is called.
func (b *Backend) cloneToReplace(ctx context.Context, request string, source catalog.Volume, name string) (
	old ids.Volume, release func(), err error) {
	if _, isTaken := b.replacing.LoadOrStore(name, true); isTaken {
		return old, nil, api.Errorf(api.ErrBusy, "repeat the command in a few seconds", "%s is being replaced", name)
	}
	release = func() { b.replacing.Delete(name) }

	st := b.Cluster.State()
	if id, again := requests.RecordedID(st, request, name); again {
		return ids.Volume(id), release, nil
	}

	v, exists := st.VolumeNamed(name)
	if exists {
		err = b.mayReplace(st, v, source)
	}
	if err == nil {
		err = b.Requests.RecordName(ctx, request, name, ids.ID(v.ID))
	}
	if err != nil {
		release()
	}

	return v.ID, release, err
}

// mayReplace returns an error unless a clone of source may take the place of the volume old.
func (b *Backend) mayReplace(st *catalog.State, old, source catalog.Volume) error {
	kind := api.ErrConflict.For(api.ReasonNameTaken).In("name")
	const hint = "choose another name, or delete it first"

	switch {
	case !old.Scratch || old.Source == nil:
		return api.Errorf(kind, hint, "%s is no scratch clone, so it is not replaced", old.Name)
	case old.ID == source.ID:
		return api.Errorf(kind, "choose another name", "%s cannot be replaced by its own clone", old.Name)
	case old.Share || source.Share:
		return api.Errorf(kind, hint, "%s is not replaced, because nobody knows whether clients use a share", old.Name)
	}

	return mayDelete(st, old, b.Node.Tunables().Volumes.TrashKeep, false)
}

// hasBegunMapping tells whether an earlier attempt has mapped a clone to the first of the hosts that its call names.
func (b *Backend) hasBegunMapping(ctx context.Context, request string, source catalog.Volume, c api.NewClone) bool {
	_, maps, _ := b.accessOfClone(source, c) // The caller reports the error.
	if len(maps) == 0 {
		return false
	}

	isMapped, _ := b.applied(ctx, step(request, "map "+maps[0].Host))

	return isMapped
}

func hasHosts(st *catalog.State, v ids.Volume) bool {
	_, isExported := st.Exports[v]
	return isExported || len(st.Maps[v]) > 0
}

// replaceClone creates a clone that has the name and the hosts of the clone old, and deletes that one.
func (b *Backend) replaceClone(ctx context.Context, request string, source catalog.Volume, c api.NewClone,
	old ids.Volume) (ids.Volume, error) {
	isSwapped, err := b.applied(ctx, step(request, "swap"))
	if err == nil && !isSwapped {
		err = b.createAndSwap(ctx, request, source, c, old)
	}

	if _, exists := b.Cluster.State().Volumes[old]; err == nil && exists {
		err = b.DeleteVolume(ctx, request, old.String(), false)
	}

	return b.idsOfClone(request).volume, err
}

// createAndSwap creates the clone under a temporary name, and then gives it the name and the hosts of the replaced one.
func (b *Backend) createAndSwap(ctx context.Context, request string, source catalog.Volume, c api.NewClone,
	replaced ids.Volume) error {
	old, err := b.ServedVolumeNamed(ctx, replaced.String())
	if err != nil && !errors.Is(err, api.ErrNotFound) {
		return err
	}
	if old.Name != c.Name || old.Hidden != nil {
		return api.Errorf(api.ErrConflict, "repeat the command, or the call with a new Idempotency-Key",
			"%s was deleted or renamed since this call began", c.Name)
	}

	if err := b.mayReplace(b.Cluster.State(), old, source); err != nil {
		return err
	}

	s := lookup.ServiceOf(b.Cluster.State(), old.ID)
	revoke, _ := movedAccess(b.Cluster.State(), s, old.ID, ids.Volume{})
	if err := b.Requests.RefuseHarms(ctx, catalog.Batch(revoke)); err != nil {
		return err
	}

	if e, isExported := b.Cluster.State().Exports[old.ID]; isExported && old.Source.Volume != source.ID {
		if err := api.RefuseHarms(ctx, b.LUNs.HarmsOfNewExport(ctx, old.Name, e)...); err != nil {
			return err // Another volume's data would get this export.
		}
	}

	readmit, err := b.LUNs.LockOutIdleHosts(ctx, old, s)
	if err != nil {
		return err
	}
	defer readmit()

	c.Name = temporaryName(old.Name, b.idsOfClone(request).volume)
	id, err := b.CreateCloneVolume(ctx, request, source, c, true)
	if err != nil {
		return err
	}

	revoke, grant := movedAccess(b.Cluster.State(), s, old.ID, id)
	swap := slices.Concat(revoke, []catalog.Body{
		catalog.RenameVolume{Epoch: s.Epoch, Volume: old.ID, Name: temporaryName(old.Name, old.ID)},
		catalog.RenameVolume{Epoch: s.Epoch, Volume: id, Name: old.Name},
	}, grant)

	// The hosts stay locked out until the outcome is known. Nobody gets more access than before.
	ctx = api.AcceptingHarms(context.WithoutCancel(ctx))
	if err := b.Requests.Commit(ctx, step(request, "swap"), swap...); err != nil {
		return fmt.Errorf("%s stays as it was, and the new clone is named %s: %w", old.Name, c.Name, err)
	}

	return b.Node.ApplyExports()
}

// temporaryName returns a name for the volume id that begins like name, so that it stays within a plugin's prefix.
func temporaryName(name string, id ids.Volume) string {
	suffix := "x" + step(id.String(), "temporary name")[:8] // Much of an id is the same for all volumes.

	return name[:min(len(name), catalog.MaxName-len(suffix))] + suffix
}

// movedAccess returns the commands that take the hosts from the volume old, and those that give them the volume next.
func movedAccess(st *catalog.State, s lookup.Service, old, next ids.Volume) (revoke, grant []catalog.Body) {
	if e, isExported := st.Exports[old]; isExported {
		e.Volume = next
		grant = append(grant, catalog.SetExport{Epoch: s.Epoch, Export: e})
		revoke = append(revoke, lookup.GuardByService(s,
			catalog.RevokeAccess{RemoveExport: &catalog.RemoveExport{Epoch: s.Epoch, Volume: old}}))
	}

	for _, m := range st.Maps[old] {
		grant = append(grant, catalog.MapLUN{Epoch: s.Epoch, Volume: next, Map: m})
		revoke = append(revoke, lookup.GuardByService(s,
			catalog.RevokeAccess{UnmapLUN: &catalog.UnmapLUN{Epoch: s.Epoch, Volume: old, Host: m.Host}}))
	}

	if len(st.Maps[old]) > 0 { // A host that is cut off may still have the old disk under that number.
		grant = append(grant, catalog.FenceHosts{Volume: next})
	}

	return revoke, grant
}
