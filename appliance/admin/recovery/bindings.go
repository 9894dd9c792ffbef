package recovery

import (
	"context"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// Bindings returns the handlers of the REST calls that the Backend answers.
func (b *Backend) Bindings() []api.Binding {
	return []api.Binding{
		api.AdoptVolumeEndpoint.Bind(b.AdoptVolume),
		api.ForceVolumeEndpoint.Bind(b.ForceVolume),
		api.GetLeftoversEndpoint.Bind(b.Leftovers),
		api.DeleteLeftoverEndpoint.Bind(func(ctx context.Context, in api.Input[api.None, api.None]) error {
			return b.DeleteLeftover(ctx, in.Path("id"), in.Path("volume"))
		}),
		api.WithdrawVolumeEndpoint.Bind(b.WithdrawVolume),
	}
}
