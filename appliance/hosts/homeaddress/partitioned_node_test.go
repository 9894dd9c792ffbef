package homeaddress

import (
	"net/netip"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// homeNode is the cluster as the node with the address `home` sees it.
type homeNode struct{ Cluster }

func (homeNode) Self() ids.Node { return home.Node }

func TestOnlyPartitionedNodeKeepsAddressThatHasFailedOver(t *testing.T) {
	for name, c := range map[string]struct {
		reachesLeader, isLeaving, hasFailed bool
		maintenance                         ids.Node
		lost                                time.Time
		want                                bool
	}{
		"it is partitioned":            {want: true},
		"it reaches the leader":        {reachesLeader: true},
		"it is about to exit":          {isLeaving: true},
		"it has failed":                {hasFailed: true},
		"it is in maintenance":         {maintenance: home.Node},
		"the leader keeps the address": {lost: time.Now().Add(-failbackWait)},
	} {
		k := New(Config{Cluster: homeNode{}, IsLeaving: func() bool { return c.isLeaving },
			MayBePartitioned: func(ids.Node) bool { return !c.reachesLeader }})
		k.failed.Store(c.hasFailed)
		k.held[home.Address] = &holding{isOwn: true, lost: c.lost}

		away := home
		away.AtLeader = true
		wanted := map[netip.Addr]bool{}
		k.keepDuringPartition(&catalog.State{Homes: []catalog.HomeAddress{away}, Maintenance: c.maintenance}, wanted)

		if got := wanted[home.Address]; got != c.want {
			t.Errorf("%s: the node keeps its address: got %v, want %v", name, got, c.want)
		}
	}
}
