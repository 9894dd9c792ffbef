package remote

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// TestDigestCommands: the commands of a comparison arrive as they were sent. A response with the wrong number of
// digests ends the session, because blocks without a digest must not pass for equal.
func TestDigestCommands(t *testing.T) {
	n := &fakeNode{}
	s, v, point := open(t, serve(t, n), 1), ids.NewVolume(), peer.SnapshotPoint{ID: ids.New()}
	two := []peer.Digest{{1}, {31: 2}}
	want := []peer.Command{
		{Kind: peer.Digests, Volume: v, Off: 1 << 40, Len: 64<<10 + 512, Grain: 64 << 10, Strict: true},
		{Kind: peer.Digests, Volume: v, Len: 8192, Grain: 4096, Background: true},
		{Kind: peer.SnapshotDigests, Volume: v, Off: 16 << 10, Len: 8192, Point: point},
		{Kind: peer.ReadMissedBlocks, Volume: v, Len: 1 << 30, Others: []peer.OtherReplica{
			{ID: peer.ReplicaID{Birth: ids.New()}}}},
		{Kind: peer.PatchSnapshotCopy, Volume: v, Off: 16 << 10, Len: 8192, Point: point, Patch: &peer.Patch{
			Digests: two, Points: [2]ids.ID{ids.New(), ids.New()}, Blocks: bytes.Repeat([]byte{7}, 4096)}},
		{Kind: peer.ContinueSnapshotCopy, Volume: v, Off: 16 << 10, Len: 8192, Point: point, Patch: &peer.Patch{
			Ranges:  []peer.Extent{{Off: 16 << 10, Len: 4096}, {Off: 1 << 40, Len: 4096}},
			Digests: two, Points: [2]ids.ID{ids.New()}, Blocks: bytes.Repeat([]byte{7}, 4096)}},
	}
	for i, c := range want {
		if k := call(s, c); k.Err != nil || i < 3 && !slices.Equal(k.Digests, two) {
			t.Errorf("kind %d: %v, %v", c.Kind, k.Err, k.Digests)
		}
	}
	n.mu.Lock()
	if diff := cmp.Diff(want, n.got); diff != "" {
		t.Error(diff)
	}
	n.mu.Unlock()
	for _, c := range []peer.Command{{Kind: peer.Digests, Len: 8192}, {Kind: peer.PatchSnapshotCopy, Len: 4096}} {
		if err := call(s, c).Err; !errors.Is(err, peer.ErrInvalid) {
			t.Errorf("kind %d without its arguments: %v", c.Kind, err)
		}
	}
	for epoch, length := range map[peer.Epoch]int64{2: 4096, 3: 3 * 4096} {
		s := open(t, serve(t, &fakeNode{}), epoch)
		if err := call(s, peer.Command{Kind: peer.Digests, Len: length, Grain: 4096}).Err; !errors.Is(err,
			peer.ErrLost) {
			t.Errorf("two digests for %d bytes: %v", length, err)
		}
	}
}

func FuzzPatch(f *testing.F) {
	f.Add(appendPatch(nil, &peer.Patch{Digests: make([]peer.Digest, 2), Blocks: make([]byte, 4096)}), int64(8192))
	f.Add([]byte{}, int64(1<<62))
	f.Add(appendPatches(nil, &peer.Patch{Ranges: []peer.Extent{{Len: 4096}}, Digests: make([]peer.Digest, 1)}),
		int64(4096))
	f.Fuzz(func(t *testing.T, b []byte, length int64) {
		if p, err := decodePatch(b, length); err == nil &&
			(!bytes.Equal(appendPatch(nil, p), b) || int64(len(p.Digests))*peer.DigestBlock != length) {
			t.Fatal(p)
		}
		if p, err := decodePatches(b, 0, length); err == nil && !bytes.Equal(appendPatches(nil, p), b) {
			t.Fatalf("expected %+v to be encoded as the bytes from which it was decoded", p)
		}
	})
}
