package listening

import (
	"github.com/pmsapp/pmsapp/appliance/api"
)

// Bindings returns the handlers of the REST calls that the Switch answers.
func (s *Switch) Bindings() []api.Binding {
	return []api.Binding{
		api.GetCablesEndpoint.Bind(s.Cables),
		api.SetCableEndpoint.Bind(s.SetCable),
		api.GetNFSEndpoint.Bind(s.NFSService),
		api.SetNFSEndpoint.Bind(s.SetNFS),
	}
}
