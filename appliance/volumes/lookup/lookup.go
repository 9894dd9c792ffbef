// Package lookup finds the node, volume, share or snapshot that a call names, waits until a volume is served, and
// checks new names. Its errors tell the admin what to do. Package admin and the packages below it share it.
package lookup

import (
	"errors"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// Finder looks things up in this node's copy of the catalog. Its methods are safe for concurrent use.
type Finder struct {
	Cluster    *cluster.Cluster
	Controller *controller.Controller
}

// NodeNamed finds a node by its name or id.
func (f Finder) NodeNamed(name string) (catalog.Node, error) {
	return requests.NodeNamed(f.Cluster.State(), name)
}

// VolumeNamed finds a volume by its name or id.
func (f Finder) VolumeNamed(name string) (catalog.Volume, error) {
	st := f.Cluster.State()
	if v, ok := st.VolumeNamed(name); ok {
		return v, nil
	}
	if id, err := ids.Parse(name); err == nil {
		if v, ok := st.Volumes[ids.Volume(id)]; ok {
			return v, nil
		}
	}
	hint := "pmsapp volume list shows them"
	if hasStandbyCopy(st, name) {
		hint = "this site has only its standby copy: use the primary site, or run pmsapp standby promote"
	}
	return catalog.Volume{}, api.Errorf(api.ErrNotFound, hint, "there is no volume %q", name)
}

// ShareNamed finds a share by its name or id. It returns an error for a volume that is no share.
func (f Finder) ShareNamed(name string) (catalog.Volume, error) {
	v, err := f.VolumeNamed(name)
	if errors.Is(err, api.ErrNotFound) {
		return v, api.Errorf(api.ErrNotFound, "pmsapp share list shows them", "there is no share %q", name)
	}
	if err == nil && !v.Share {
		err = api.Errorf(api.ErrConflict, "pmsapp share list shows the shares", "%s is a volume for LUNs, and no share",
			v.Name)
	}
	return v, err
}

// PoolPath returns the path of the pool at a place, or its id if the catalog does not know the pool.
func PoolPath(st *catalog.State, p catalog.Place) string {
	for _, q := range st.Nodes[p.Node].Pools {
		if q.ID == p.Pool {
			return q.Path
		}
	}
	return p.Pool.String()
}
