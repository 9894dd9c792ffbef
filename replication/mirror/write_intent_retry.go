package mirror

import (
	"errors"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/replication/peer"
)

// refusedClears has the ClearIntents that replicas have refused in part, because they have not verified the checksums
// of some regions since a crash. They are repeated until they succeed. A late one is as harmless as one that a write
// overtakes: every later write has a higher sequence number.
type refusedClears struct {
	waiting []refusedClear
	at      time.Duration // when they are repeated
}

// refusedClear is one such command.
type refusedClear struct {
	slot    int
	regions []peer.RegionSeq
	// mustCompare says that the regions are reconciled first, because the replica accepts its suspect blocks when it is
	// asked again.
	mustCompare bool
}

// noteIfClearRefused has a ClearIntents repeated later if a member has refused it.
func (c *Core) noteIfClearRefused(k *call) {
	if !errors.Is(k.Err, peer.ErrBusy) || !c.members.has(int(k.slot)) {
		return
	}

	r := &c.refusedClears
	if len(r.waiting) == 0 {
		r.at = c.now + c.t.IntentExpiry
	}

	// A comparison does not end the hints of the chunks that a clone reads from its source, so it would never end.
	mustCompare := c.canCompareMembers() && !c.slots[k.slot].linked
	r.waiting = append(r.waiting, refusedClear{int(k.slot), slices.Clone(k.Regions), mustCompare})
}

// nextRefusedClear returns when refused commands are repeated, or false if that is not planned.
func (c *Core) nextRefusedClear() (time.Duration, bool) {
	r := &c.refusedClears

	return r.at, len(r.waiting) > 0 && c.mayClear() && !c.draining
}

// pumpRefusedClears repeats the refused commands if they are due.
func (c *Core) pumpRefusedClears() {
	if at, isPlanned := c.nextRefusedClear(); !isPlanned || at > c.now {
		return
	}

	for _, x := range c.refusedClears.waiting {
		if x.mustCompare && c.canCompareMembers() {
			c.reconcileHintedRegions(x.regions)
			continue
		}

		k := c.send(x.slot, forRefusedClear, peer.ClearIntents)
		k.Regions, k.Durable = x.regions, c.durableToStore()
	}

	c.refusedClears.waiting = nil
}

// forgetRefusedClears is called when a replica leaves. It keeps its bits until it has joined again.
func (c *Core) forgetRefusedClears(i int) {
	r := &c.refusedClears
	r.waiting = slices.DeleteFunc(r.waiting, func(x refusedClear) bool { return x.slot == i })
}
