package standby

import (
	"context"
	"maps"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// A planned move takes the primary's last state. So its preview compares this site with the primary as that is now, and
// not with the newest recovery point. Otherwise an admin would consent to wider access without having seen all of it.

// previewLastRun replaces the comparison in a plan. It stays as it is if the primary does not describe itself.
func (m *Manager) previewLastRun(ctx context.Context, st *catalog.State, plan *api.PromotionPlan, w api.PromoteSite) {
	answer, err := m.reportOnce(ctx, st.Pairing.Primary, api.ReportDescribe, 3*shortCall)
	if err != nil || answer.Site == nil {
		return
	}

	then, point, err := withPointOf(st, *answer.Site)
	if err != nil {
		return
	}

	present := *plan
	if m.addComparison(&present, then, point, w) == nil {
		*plan = present
	}
}

// withPointOf returns a state for a preview, with a further recovery point that has the volumes of a site.json.
func withPointOf(st *catalog.State, packed []byte) (*catalog.State, catalog.RecoveryPoint, error) {
	point := catalog.RecoveryPoint{ID: ids.New(), Site: catalog.SiteDigest(packed)}
	described, err := unpackSite(packed)
	if err != nil {
		return nil, point, err
	}

	then, copies := *st, st.StandbyVolumes()
	then.Volumes, then.Snapshots = map[ids.Volume]catalog.Volume{}, map[ids.Volume][]catalog.Snapshot{}
	maps.Copy(then.Volumes, st.Volumes)

	for _, v := range described.Volumes[:min(len(described.Volumes), catalog.MaxVolumes)] {
		if catalog.CheckVolumeName(v.Name) != nil {
			return nil, point, badStream("a volume with the impossible name %.130q", v.Name)
		}

		local, isCopied := copies[v.ID]
		if !isCopied {
			local = catalog.Volume{ID: ids.NewVolume(), Standby: &catalog.StandbyVolume{Source: v.ID, Name: v.Name}}
			then.Volumes[local.ID] = local
		}

		x := catalog.Snapshot{ID: ids.New(), Volume: local.ID}
		then.Snapshots[local.ID] = []catalog.Snapshot{x}
		point.Volumes = append(point.Volumes, catalog.PointVolume{Volume: local.ID, Name: v.Name, Snapshot: x.ID})
	}

	then.Pairing.Sites = map[string]catalog.SecretBytes{point.Site: packed}
	then.Pairing.Points = append(slices.Clip(st.Pairing.Points), point)

	return &then, point, nil
}
