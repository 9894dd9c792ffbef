package lookup

import (
	"errors"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// ErrNotServer is returned when a call for the serving node of a volume reaches another node.
var ErrNotServer = errors.New("this node does not serve the volume any more")

// Service identifies one period in which a node serves a volume, as the catalog has it. It changes each time that a
// node begins to serve the volume.
type Service struct {
	Epoch  uint64   `json:"Epoch"`
	Number uint64   `json:"Number"` // the counter catalog.Volume.Servings
	Node   ids.Node `json:"Node"`   // zero: no node serves the volume
}

// ServiceOf returns the present Service of a volume.
func ServiceOf(st *catalog.State, v ids.Volume) Service {
	now := st.Volumes[v]
	return Service{Epoch: st.Epoch, Number: now.Servings, Node: st.ServerOf(now)}
}

// GuardByService makes the catalog command c conditional: the catalog refuses it if the volume's Service is no longer
// s.
func GuardByService(s Service, c catalog.RevokeAccess) catalog.Body {
	c.Serving = s.Number
	return c
}
