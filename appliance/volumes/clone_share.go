package volumes

import (
	"context"
	"errors"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/change/harms"
	"github.com/pmsapp/pmsapp/appliance/volumes/lookup"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file has what the clone of a share needs besides that of a LUN: the files, and the clients.

// createShareClone is CreateClone for a share.
func (b *Backend) createShareClone(ctx context.Context, request string, source catalog.Volume,
	c api.NewClone) (ids.Volume, error) {
	rules := b.Cluster.State().Shares[source.ID].Rules
	switch {
	case c.Export != nil || len(c.Hosts) > 0 || c.LUN != nil:
		return ids.Volume{}, api.Errorf(api.ErrInvalid, "export the clone with pmsapp share export",
			"%s is a share, and hosts cannot get it as a LUN", source.Name)
	case c.SameHosts && len(rules) == 0:
		return ids.Volume{}, api.Errorf(api.ErrConflict, "export the clone with pmsapp share export",
			"%s has no clients: it is not exported", source.Name)
	case c.SameHosts:
		if err := api.RefuseHarms(ctx, harms.OfNewRules(c.Name, rules)...); err != nil {
			return ids.Volume{}, err
		}
	}

	id, err := b.CreateCloneVolume(ctx, request, source, c, false)
	if err != nil {
		return id, err
	}

	b.Shares.AwaitShareOpen(ctx, c.Name)
	if !c.SameHosts {
		return id, nil
	}

	export := catalog.ExportShare{Epoch: b.Cluster.State().Epoch, Export: catalog.ShareExport{Volume: id, Rules: rules}}
	if err := b.propose(ctx, catalog.Command{Request: step(request, "export"), Body: export}); err != nil {
		return id, errCreatedButNotExported(c.Name, "pmsapp share export "+c.Name+" --client NETWORK", err)
	}

	return id, nil
}

// withTreeOf stages the file tree of a share's snapshot in the catalog, for the command that the function use commits.
// The snapshot of a LUN has none, and use gets zero.
func (b *Backend) withTreeOf(ctx context.Context, v catalog.Volume, x catalog.Snapshot,
	use func(catalog.StagedTreeRef) error) error {
	if !v.Share {
		return use(catalog.StagedTreeRef{})
	}

	if err := lookup.CheckHasFiles(v, x); err != nil {
		return err
	}

	isStaged := false
	err := b.Trees.WithStagedTree(ctx, x, func(tree catalog.StagedTreeRef) error {
		isStaged = true
		return use(tree)
	})

	switch {
	case isStaged:
		return err
	case errors.Is(err, catalog.ErrBadCut):
		return api.Errorf(api.ErrConflict, "choose another snapshot", "the file tree in snapshot %s of %s is corrupt",
			x.Name, v.Name)
	}

	return lookup.ExplainSnapshotError(v, x, err)
}
