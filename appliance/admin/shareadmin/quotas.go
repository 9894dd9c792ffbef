package shareadmin

import (
	"cmp"
	"context"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/appliance/settings"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// maxShownUsers is how many users the description of a share lists.
const maxShownUsers = 1000

func (b *Backend) registerQuotas(r *subject.Registry) {
	r.AddCalls(api.Bind(api.SetQuotaEndpoint, b.SetQuota))
}

// SetQuota changes one entry of a share's quotas, so calls for different users do not undo each other.
func (b *Backend) SetQuota(ctx context.Context, request, name string, q api.SetQuota) (api.Share, error) {
	v, err := b.ShareNamed(name)
	if err != nil {
		return api.Share{}, err
	}

	uid, err := settings.ParseQuotaUser(cmp.Or(q.User, api.DefaultUser))
	if err != nil {
		return api.Share{}, api.Errorf(api.ErrInvalid.In("user"), "", "user: %v", err)
	}

	change := catalog.SetUserQuotas{Volume: v.ID, Quotas: catalog.UserQuotas{}, Only: &uid}
	if err := settings.AddQuota(change.Quotas, uid, q.Limit); err != nil {
		return api.Share{}, api.Errorf(api.ErrInvalid.In("limit"), "", "limit: %v", err)
	}

	if err := requests.MayWrite(b.Cluster.State(), catalog.UserQuotasSince, "a quota"); err != nil {
		return api.Share{}, err
	}
	if err := b.Requests.Commit(ctx, request, change); err != nil {
		return api.Share{}, err
	}

	return b.Share(ctx, v.Name)
}

func usersOf(st *catalog.State, share ids.Volume) (shown []api.UserUsage) {
	all := st.UserUsages(share)
	for _, u := range all[:min(len(all), maxShownUsers)] {
		shown = append(shown, api.UserUsage{UID: u.UID, Used: u.Used, Limit: u.Limit, Near: u.IsNear(),
			AtLimit: u.IsAtLimit()})
	}

	return shown
}
