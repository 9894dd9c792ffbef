package admin

import (
	"context"

	"github.com/pmsapp/pmsapp/appliance/admin/shareadmin"
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/change/harms"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/whatif/rehearsal"
)

// These guards judge the access to a volume that an earlier step of a site's file is still to create.

func (b *Backend) registerFileGuards(r *subject.Registry) {
	r.AddGuards(
		api.NewGuard(api.ExportLUNEndpoint, b.harmsOfPlannedExport),
		api.NewGuard(api.ExportShareEndpoint, b.harmsOfPlannedRule),
	)
}

func (b *Backend) isPlanned(ctx context.Context, volume string) bool {
	_, exists := b.Cluster.State().VolumeNamed(volume)

	return !exists && rehearsal.IsOn(ctx)
}

func (b *Backend) harmsOfPlannedExport(ctx context.Context, in api.Input[api.None, api.NewLUN]) []api.Harm {
	if !b.isPlanned(ctx, in.Body.Volume) {
		return nil
	}

	return b.harmsOfNewExport(ctx, in.Body)
}

func (b *Backend) harmsOfPlannedRule(ctx context.Context, in api.Input[api.None, api.NewShareRule]) []api.Harm {
	if !b.isPlanned(ctx, in.Name) {
		return nil
	}

	var rules []catalog.ShareRule
	for _, client := range append(in.Body.Clients, in.Body.Client) {
		if rule, err := shareadmin.RuleFor(client, api.ShareRule{}); err == nil {
			rules = append(rules, rule)
		}
	}

	return harms.OfNewRules(in.Name, rules)
}
