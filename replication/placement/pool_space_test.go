package placement

import (
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

func TestPoolsRankByTheSpaceThatRemains(t *testing.T) {
	for name, c := range map[string]struct{ better, worse PoolSpace }{
		"fewer promises": {
			PoolSpace{Size: 960, Free: 960}, PoolSpace{Size: 1000, Free: 1000, Promised: 150}},
		"written data counts once": {
			PoolSpace{Size: 1000, Free: 600, Promised: 400, Written: 400},
			PoolSpace{Size: 1000, Free: 1000, Promised: 500}},
		"snapshots and other files count": {
			PoolSpace{Size: 1000, Free: 1000, Promised: 300}, PoolSpace{Size: 1000, Free: 600}},
		"a pool that is low on space comes last": {
			PoolSpace{Size: 1000, Free: 900, Promised: 1500, Written: 100}, PoolSpace{Size: 1000, Free: 120}},
		"so does one that cannot hold the volume": {
			PoolSpace{Size: 1000, Free: 900, Promised: 1500, Written: 100}, PoolSpace{Size: 50, Free: 50}},
	} {
		if got := chosen(clusterOf("a1 b1", c.worse, c.better).Plan(newVolume(100, 1))); got != "b1" {
			t.Errorf("%s: expected the pool %+v, got %s", name, c.better, got)
		}
	}
}

func TestLeavingReplicasAndDeletedVolumesPromiseNothing(t *testing.T) {
	stays := catalog.Place{Node: ids.Node{1}, Pool: ids.Pool{1}}
	leaves := catalog.Place{Node: ids.Node{2}, Pool: ids.Pool{2}}
	v := catalog.Volume{Size: 7, Replicas: []catalog.Place{stays, leaves},
		Leaving: []catalog.LeavingReplica{{Node: leaves.Node}}}

	promised := Promises{}
	promised.Add(&v)
	v.Hidden = new(catalog.HiddenVolume)
	promised.Add(&v)

	if len(promised) != 1 || promised[stays.Pool] != 7 {
		t.Errorf("expected 7 bytes in the pool of the replica that stays, got %v", promised)
	}
}
