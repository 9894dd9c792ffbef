package controller

import (
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/replication/mirror"
)

// A server with a read lease answers reads without asking the members, so it may keep answering for a moment after a
// member has fenced it. The next server begins only when the lease has expired: see "Leases" in
// replication/mirror/DESIGN.md.

// startLeaseWait is called whenever the members of a volume were judged. A member that has confirmed the present epoch
// and generation renews no lease. So the wait for the lease to expire begins as soon as one member has confirmed, and
// runs in parallel with the wait for the other members.
func (c *Core) startLeaseWait(v *vol, j *memberVerdicts) {
	if v.leasesOver == 0 && j.count[unfenced] < len(j.tv.InSync) {
		v.leasesOver = c.now + mirror.LeaseWait
	}
}

// awaitsLease tells whether the last server of a volume may still answer reads from a lease. The result is false if
// that server's node has confirmed the present epoch and generation. Only exclusive volumes have leases, but the leader
// waits for other volumes, too: the last server's copy of the catalog may differ from the leader's, and may show the
// volume as exclusive.
func (c *Core) awaitsLease(tv *catalog.Volume, v *vol) bool {
	if tv.Share || tv.LastServed == 0 && tv.Servings == 0 || c.now >= v.leasesOver {
		return false
	}
	if n := c.current.nodes[tv.ServedOn]; n != nil && n.up && c.current.knowsGeneration(n.id, tv.ID) {
		return false
	}
	c.current.judge.dueBy(v.leasesOver)
	return true
}
