package luns

import (
	"context"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// Bindings returns the handlers of the REST calls that the Backend answers.
func (b *Backend) Bindings() []api.Binding {
	return []api.Binding{
		api.GetAddressGroupsEndpoint.Bind(b.AddressGroups),
		api.GetAddressGroupEndpoint.Bind(b.AddressGroup),
		api.SetGroupMemberEndpoint.Bind(b.SetGroupMember),
		api.RemoveGroupMemberEndpoint.Bind(
			func(ctx context.Context, in api.Input[api.None, api.None]) (api.AddressGroup, error) {
				return b.RemoveGroupMember(ctx, in.Request, in.Name, in.Path("member"))
			}),
		api.SetHostAddressesEndpoint.Bind(b.SetHostAddresses),

		api.GetHostsEndpoint.Bind(b.Hosts),
		api.AddHostEndpoint.Bind(b.AddHost),
		api.RemoveHostEndpoint.Bind(b.RemoveHost),
		api.GetMapsEndpoint.Bind(b.Maps),
		api.MapLUNEndpoint.Bind(b.MapLUN),

		api.GetSessionsEndpoint.Bind(b.Sessions),

		api.ExportSnapshotEndpoint.Bind(b.ExportSnapshot),
		api.UnexportSnapshotEndpoint.Bind(func(ctx context.Context, in api.Input[api.None, api.None]) error {
			return b.UnexportSnapshot(ctx, in.Request, in.Name, in.Path("snapshot"))
		}),
	}
}
