package monitor

import (
	"context"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// Bindings returns the handlers of the REST calls that the Manager answers.
func (m *Manager) Bindings() []api.Binding {
	own := []api.Binding{
		api.DeclineProtectionEndpoint.Bind(func(ctx context.Context, request, item string) error {
			return m.DeclineProtection(ctx, request, item, true)
		}),
		api.WantProtectionEndpoint.Bind(func(ctx context.Context, request, item string) error {
			return m.DeclineProtection(ctx, request, item, false)
		}),

		api.SetClusterNameEndpoint.Bind(m.SetClusterName),
		api.RemoveClusterNameEndpoint.Bind(m.RemoveClusterName),

		api.GetEventsEndpoint.Bind(m.Events),

		api.GetHeartbeatEndpoint.Bind(m.Heartbeat),
		api.SetHeartbeatEndpoint.Bind(m.SetHeartbeat),
		api.RemoveHeartbeatEndpoint.Bind(m.RemoveHeartbeat),

		api.GetIOEndpoint.Bind(m.IO),

		api.GetTraceEndpoint.Bind(func(ctx context.Context, in api.Input[api.TraceQuery, api.None]) (api.Trace, error) {
			return m.Trace(ctx, in.Name, in.Query.Seconds)
		}),

		api.GetReceiversEndpoint.Bind(m.Receivers),
		api.AddReceiverEndpoint.Bind(m.AddReceiver),
		api.RemoveReceiverEndpoint.Bind(m.RemoveReceiver),
		api.TestReceiverEndpoint.Bind(m.TestReceiver),

		api.GetSupportEndpoint.Bind(m.Support),
	}

	return slices.Concat(own, m.history.Bindings())
}
