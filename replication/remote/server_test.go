package remote

import (
	"errors"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// TestServer: a node that serves volumes in the leader's place has a session of its own kind. It fences nothing, and
// the generation of each command arrives.
func TestServer(t *testing.T) {
	n := &fakeNode{data: make([]byte, 1<<20), accepted: 7}
	d := serve(t, n)
	if _, err := d.OpenServer(t.Context(), nodeID, 8); !errors.Is(err, peer.ErrNotAnnounced) {
		t.Error("an epoch that the node does not know:", err)
	}
	var epoch *peer.EpochError
	if _, err := d.OpenServer(t.Context(), nodeID, 6); !errors.As(err, &epoch) || epoch.Accepted != 7 {
		t.Error("an epoch that is over:", err)
	}
	s, err := d.OpenServer(t.Context(), nodeID, 7)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close(); <-s.Done() })
	if n.opened != 0 || n.accepted != 7 || n.server != d.cfg.Self {
		t.Fatalf("the node was fenced %d times, has accepted %d, and knows the server %s", n.opened, n.accepted,
			n.server)
	}
	v := ids.NewVolume()
	for k := peer.Kind(1); k <= peer.Poison; k++ {
		if !k.IsKnown() {
			continue
		}

		c := peer.Command{Kind: k, Volume: v, Generation: 1<<31 + uint32(k)}
		if k.HasData() {
			c.Data, c.Len = make([]byte, 4096), 4096
		}
		if k == peer.Read || k == peer.Write {
			continue // the fake node does not keep these
		}
		if k == peer.SnapshotChecksums || k == peer.Digests || k == peer.SnapshotDigests {
			c.Len, c.Grain = 8192, 4096 // the fake node answers for two blocks
		}
		if k == peer.PatchSnapshotCopy || k == peer.ContinueSnapshotCopy {
			c.Len, c.Patch = 4096, &peer.Patch{Digests: make([]peer.Digest, 1)}
		}
		if k.IsPoolMove() {
			c.Move = &peer.Move{From: ids.Pool{1}, To: ids.Pool{2}}
		}
		if k == peer.ClearIntents {
			c.Regions = []peer.RegionSeq{{Region: 1}}
		}
		if k == peer.ReadMissed || k == peer.AddMissed || k == peer.DropMissed {
			c.Others = make([]peer.OtherReplica, 1)
		}
		if err := call(s, c).Err; err != nil {
			t.Fatalf("kind %d: %v", k, err)
		}
		n.mu.Lock()
		if got := n.got[len(n.got)-1]; got.Kind != k || got.Generation != c.Generation {
			t.Errorf("kind %d with the generation %d arrives as kind %d with the generation %d", k, c.Generation,
				got.Kind,
				got.Generation)
		}
		n.mu.Unlock()
	}
}

// TestServerAtOldNode: a node of an older version would take a server for a leader. The dialer notices that before the
// node is fenced.
func TestServerAtOldNode(t *testing.T) {
	n := &fakeNode{old: true, accepted: 7}
	if _, err := serve(t, n).OpenServer(t.Context(), nodeID, 7); !errors.Is(err, initiator.ErrLogin) {
		t.Error(err)
	}
	if n.opened != 0 {
		t.Error("the node was fenced")
	}
}

// TestPorts: no two kinds of sessions have the same initiator port, so none of them ends another one.
func TestPorts(t *testing.T) {
	seen := map[iscsi.ISID]client{}
	for _, by := range []client{{epoch: 1}, {epoch: 2}, {epoch: 1, server: nodeID}, {epoch: 2, server: nodeID},
		{epoch: 1<<39 - 1}, {epoch: 1<<39 - 1, server: nodeID}} {
		if other, ok := seen[isidOf(by)]; ok {
			t.Errorf("%+v and %+v have the same port", by, other)
		}
		seen[isidOf(by)] = by
	}
	for _, bad := range []string{"x", ids.Node{}.String()} {
		keys := append(loginKeys(clusterID, client{epoch: 1}), iscsi.Pair{Key: keyServer, Value: bad})
		if _, err := parseLogin(clusterID, keys); err == nil {
			t.Errorf("the server %q was accepted", bad)
		}
	}
}
