package homeaddress

import (
	"net/netip"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// failbackWait is how long a partitioned node keeps a home address that has failed over. The leader returns the address
// as soon as it knows of the partition, and the node's catalog has caught up.
const failbackWait = 5 * time.Second

// keepDuringPartition adds this node's own home address to wanted, if a leader from which it is partitioned has taken
// it. The guests on this machine cannot reach that leader. Releasing the address would only break off the logins that
// wait here, and QEMU would lose 5 s on its attempt to connect to the leader.
func (k *Manager) keepDuringPartition(st *catalog.State, wanted map[netip.Addr]bool) {
	home, _ := st.HomeOf(k.cfg.Cluster.Self())
	h := k.held[home.Address]
	if h == nil || !h.isOwn {
		return
	}

	if !home.AtLeader || wanted[home.Address] {
		h.lost = time.Time{}
		return
	}
	if h.lost.IsZero() {
		h.lost = time.Now()
	}

	isGivenUp := k.failed.Load() || k.cfg.IsLeaving() || st.InMaintenance(home.Node)
	if !isGivenUp && time.Since(h.lost) < failbackWait && k.cfg.MayBePartitioned(st.Leader) {
		wanted[home.Address] = true
	}
}
