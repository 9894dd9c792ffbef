package controller

import (
	"context"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/erasure"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// ErrNoLeftover is returned when a leftover replica is to be deleted that the leader does not see.
var ErrNoLeftover = fault.New(fault.NotFound, "there is no such leftover replica",
	"pmsapp pool leftover list shows those on the nodes that are online")

// DeleteLeftover is an admin's request to delete a replica that Core.KeptReplicas lists.
type DeleteLeftover struct {
	Request uint64
	Volume  ids.Volume
	Place   catalog.Place
}

func (ev DeleteLeftover) apply(c *Core) { c.deleteLeftover(ev) }

// DeleteLeftover deletes a replica that KeptReplicas lists, with its snapshots.
func (r *Controller) DeleteLeftover(ctx context.Context, v ids.Volume, p catalog.Place) error {
	_, err := r.submitRequest(ctx, func(id uint64) Event { return DeleteLeftover{Request: id, Volume: v, Place: p} })

	return err
}

// KeptReplicas returns the result of Core.KeptReplicas.
func (r *Controller) KeptReplicas() ([]KeptReplica, error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	return r.core.KeptReplicas()
}

// KeptReplica is a replica that no volume uses, and that the leader does not delete by itself at present.
type KeptReplica struct {
	Volume        ids.Volume
	Place         catalog.Place
	MayBeLastCopy bool // it may have data that no reachable replica has
}

// KeptReplicas lists the leftovers on the fenced nodes, and the removed replicas and duplicates that mayErase holds
// back. The error is ErrNotLeading.
func (c *Core) KeptReplicas() (all []KeptReplica, err error) {
	if !c.hasTakenOver() {
		return nil, ErrNotLeading
	}

	for _, n := range c.current.order {
		isLeftover := map[replicaKey]bool{}
		c.eachLeftover(n, func(p catalog.Place, v ids.Volume, deleted bool) { isLeftover[replicaKey{v, p}] = !deleted })

		for _, pool := range n.listed {
			p := catalog.Place{Node: n.id, Pool: pool}
			if !c.isFenced(p) {
				continue
			}

			for _, v := range n.pools[pool].order {
				if isLeftover[replicaKey{v, p}] || c.isHeldBack(c.byID[v], p) {
					all = append(all, KeptReplica{v, p, c.mayErase(surplusAt(p, v)) != nil})
				}
			}
		}
	}

	return all, nil
}

// isHeldBack tells whether the replica at p is kept only because it may be the last copy of some data.
func (c *Core) isHeldBack(tv *catalog.Volume, p catalog.Place) bool {
	if tv == nil || tv.Foreign || slices.Contains(tv.Replicas, p) || c.isSwitching(tv.ID) {
		return false
	}

	isUnused := slices.Contains(tv.Retired, p) || c.isDuplicate(tv, p) || c.snapshots.isUnrescued(tv, p)

	return isUnused && c.mayErase(surplusAt(p, tv.ID)) != nil
}

// deleteLeftover handles DeleteLeftover.
func (c *Core) deleteLeftover(ev DeleteLeftover) {
	if err := c.checkDeleteLeftover(ev); err != nil {
		c.emit(Reply{Request: ev.Request, Err: err})
		return
	}

	c.current.erasing = append(c.current.erasing, ev.Request)
	c.erase(replicaErasure{volume: ev.Volume, place: ev.Place, reason: erasure.Confirmed}, func(d CommandDone) {
		c.current.erasing = slices.DeleteFunc(c.current.erasing,
			func(request uint64) bool { return request == ev.Request })
		if d.Err == nil {
			c.logEvent(event.ReplicaDeleted, ev.Volume, ev.Place.Node, event.Args{})
		}

		c.emit(Reply{Request: ev.Request, Err: d.Err})
		c.recheckAll()
	})
}

// checkDeleteLeftover returns why a request cannot be carried out now, or nil.
func (c *Core) checkDeleteLeftover(ev DeleteLeftover) error {
	all, err := c.KeptReplicas()
	isMeant := func(k KeptReplica) bool { return k.Volume == ev.Volume && k.Place == ev.Place }

	switch {
	case err != nil:
		return err
	case !slices.ContainsFunc(all, isMeant):
		return ErrNoLeftover
	}

	// The catalog may be about to list a replica in this place, which a late Delete would hit.
	v, cleaning := c.current.vols[ev.Volume], c.current.cleaning[replicaKey{ev.Volume, ev.Place}]
	if c.isDeleting(ev.Place, ev.Volume) || (v != nil && v.change.next.busy) || (cleaning != nil && cleaning.busy) {
		return ErrBusy
	}

	return nil
}
