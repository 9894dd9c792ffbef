package homeaddress

import (
	"net/netip"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/hosts/vip"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// staleNode is a follower whose catalog stays at index 1. Its zero value has every reason to give its address up.
type staleNode struct {
	follower
	usedFrom
	storesCatalog, servesAllLogins, isPartitioned, isCurrent bool
}

func (staleNode) State() *catalog.State {
	return &catalog.State{Index: 1, Homes: []catalog.HomeAddress{home}}
}

func (n staleNode) HasUnservedLogin(netip.Addr) bool             { return !n.servesAllLogins }
func (staleNode) RecentLogins(time.Duration) map[ids.Volume]bool { return nil }

func TestNodeThatCannotStoreChangesReleasesItsAddressForAWaitingLogin(t *testing.T) {
	for name, x := range map[string]struct {
		node  staleNode
		keeps bool
	}{
		"a login waits":             {staleNode{}, false},
		"its disk works":            {staleNode{storesCatalog: true}, true},
		"no login waits":            {staleNode{servesAllLogins: true}, true},
		"it is partitioned":         {staleNode{isPartitioned: true}, true},
		"it has missed nothing yet": {staleNode{isCurrent: true}, true},
	} {
		never := func() bool { return false }
		k := New(Config{Cluster: x.node, Targets: x.node, Virtual: oneVirtualAddress, IsLeaving: never,
			StepsDown: never, Network: func() vip.Config { return vip.Config{} },
			StoresCatalog:    func() bool { return x.node.storesCatalog },
			MayBePartitioned: func(ids.Node) bool { return x.node.isPartitioned }})
		k.neededIndex = 1

		beat := Heartbeat{Index: 2}
		if x.node.isCurrent {
			beat.Index = 1
		}

		report := k.HandleHeartbeat(t.Context(), ids.NewNode(), beat)
		holds := k.wantedAddresses(x.node.State())[home.Address]

		if holds != x.keeps || report.IsUnfit == x.keeps {
			t.Errorf("%s: expected that the node keeps its address: %v; it holds it: %v, and is unfit: %v", name,
				x.keeps, holds, report.IsUnfit)
		}
	}
}
