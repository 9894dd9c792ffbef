package admin

import (
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/place"
)

// taken is a volume whose replica the new node takes over, and the pool for it.
type taken struct {
	volume catalog.Volume
	pool   ids.Pool
}

// planReplacing chooses which replicas move now from a node to the node by, and into which pools. later is how many
// volumes have to wait until the present copies have ended. A pool must have enough free space for the whole size
// of every volume that is being copied to it, because a pool that fills up stops the volumes that are there. What a
// volume does not use is free again after its copy. If nothing is being copied, and there is still no space for any of
// them, the result is an error.
func planReplacing(st *catalog.State, g giveUp, by catalog.Node) (now []taken, later int, err error) {
	m, space, copies := g.node, slices.Clone(g.space), false
	reserve := func(pool ids.Pool, v catalog.Volume) {
		if i := slices.IndexFunc(space, func(s place.Space) bool { return s.Pool == pool }); i >= 0 {
			space[i].Free -= v.Size
		}
	}
	for _, v := range st.Volumes {
		for _, p := range v.Replicas {
			if b, _ := v.BehindIn(p.Pool); p.Node == by.ID && !slices.Contains(v.InSync, p) && !b.Synced {
				copies = true
				reserve(p.Pool, v)
			}
		}
	}
	var none *catalog.Volume
	for _, v := range st.AllVolumes() {
		if !catalog.HasNode(v.Replicas, m.ID) || catalog.HasNode(v.Replicas, by.ID) || leavesAlready(v, m.ID) {
			continue
		}
		site := g.known.Sites([]catalog.Node{by}, v)
		switch places, _ := place.Choose(place.Options(&v, site, space), 1, v.Size); {
		case len(places) > 0:
			reserve(places[0].Pool, v)
			now = append(now, taken{v, places[0].Pool})
		case site[0].HasRemains(&v): // they are being deleted
			later++
		case site[0].HasForeign:
			return nil, 0, api.Errorf(api.ErrInvalid, "name another node; pmsapp status tells of that copy",
				"%s cannot take the replica of %s, because it has a copy of another lineage", by.Name, v.Name)
		default:
			none = &v
			later++
		}
	}
	if none != nil && len(now) == 0 && !copies {
		return nil, 0, api.Errorf(api.ErrConflict, fmt.Sprintf("add a pool there; or have the other nodes take what "+
			"is on %s, too: pmsapp node drain %s", m.Name, m.Name),
			"no pool of %s that answers has %s free for the replica of %s", by.Name, gib(none.Size), none.Name)
	}
	return now, later, nil
}
