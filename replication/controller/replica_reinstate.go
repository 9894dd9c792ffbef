package controller

import (
	"errors"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// A node cannot have a new replica beside one that is kept for its blocks. So the kept one is reinstated: it becomes
// the new replica, and keeps its data ("A kept replica is reinstated" in internal/erasure/lastcopy/DESIGN.md).

// mayReinstate tells whether the retired replica at p is kept only for its blocks, and can be resynced in place.
func (c *Core) mayReinstate(tv *catalog.Volume, p catalog.Place) bool {
	if hasPlaceOn(tv.Replicas, p.Node) || !c.mayHaveLostBlocks(tv, p) {
		return false
	}

	kind, rep, _ := c.assessReplica(tv, p)
	hasOtherSource := !rep.Spec.Source.IsZero() && rep.Spec.Source != sourceOf(tv)
	canResync := (kind == good || kind == stale) && !hasOtherSource || c.canRejoin(tv, p)

	return canResync && !c.isSuperseded(tv.ID, p) && !c.hasLostSnapshots(tv, p) && !c.snapshots.needsRescue(tv, p)
}

// reusableReplicas returns VolumeStatus.Reusable.
func (c *Core) reusableReplicas(tv *catalog.Volume) (places []catalog.Place) {
	for _, p := range tv.Retired {
		if c.mayReinstate(tv, p) {
			places = append(places, p)
		}
	}

	return places
}

// ReusableReplicas returns VolumeStatus.Reusable of a volume.
func (s Status) ReusableReplicas(v catalog.Volume) []catalog.Place {
	if len(v.Retired) == 0 {
		return nil
	}

	for i := range s.Volumes {
		if s.Volumes[i].Volume == v.ID {
			return s.Volumes[i].Reusable
		}
	}

	return nil
}

// reinstate does the next step to make a kept replica the one that add asks for. First the replica keeps its last state
// (invariant 24). Its resync would not see to that, because the catalog then already lists it as an unfinished copy.
func (c *Core) reinstate(v *vol, tv *catalog.Volume, add catalog.AddReplica) {
	w := v.change.request
	if w.hasLastState || w.lastStateFailures >= maxFull {
		c.proposeChange(v, w, c.reinstatement(tv, add))
		return
	}

	// The id must be the one that follows from the catalog after it has forgotten when the replica left.
	id := lastStateID(&catalog.Volume{Lineage: tv.Lineage}, add.Place)
	isWanted := func() bool { return v.change.request == w }

	v.change.next.busy = true
	c.persistPoint(replicaKey{v.id, add.Place}, id, isWanted, func(err error) {
		w.hasLastState = err == nil || errors.Is(err, peer.ErrNoSpace)
		if !w.hasLastState && !errors.Is(err, peer.ErrLost) && !errors.Is(err, peer.ErrEpoch) {
			w.lastStateFailures++
		}

		c.endAttempt(&v.change.next, err)
		c.current.places.dueNow()
	})
}

// reinstatement returns the command that makes a kept replica the one that add asks for.
func (c *Core) reinstatement(tv *catalog.Volume, add catalog.AddReplica) catalog.Batch {
	epoch, p := add.Epoch, add.Place

	added := event.Event{Kind: event.ReplicaAdded, Volume: tv.ID, Node: p.Node}
	if !add.Instead.IsZero() {
		added.Args.From = c.nodeName(add.Instead)
	}

	return catalog.Batch{
		catalog.ForgetReplica{Epoch: epoch, Volume: tv.ID, Place: p},
		add,
		catalog.SetCompleteSnapshots{Epoch: epoch, Volume: tv.ID, Pool: p.Pool,
			Snapshots: c.snapshots.wholeIn(tv, p.Pool)},
		// It is an unfinished copy, but has older data of its own.
		catalog.BeginCopy{Epoch: epoch, Volume: tv.ID, Pool: p.Pool, Rejoins: true},
		// It may have been ahead, so its resync must compare all of it.
		catalog.RescueReplica{Epoch: epoch, Volume: tv.ID, Pool: p.Pool,
			Event: catalog.EntryOf(c.withNames(added))},
	}
}
