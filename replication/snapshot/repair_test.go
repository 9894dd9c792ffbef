package snapshot

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/peer/peertest"
)

func TestOnlyAReaderThatSkipsAbsentNodesReportsTheirBlocksAsBad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, d, _ := open(t)
		c.node(0).bad, c.node(1).bad = []int64{3, 4}, []int64{3}
		c.node(2).away.Store(true)
		b := make([]byte, 8*blockSize)

		_, err := d.ReadAvailable(t.Context(), b, 0)
		if !errors.Is(err, block.ErrHeld) {
			t.Errorf("got %v, want an ordinary reader to wait for the absent node", err)
		}

		d.cfg.SkipsAbsent = true
		bad, err := d.ReadAvailable(t.Context(), b, 0)
		if want := []block.Extent{{Off: 3 * blockSize, Len: blockSize}}; err != nil || !slices.Equal(bad, want) {
			t.Errorf("got %v and %v, want %v", bad, err, want)
		}

		c.node(0).lacks, c.node(1).lacks = true, true
		_, err = d.ReadAvailable(t.Context(), b, 0)
		if !errors.Is(err, block.ErrHeld) {
			t.Errorf("got %v, want no verdict on a snapshot that only the absent node has", err)
		}
	})
}

func TestRepairFailsUntilAllReplicasCanReadTheRange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		point := ids.New()
		var all fakeReplicas
		for range 2 {
			all = append(all, &fakeReplica{SessionBase: peertest.NewSessionBase(peer.FenceReport{}),
				data: map[ids.ID][]byte{point: make([]byte, size)}, bad: map[ids.ID][]int64{}})
		}

		d := Open(Config{Point: point, Geometry: block.Geometry{Size: size}, Sessions: all,
			Nodes: func() []ids.Node { return []ids.Node{{0}, {1}} }})
		defer d.Close()

		all[0].bad[point], all[0].busy = []int64{70}, repairTries
		ranges := []block.Extent{{Len: size}}

		err := d.Repair(t.Context(), ranges)
		if !errors.Is(err, peer.ErrMedium) {
			t.Errorf("got %v, want a medium error while the replica refuses the repair", err)
		}

		err = d.Repair(t.Context(), ranges)
		if err != nil || len(all[0].bad[point]) > 0 {
			t.Errorf("got %v and the bad blocks %v, want the block to be repaired", err, all[0].bad[point])
		}
	})
}
