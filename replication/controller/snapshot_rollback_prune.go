package controller

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// This file prunes the replicas that were away during a rollback in place, or whose last pruning has failed.

const (
	// pruneInterval is how often the leader looks for replicas that have not been pruned since a rollback.
	pruneInterval = 5 * time.Second
	// maxPrunePause bounds the pause before a replica is pruned again.
	maxPrunePause = 10 * time.Minute
)

// unprunedReplica is a replica that has not been pruned since the rollback to a snapshot.
type unprunedReplica struct {
	snapshot ids.ID
	place    catalog.Place
	isMember bool // a replica that has joined the in-sync set is pruned without a pause
}

// keepPruned prunes the replicas that have missed the end of a rollback in place, until the controller ends.
func (r *Controller) keepPruned() {
	pauses := map[unprunedReplica]*backoff{}

	for {
		select {
		case <-time.After(pruneInterval):
		case <-r.ctx.Done():
			return
		}

		if r.isLeading() {
			pauses = r.pruneReplicas(pauses)
		}
	}
}

// pruneReplicas prunes each replica that is due. It takes and returns the pauses of those that have to be repeated.
func (r *Controller) pruneReplicas(before map[unprunedReplica]*backoff) map[unprunedReplica]*backoff {
	view, pauses := r.d.Catalog.View(), map[unprunedReplica]*backoff{}

	for _, v := range view.Volumes {
		for _, x := range view.Snapshots[v.ID] {
			for _, p := range v.Replicas {
				if !slices.Contains(x.Unpruned, p.Pool) || !r.mayPrune(v.ID, p) {
					continue
				}

				key := unprunedReplica{x.ID, p, slices.Contains(v.InSync, p)}
				pauses[key] = before[key]

				if pauses[key] == nil {
					pauses[key] = &backoff{}
				}

				if time.Since(r.start) >= pauses[key].next && !r.pruneReplica(view, x, p) {
					pauses[key].increase(time.Since(r.start), pruneInterval, maxPrunePause)
				}
			}
		}
	}

	return pauses
}

// mayPrune tells whether pruning a replica can free space now: it is in sync, or its resync waits for space.
func (r *Controller) mayPrune(id ids.Volume, p catalog.Place) bool {
	r.mu.Lock()
	defer r.mu.Unlock()

	c := r.core
	tv := c.byID[id]

	if c.current == nil || tv == nil || !c.isServed(id) || tv.Rollback != nil || c.isBorrowing(tv) {
		return false
	}

	if slices.Contains(tv.InSync, p) {
		return true
	}

	rs := c.resyncTo(id, p.Node)

	return rs != nil && !rs.running && rs.fullFailures >= maxFull
}

// pruneReplica prunes one replica. It returns true if the catalog has recorded that nothing is left to do, or if the
// replica's resync has got space for another round.
func (r *Controller) pruneReplica(view *catalog.View, x catalog.Snapshot, p catalog.Place) (hasHelped bool) {
	d, err := r.OpenSnapshot(x)
	if err != nil {
		return false
	}
	defer d.Close()

	v, _ := volumeIn(view, x.Volume)
	isMember := slices.Contains(v.InSync, p)

	if isMember && r.hasDeletedPoints(r.ctx, x.Volume, d) { // such as its last state, which needs the old bytes
		r.log.Info("a replica is pruned when its deleted snapshots are gone", "volume", v.Name, "node", p.Node)
		return false
	}

	hasFreed, err := d.Prune(r.ctx, p.Node)
	if !isMember && hasFreed {
		return r.RestartResync(r.ctx, v.ID, p.Node) == nil
	}

	lacksSnapshot := errors.Is(err, peer.ErrInvalid) && !slices.Contains(x.CompleteIn, p.Pool)

	if !isMember || (err != nil && !lacksSnapshot) {
		r.log.Info("a replica has to be pruned again", "volume", v.Name, "node", p.Node, "error", err)
		return false
	}

	ctx, cancel := context.WithTimeout(r.ctx, r.cfg.CallTimeout)
	defer cancel()

	_, err = r.d.Catalog.Propose(ctx, catalog.RecordPruned{Epoch: view.Epoch, Volume: v.ID, Snapshot: x.ID,
		Pool: p.Pool})

	return err == nil
}
