package controller

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// A replica that was removed while it was out of reach may come back with writes or snapshots that no other one has.
// The catalog then lists it again, as a leaving replica, until the members have them (invariant 43).

// hasLostSnapshots tells whether the removed replica at p has snapshots that were lost with it. An admin who has forced
// the volume to another replica on the same node has given them up.
func (c *Core) hasLostSnapshots(tv *catalog.Volume, p catalog.Place) bool {
	rep, isFound := c.replicaAt(p, tv.ID)
	isBack := isFound && !rep.Foreign && slices.Contains(tv.Retired, p) && !isPassedOver(tv, p)
	if !isBack || c.snapshots.absences[replicaKey{tv.ID, p}].isExamined {
		return false
	}

	names, _ := c.snapshots.snapshotsOnlyAt(tv, p, removalOfLost)

	return len(names) > 0
}

// isCrowdedOut tells whether the removed replica at p is needed, but its node has another replica of the volume by now.
// A node executes no command on either, so the removed one has to take the place of the other (recallDiverged).
func (c *Core) isCrowdedOut(tv *catalog.Volume, p catalog.Place) bool {
	if !slices.Contains(tv.Retired, p) || !hasPlaceOn(tv.Replicas, p.Node) {
		return false
	}

	b, _ := tv.StaleReplicaIn(p.Pool)

	return c.hasLostSnapshots(tv, p) || b.NextIntentSeq != 0 && c.snapshots.needsRescue(tv, p)
}

// crowdedOutByMembers returns a crowded-out replica if the node of each member has one. Neither replica of such a node
// may be deleted, so the volume is unavailable until an admin decides.
func (c *Core) crowdedOutByMembers(tv *catalog.Volume) (p catalog.Place, isBlocked bool) {
	for _, member := range tv.InSync {
		i := slices.IndexFunc(tv.Retired, func(q catalog.Place) bool {
			return q.Node == member.Node && c.isCrowdedOut(tv, q) && !isPassedOver(tv, q)
		})
		if i < 0 {
			return catalog.Place{}, false
		}

		p, isBlocked = tv.Retired[i], true
	}

	return p, isBlocked
}

// noteExamined is called when a replica is removed. If it is in reach, only corrupt snapshots can be lost with it, for
// which it must not be recalled again and again.
func (c *Core) noteExamined(tv *catalog.Volume, p catalog.Place) {
	key := replicaKey{tv.ID, p}
	a := c.snapshots.absences[key]
	a.isExamined = c.isFenced(p)
	c.snapshots.absences[key] = a
}

// recallReplica has the catalog list a removed replica again, and looks at the volume's replicas again afterwards.
func (c *Core) recallReplica(k *retryTask, tv *catalog.Volume, p catalog.Place) {
	command := catalog.RecallReplica{Epoch: c.current.epoch, Volume: tv.ID, Version: tv.Version, Place: p}
	c.proposeAttempt(k, command, func(Decided) {
		c.snapshots.refreshVolume(tv.ID)
		c.current.places.dueNow()
	})
}
