package luns

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// For each full clone of a snapshot, Proxmox has the plugin export that snapshot, and never reports that the clone is
// finished. This file removes such leftover exports when the cluster reaches its limit of snapshot exports. A plugin
// requests the export again before each use, which recreates a removed export.

// exportRequestIndex returns the value of catalog.SnapshotExport.Asked for a call that exports the snapshot x. For a
// plugin that is the catalog's present index, by which leftover exports are removed oldest first. For other callers it
// is 0, which exempts the export from that cleanup. An existing export that no plugin has made stays exempt.
func exportRequestIndex(st *catalog.State, x catalog.Snapshot, by api.Caller) uint64 {
	if by.Prefix == "" || x.Export != nil && x.Export.Asked == 0 {
		return 0
	}
	return st.Index
}

// endLeftOverExport removes one unused snapshot export that a plugin has left, if the cluster has reached its maximum
// number of snapshot exports. If no export can be removed, the catalog refuses the caller's new export, and says why.
func (b *Backend) endLeftOverExport(ctx context.Context, request string) {
	if len(b.Cluster.State().SnapshotExports()) < catalog.MaxSnapshotExports {
		return
	}
	now := b.ClusterSessions(ctx, b.Cluster.State(), time.Second)
	for _, x := range leftOverExports(b.Cluster.State(), now) {
		err := b.UnexportSnapshot(ctx, requests.Step(request, "end "+x.ID.String()), x.Volume.String(), x.ID.String())
		if err == nil || ctx.Err() != nil {
			return
		}
		b.Log.Info("the export of a snapshot that a plugin has left does not end", "snapshot", x.Name, "err", err)
	}
}

// leftOverExports returns the snapshots of served volumes that plugins have exported and that have no session. They are
// sorted by the last request for their export, the oldest first, because a host may be about to log in to a newer one.
func leftOverExports(st *catalog.State, now api.Sessions) []catalog.Snapshot {
	if len(now.Silent) > 0 {
		return nil
	}
	all := slices.DeleteFunc(st.SnapshotExports(), func(x catalog.Snapshot) bool {
		return x.Export.Asked == 0 || st.Volumes[x.Volume].LastServed != st.Epoch ||
			slices.ContainsFunc(now.Sessions, func(s api.Session) bool {
				return strings.EqualFold(s.Target, x.Export.Target)
			})
	})
	slices.SortFunc(all, func(a, b catalog.Snapshot) int { return cmp.Compare(a.Export.Asked, b.Export.Asked) })
	return all
}
