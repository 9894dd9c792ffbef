package admin

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/admin/luns"
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/change/harms"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// Guards returns the guards of the calls whose harms a single command of the catalog does not show: they take several
// steps, or their harm depends on more than the catalog. A guard ignores errors, which the call's handler reports.
func (b *Backend) Guards() []api.Guard {
	return append(b.Nodes.Guards(),
		api.NewGuard(api.DeleteVolumeEndpoint, b.harmsOfDeletion),
		api.NewGuard(api.WithdrawVolumeEndpoint, b.harmsOfWithdrawal),
		api.NewGuard(api.ForceVolumeEndpoint, b.harmsOfForce),
		api.NewGuard(api.RestoreSnapshotEndpoint, b.harmsOfRollback),
		api.NewGuard(api.ShutdownClusterEndpoint, b.harmsOfShutdown),

		api.NewGuard(api.RemoveNodeEndpoint, b.harmsOfNodeRemoval),
		api.NewGuard(api.RemoveReplicaEndpoint, b.harmsOfReplicaRemoval),
		api.NewGuard(api.ReplaceNodeEndpoint, b.harmsOfNodeReplacement),
		api.NewGuard(api.AddReplicaEndpoint, b.harmsOfReplicaMove),
		api.NewGuard(api.RebalanceEndpoint, b.harmsOfRebalance),
		api.NewGuard(api.DrainEndpoint, b.harmsOfDrain),
		api.NewGuard(api.RemovePoolEndpoint, b.harmsOfPoolRemoval),
		api.NewGuard(api.ReplacePoolEndpoint, b.harmsOfPoolReplacement),
		api.NewGuard(api.RenameVolumeEndpoint, b.harmsOfRename),
		api.NewGuard(api.CreateSnapshotsEndpoint, b.harmsOfNewLock),
		api.NewGuard(api.SetSnapshotEndpoint, b.harmsOfLongerLock),

		api.NewGuard(api.FinishImportEndpoint, b.harmsOfImportsExport),
		api.NewGuard(api.ExportLUNEndpoint, b.harmsOfPlannedExport),
		api.NewGuard(api.ExportShareEndpoint, b.harmsOfPlannedRule),
		api.NewGuard(api.RemoveSecondFactorEndpoint, b.harmsOfSecondFactorRemoval),
		api.NewGuard(api.AcceptFilesEndpoint, b.harmsOfUncertainFiles),
		api.NewGuard(api.TakeKeptBlocksEndpoint, b.harmsOfKeptBlocks),
	)
}

// harmIf returns one harm if a condition holds.
func harmIf(condition bool, kind api.HarmKind, text string, volumes ...string) []api.Harm {
	if !condition {
		return nil
	}

	return []api.Harm{{Kind: kind, Text: strings.TrimSuffix(text, "."), Volumes: volumes}}
}

func (b *Backend) harmsOfDeletion(ctx context.Context, in api.Input[api.DeleteVolumeQuery, api.None]) []api.Harm {
	if !in.Query.Unexport {
		return nil
	}

	return b.harmsOfEndingAccess(ctx, in.Name)
}

func (b *Backend) harmsOfWithdrawal(ctx context.Context, in api.Input[api.None, api.Withdraw]) []api.Harm {
	if in.Body.Confirm == "" {
		return nil
	}

	return b.harmsOfEndingAccess(ctx, in.Name)
}

// harmsOfForce names the hosts that wait for a volume. They are fenced, because they have cached its newer data.
func (b *Backend) harmsOfForce(ctx context.Context, in api.Input[api.None, api.Force]) []api.Harm {
	if in.Body.Confirm == "" {
		return nil
	}

	all := slices.Concat(b.harmsOfEndingAccess(ctx, in.Name), b.harmsToMultipath(ctx, in.Name))

	return slices.DeleteFunc(all, func(h api.Harm) bool { return len(h.Hosts) == 0 })
}

func (b *Backend) harmsOfEndingAccess(ctx context.Context, volume string) []api.Harm {
	v, err := b.Finder.VolumeNamed(volume)
	if err != nil {
		return nil
	}

	st := b.Cluster.State()

	return b.HarmsOf(ctx, st, harms.WithoutAccess(st, v.ID))
}

func (b *Backend) harmsOfShutdown(ctx context.Context, _ api.Input[api.None, api.None]) []api.Harm {
	st := b.Cluster.State()

	return b.HarmsOf(ctx, st, &catalog.State{Rules: st.Rules})
}

// renameHarms has the harmful effects of a rename that the catalog does not show.
var renameHarms = map[string]api.HarmKind{
	api.EntersPrefix:     api.WidensAccess,
	api.LeavesPrefix:     api.CutsHost,
	api.LostByProxmox:    api.CutsHost,
	api.LostByKubernetes: api.CutsHost,
}

func (b *Backend) harmsOfRename(ctx context.Context, in api.Input[api.None, api.Rename]) (all []api.Harm) {
	effects, err := b.Volumes.RenameEffects(ctx, in.Name, in.Body.Name)
	if err != nil {
		return nil
	}

	for _, e := range effects {
		kind, isHarmful := renameHarms[e.Kind]
		all = append(all, harmIf(isHarmful, kind, e.Text, in.Name)...)
	}

	return all
}

func (b *Backend) harmsOfNewLock(ctx context.Context, in api.Input[api.None, api.NewSnapshot]) []api.Harm {
	return b.harmsOfLock(ctx, in.Body.LockedUntil, in.Body.Volumes...)
}

func (b *Backend) harmsOfLongerLock(ctx context.Context, in api.Input[api.None, api.SetSnapshot]) []api.Harm {
	if in.Body.LockedUntil == nil {
		return nil
	}

	return b.harmsOfLock(ctx, *in.Body.LockedUntil, in.Name)
}

// harmsOfLock objects if locked snapshots may fill a pool, in which nobody could free their space.
func (b *Backend) harmsOfLock(ctx context.Context, until time.Time, volumes ...string) []api.Harm {
	if !until.After(time.Now()) {
		return nil
	}

	effect, err := b.WhatIf(ctx, api.WhatIf{Command: api.IfSnapshotLocked, Volume: strings.Join(volumes, ","),
		Until: until.Format(time.RFC3339)})

	return harmIf(err == nil && effect.Text != "", api.UnsafePlace, effect.Text, volumes...)
}

func (b *Backend) harmsOfImportsExport(ctx context.Context, in api.Input[api.None, api.FinishImport]) []api.Harm {
	v, err := b.Finder.VolumeNamed(in.Name)
	if err != nil || in.Body.Export == nil {
		return nil
	}

	st := b.Cluster.State()
	e, err := luns.ChangedExport(st, v.ID, in.Body.Export.LUN(v.Name))
	if err != nil {
		return nil
	}

	return b.LUNs.HarmsOfNewExport(ctx, v.Name, e)
}

func (b *Backend) harmsOfSecondFactorRemoval(_ context.Context, in api.Input[api.None, api.None]) []api.Harm {
	_, hasOne := b.Cluster.State().SecondFactors[in.Name]

	return harmIf(hasOne, api.WidensAccess, "the password alone would be enough for the next login of "+in.Name)
}

func (b *Backend) harmsOfUncertainFiles(_ context.Context, in api.Input[api.None, api.AcceptFiles]) []api.Harm {
	v, err := b.Finder.ShareNamed(in.Name)
	text := "whoever may read these files could find data of any other file of " + v.Name + " in them"

	return harmIf(err == nil, api.WidensAccess, text, v.Name)
}
