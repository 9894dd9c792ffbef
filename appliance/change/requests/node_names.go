package requests

import (
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// NodeNamed finds the node that a call names by its name or id.
func NodeNamed(st *catalog.State, name string) (catalog.Node, error) {
	if m, ok := st.NodeNamed(name); ok {
		return m, nil
	}

	if id, err := ids.Parse(name); err == nil {
		if m, ok := st.Nodes[ids.Node(id)]; ok {
			return m, nil
		}
	}

	return catalog.Node{}, api.Errorf(api.ErrNotFound, "pmsapp node list shows them", "there is no node %q", name)
}
