package shareadmin

import (
	"context"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// Bindings returns the handlers of the REST calls that the Backend answers.
func (b *Backend) Bindings() []api.Binding {
	return []api.Binding{
		api.GetSharesEndpoint.Bind(b.Shares),
		api.GetShareEndpoint.Bind(b.Share),
		api.GetShareLocksEndpoint.Bind(b.ShareLocks),
		api.UnlockShareEndpoint.Bind(b.UnlockShare),
		api.ResetShareClockEndpoint.Bind(b.ResetShareClock),
		api.SetShareOwnerEndpoint.Bind(b.SetShareOwner),
		api.ExportShareEndpoint.Bind(b.addRules),
		api.EndShareRulesEndpoint.Bind(func(ctx context.Context, in api.Input[api.None, api.EndShareRules]) error {
			return b.UnexportShareTo(ctx, in.Request, in.Name, in.Body.Clients)
		}),
		api.UnexportShareEndpoint.Bind(func(ctx context.Context, in api.Input[api.ClientQuery, api.None]) error {
			return b.UnexportShare(ctx, in.Request, in.Name, in.Query.Client)
		}),
	}
}
