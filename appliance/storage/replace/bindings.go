package replace

import (
	"github.com/pmsapp/pmsapp/appliance/api"
)

// Bindings returns the handlers of the REST calls that the Manager answers.
func (m *Manager) Bindings() []api.Binding {
	return []api.Binding{
		api.DrainEndpoint.Bind(m.Drain),
		api.ReplaceNodeEndpoint.Bind(m.ReplaceNode),
		api.RemovePoolEndpoint.Bind(m.RemovePool),
		api.ReplacePoolEndpoint.Bind(m.ReplacePool),
	}
}
