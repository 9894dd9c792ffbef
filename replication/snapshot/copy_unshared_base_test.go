package snapshot

import (
	"bytes"
	"log/slog"
	"testing"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// replicaWithPoint makes a replica that has the given data at their offsets, and a snapshot point of that content.
func replicaWithPoint(t *testing.T, spec peer.Spec, point ids.ID, data map[int64][]byte) *realNode {
	t.Helper()

	store, err := replica.OpenStore(replica.Config{Dir: t.TempDir(), Cluster: ids.Cluster{1},
		Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}

	spec.Pool, err = store.AddPool(t.TempDir(), true)
	t.Cleanup(store.Close)
	if err != nil {
		t.Fatal(err)
	}

	session, err := store.Open(t.Context(), 1)
	if err != nil {
		t.Fatal(err)
	}

	commands := []peer.Command{{Kind: peer.Create, Spec: spec}}
	for off, b := range data {
		commands = append(commands, peer.Command{Kind: peer.Write, Off: off, Len: int64(len(b)), Data: b, Seq: 1})
	}

	commands = append(commands, peer.Command{Kind: peer.BeginSnapshot}, peer.Command{Kind: peer.PersistSnapshot})
	for _, c := range commands {
		c.Volume, c.Point.ID = spec.Volume, point
		if err := queryNode(t.Context(), realNodes{{}: {Session: session}}, ids.Node{}, c).Err; err != nil {
			t.Fatal(err)
		}
	}

	return &realNode{Session: session}
}

func TestCopyWithoutSharedPointSkipsHolesAndEqualData(t *testing.T) {
	const onlyInBase, onlyInSnapshot, mib = 100 << 20, 200 << 20, 1 << 20
	spec := peer.Spec{Volume: ids.NewVolume(), Lineage: ids.Lineage{1}, Size: 1 << 30, Region: mib}
	common, written := bytes.Repeat([]byte{1}, mib), bytes.Repeat([]byte{2}, 4096)
	from, to, rescued, base := ids.Node{1}, ids.Node{2}, ids.New(), ids.New()
	all := realNodes{
		from: replicaWithPoint(t, spec, rescued, map[int64][]byte{0: common, onlyInSnapshot: written}),
		to:   replicaWithPoint(t, spec, base, map[int64][]byte{0: common, onlyInBase: written}),
	}
	open := func(n ids.Node) *Device {
		d := Open(Config{Volume: spec.Volume, Point: rescued, Nodes: func() []ids.Node { return []ids.Node{n} },
			Sessions: all, Geometry: block.Geometry{Size: spec.Size, Logical: 512, Physical: 4096, MaxLen: mib}})
		t.Cleanup(d.Close)
		return d
	}

	err := open(from).CopyToReplica(t.Context(), CopyOptions{To: to, Base: base,
		Remaining: func(int64) {}})
	if err != nil {
		t.Fatal(err)
	}

	if sent := all[to].data.Load(); sent != 2*4096 {
		t.Errorf("expected the two differing blocks to be sent, got %d bytes", sent)
	}

	for off, want := range map[int64][]byte{0: common, onlyInBase: make([]byte, 4096), onlyInSnapshot: written} {
		got := make([]byte, len(want))
		_, err := open(to).ReadAvailable(t.Context(), got, off)
		if err != nil || !bytes.Equal(got, want) {
			t.Errorf("at %d: expected bytes of value %d, got %d and the error %v", off, want[0], got[0], err)
		}
	}
}
