package admin

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/admin/luns"
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/change/harms"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/hosts/singlepath"
	"github.com/pmsapp/pmsapp/appliance/hosts/singlepath/hostpaths"
	"github.com/pmsapp/pmsapp/appliance/nodes"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/whatif"
)

// reconnectTime is how long hosts may take to come back after a failover. The former server's sessions are not known.
const reconnectTime = 35 * time.Second

// HarmsOf returns the harms of a change from one state of the catalog to another. If the call accepts that hosts are
// cut off, no node is asked about them.
func (b *Backend) HarmsOf(ctx context.Context, before, after *catalog.State) []api.Harm {
	all := harms.Of(before, after, func() harms.Usage {
		if api.Accepts(ctx, api.CutsHost) {
			return harms.Usage{Uncertainty: func(ids.Volume) string { return "" }}
		}

		return b.usage(ctx, before)
	})

	if !api.Accepts(ctx, api.CutsHost) {
		all = slices.Concat(all, b.harmsOfEndedRedirects(ctx, before, after), b.harmsOfRecalls(ctx, before, after),
			b.harmsOfEndedSessions(ctx, before, after))
	}

	return b.LUNs.WithProposals(ctx, all)
}

func (b *Backend) harmsOfEndedRedirects(ctx context.Context, before, after *catalog.State) []api.Harm {
	if !hostpaths.EndsRedirects(before, after) {
		return nil
	}

	f := b.Facts(ctx)
	losses := f.WhatIfCluster().LossesWithoutRedirects(func(p whatif.Path) bool {
		v, _ := after.VolumeNamed(p.Volume)

		return !hostpaths.IsRedirected(after, v.ID, p.Host)
	})

	return nodes.HarmsOf(f.LossObstacles(health.PathLost, losses))
}

// usage finds out which hosts use which volumes, or have done so until a moment ago.
func (b *Backend) usage(ctx context.Context, st *catalog.State) harms.Usage {
	recent := b.LUNs.RecentSessions(ctx)
	uses := sessionUses(st, recent.Sessions)

	if len(st.Maps) > 1 && len(uses) > 0 && len(recent.Silent)+len(recent.Away) == 0 {
		isUnused := b.LUNs.NeverUsed(ctx, st)
		uses = slices.DeleteFunc(uses, func(u harms.Use) bool {
			return u.Snapshot.IsZero() && isUnused[luns.MappedLUN{Host: u.Host, Volume: u.Volume}]
		})
	}

	for _, m := range b.NFS.MountsInUse() {
		uses = append(uses, harms.Use{Volume: m.Share, Host: m.Client.String(), Address: m.Client,
			ExpiresIn: m.ExpiresIn})
	}

	uncertainty := func(id ids.Volume) string {
		switch {
		case b.MayBeReconnecting(id):
			return "hosts may still be reconnecting after an interruption"
		case len(recent.Silent) > 0 && !st.Volumes[id].Share:
			return humanize.Names(recent.Silent) + " did not answer"
		}

		return ""
	}

	return harms.Usage{Uses: uses, Uncertainty: uncertainty}
}

// sessionUses returns the volumes and snapshots that iSCSI sessions can access.
func sessionUses(st *catalog.State, sessions []api.Session) (all []harms.Use) {
	add := func(volume ids.Volume, snapshot ids.ID, s api.Session) {
		all = append(all, harms.Use{Volume: volume, Snapshot: snapshot, Host: cmp.Or(s.Host, s.Machine, s.Initiator),
			Initiator: s.Initiator, Address: s.Address(), RequiresCHAP: s.RequiresCHAP, IsMutual: s.MutualCHAP,
			HasOutdatedSecret: s.OutdatedSecret, ExpiresIn: time.Duration(s.ExpiresIn * float64(time.Second))})
	}

	for use := range singlepath.PathsOf(st, map[ids.Node][]api.Session{{}: sessions}).Uses() {
		for _, s := range use.Sessions {
			add(use.Volume, ids.ID{}, *s.Session)
		}
	}

	for _, x := range st.SnapshotExports() {
		for _, s := range sessions {
			if strings.EqualFold(s.Target, x.Export.Target) {
				add(x.Volume, x.ID, s)
			}
		}
	}

	return all
}

// MayBeReconnecting tells whether a volume may have users that have not come back since its last outage.
func (b *Backend) MayBeReconnecting(id ids.Volume) bool {
	served, hadOutage := b.Controller.ServedSinceOutage(id)

	return hadOutage && served < reconnectTime
}
