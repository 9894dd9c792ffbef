package controller

import (
	"maps"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	placing "github.com/pmsapp/pmsapp/replication/placement"
)

// committedPromises has the promises of one view of the catalog.
type committedPromises struct {
	view   *catalog.View
	byPool placing.Promises
}

// withPromises returns a copy of space with what the pools have promised by now. The figures of the caller may be
// seconds old, and all replicas that were placed in that time would go to the same pools.
func (c *Core) withPromises(space []Space) []Space {
	if len(space) == 0 {
		return space
	}

	promised := c.promises()
	space = slices.Clone(space)
	for i, p := range space {
		space[i].Promised = promised[p.Pool]
	}

	return space
}

// promises counts the replicas of the catalog, and those that this leader has placed but not yet committed.
func (c *Core) promises() placing.Promises {
	committed := &c.autoMoves.promises
	if committed.view != c.view {
		*committed = committedPromises{view: c.view, byPool: placing.Promises{}}
		for i := range c.view.Volumes {
			committed.byPool.Add(&c.view.Volumes[i])
		}
	}

	all := maps.Clone(committed.byPool)
	for _, creation := range c.current.creating {
		if c.byID[creation.volume.ID] == nil {
			all.Add(&creation.volume)
		}
	}

	for id := range c.current.gettingReplica {
		tv, v := c.byID[id], c.current.vols[id]
		if tv != nil && v != nil && v.change.request != nil && !slices.Contains(tv.Replicas, v.change.request.place) {
			all[v.change.request.place.Pool] += tv.Size
		}
	}

	return all
}
