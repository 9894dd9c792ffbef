package mirror

import (
	"errors"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

func TestMemberIsNotTakenForARetiredReplicaOfItsNode(t *testing.T) {
	v := &catalog.Volume{ID: ids.Volume{1}, Lineage: ids.Lineage{1}}
	poolWith := func(id ids.Pool, seq peer.Seq) peer.FencedPool {
		replica := peer.FencedReplica{Spec: peer.Spec{Volume: v.ID, Lineage: v.Lineage}, Seq: seq}

		return peer.FencedPool{Pool: id, Replicas: []peer.FencedReplica{replica}}
	}

	retired, member := poolWith(ids.Pool{1}, 3), poolWith(ids.Pool{2}, 9)
	for _, pools := range [][]peer.FencedPool{{retired, member}, {member, retired}} {
		seq, _, _, err := findReplica(peer.FenceReport{Pools: pools}, v, member.Pool)
		if seq != 9 || err != nil {
			t.Errorf("expected the member's sequence number 9, got %d and the error %v", seq, err)
		}
	}

	_, _, _, err := findReplica(peer.FenceReport{Pools: []peer.FencedPool{retired}}, v, member.Pool)
	if !errors.Is(err, peer.ErrNoReplica) {
		t.Errorf("expected no replica while the member's pool is missing, got: %v", err)
	}

	busy := peer.FencedPool{Pool: member.Pool, Busy: true}

	_, _, isBusy, _ := findReplica(peer.FenceReport{Pools: []peer.FencedPool{retired, busy}}, v, member.Pool)
	if !isBusy {
		t.Error("expected to wait while the member's pool is busy")
	}
}
