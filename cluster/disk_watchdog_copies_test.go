package cluster

import (
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

func TestLeaderWithTheOnlyCopyDoesNotYieldToABusyDisk(t *testing.T) {
	leader, peer, silent := ids.Node{1}, ids.Node{2}, ids.Node{3}

	for name, x := range map[string]struct {
		inSync []catalog.Place
		want   bool
	}{
		"both have it":           {[]catalog.Place{{Node: leader}, {Node: peer}}, false},
		"the leader has none":    {[]catalog.Place{{Node: silent}}, false},
		"the peer is resyncing":  {[]catalog.Place{{Node: leader}}, true},
		"the other one is stuck": {[]catalog.Place{{Node: leader}, {Node: silent}}, true},
	} {
		st := &catalog.State{Volumes: map[ids.Volume]catalog.Volume{{1}: {InSync: x.inSync}}}
		if got := hasOnlyCopy(st, leader, []ids.Node{peer}); got != x.want {
			t.Errorf("%s: expected %t, got %t", name, x.want, got)
		}
	}
}
