package remote

import (
	"bytes"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// fakeBlockChecks returns the fake node's response to a CheckBlocks of n bytes.
func fakeBlockChecks(n int64) *peer.BlockChecks {
	checks := &peer.BlockChecks{AreHintsDurable: true}
	for b := range uint32((n + peer.CheckedBlock - 1) / peer.CheckedBlock) {
		checks.Blocks = append(checks.Blocks,
			peer.BlockCheck{State: peer.BlockState(b % peer.NumBlockStates), CRC: b + 1, Hash: b + 2, Stored: ^b,
				IsInSource: b%2 == 1})
	}

	return checks
}

func TestBlockChecksCrossTheNetworkUnchanged(t *testing.T) {
	n := &fakeNode{}
	s, err := serve(t, n).Open(t.Context(), nodeID, 7)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close(); <-s.Done() })

	sent := peer.Command{Kind: peer.CheckBlocks, Volume: ids.NewVolume(), Off: 1 << 40, Len: 256<<10 - 512,
		Background: true}
	c := call(s, sent)
	if c.Err != nil {
		t.Fatalf("the command should succeed, but ends with: %v", c.Err)
	}

	if diff := cmp.Diff(fakeBlockChecks(sent.Len), c.Checks); diff != "" {
		t.Errorf("the response should arrive as the node has given it (-want +got):\n%s", diff)
	}

	n.mu.Lock()
	defer n.mu.Unlock()

	got := n.got[len(n.got)-1]
	if got.Off != sent.Off || got.Len != sent.Len || !got.Background {
		t.Errorf("the node should get %+v, but gets %+v", sent, got)
	}
}

func FuzzBlockChecks(f *testing.F) {
	f.Add(appendBlockChecks(nil, fakeBlockChecks(5*peer.CheckedBlock)), int64(5*peer.CheckedBlock))

	f.Fuzz(func(t *testing.T, b []byte, length int64) {
		checks, err := decodeBlockChecks(b, length)
		if err != nil {
			return
		}

		if again := appendBlockChecks(nil, checks); !bytes.Equal(again, b) {
			t.Errorf("%x should be encoded as it was, but becomes %x", b, again)
		}
	})
}
