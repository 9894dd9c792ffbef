package controller

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/spaceclaim"
)

// This file tracks the free space of all pools. The leader needs it to place new replicas by itself, and asks the
// nodes when it needs a current answer. Package spaceclaim decides how much of that space is promised.

// maxSpaceAge is how long an answer about free space may be used.
const maxSpaceAge = 10 * time.Second

// freeSpace has what the nodes have answered about the free space of their pools.
type freeSpace struct {
	pools    []Space
	sizes    CopySizes
	at       time.Duration // when they answered
	fresh    bool          // nothing has happened since that could make the answer wrong
	inFlight bool          // a QuerySpace is under way
	// incoming has the claims of the copies to new replicas. It is nil if it has to be calculated.
	incoming spaceclaim.Claims
}

// spaceReported stores the nodes' answers.
func (c *Core) spaceReported(ev SpaceReported) {
	f := &c.autoMoves.space
	f.pools, f.at, f.fresh, f.inFlight = slices.Clone(ev.Space), c.now, true, false
	f.sizes = ev.Sizes
	if c.current != nil {
		c.current.places.dueFor(c.common, ids.Volume{}) // for the volumes in its queue
		c.current.resync.dueSoon(c.common)
		c.current.clones.dueSoon(c.common)
		c.snapshots.missing.dueSoon(c.common)
	}
}

// knowsSpace tells whether the free space of the pools is known. If it is not, the nodes are asked. When they have
// answered, Core looks again at everything that may wait for space.
func (c *Core) knowsSpace() bool {
	return c.knowsSpaceOrAsks(func() QuerySpace { return QuerySpace{} })
}

func (c *Core) knowsSpaceOrAsks(query func() QuerySpace) bool {
	f := &c.autoMoves.space
	if f.fresh && c.now < f.at+maxSpaceAge {
		return true
	}
	if !f.inFlight {
		f.inFlight = true
		c.emit(query())
	}
	return false
}

// spaceLeft returns the free space of the pools, minus what copies to new replicas may still write there.
func (c *Core) spaceLeft() []Space {
	return c.incomingClaims().SubtractFrom(c.autoMoves.space.pools)
}

// recountIncoming calculates again how much copies may still write to each pool. If the amount for a pool has fallen, a
// copy has ended. The cached free space is then discarded, because the nodes may have reported it before the copy had
// written everything.
func (c *Core) recountIncoming() {
	f := &c.autoMoves.space
	before := f.incoming
	f.incoming = nil

	if f.fresh && len(before) > 0 {
		f.fresh = !c.incomingClaims().HasShrunkSince(before)
	}
}

// incomingClaims returns the claims of the copies to new replicas, also of those that are not committed yet.
func (c *Core) incomingClaims() spaceclaim.Claims {
	f := &c.autoMoves.space
	if f.incoming != nil {
		return f.incoming
	}

	f.incoming = spaceclaim.Claims{}
	for i := range c.view.Volumes {
		tv := &c.view.Volumes[i]

		var requested *catalog.Place
		if w := c.current.vols[tv.ID].change.request; w != nil {
			requested = &w.place
		}

		f.incoming.AddNewReplicas(tv, requested, c.copySize)
	}

	return f.incoming
}
