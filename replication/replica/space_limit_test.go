package replica

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/poolspace"
	"github.com/pmsapp/pmsapp/replication/peer"
)

func TestFullLayerRefusesNewDataAndOffersNoSnapshot(t *testing.T) {
	const size = 128 << 20

	device := filepath.Join(t.TempDir(), "device")
	noErr(t, os.WriteFile(device, nil, 0o600))
	noErr(t, os.Truncate(device, size))

	t.Run("device", func(t *testing.T) { testFullLayer(t, device, size) })
	t.Run("directory", func(t *testing.T) { testFullLayer(t, t.TempDir(), size) })
}

func testFullLayer(t *testing.T, pool string, size int64) {
	h := &host{t: t, cluster: ids.NewCluster(), dir: t.TempDir(), pools: []string{pool}}
	h.start()
	t.Cleanup(func() { h.node.Close() })

	p := withSnapshots{&proved{host: h, s: h.open(1), spec: h.spec(0)}}
	must(t, p.s, peer.Command{Kind: peer.Create, Spec: p.spec})
	p.write(0, random(1<<20))
	snapshot := p.cut()
	p.write(0, random(1<<20 + 1)[1:])

	full := poolspace.Limit{LayerSize: size, Expires: time.Now().Add(time.Hour)}
	h.node.LimitPools(map[ids.Pool]poolspace.Below{p.spec.Pool: {Limit: full}})

	p.seq++
	if err := do(t, p.s, write(p.spec.Volume, 2<<20, random(4096), p.seq)).Err; !errors.Is(err, peer.ErrNoSpace) {
		t.Errorf("got %v for new data, want ErrNoSpace", err)
	}
	if offered := p.about(peer.SnapshotSpace, snapshot).Points[0].Size; offered != 0 {
		t.Errorf("the snapshot is offered for deletion with %d bytes, want 0", offered)
	}
	if info := h.node.Pools()[0]; info.Err != nil || info.Free < size/2 {
		t.Errorf("got %+v, want a working pool with its nominal free space", info)
	}

	p.write(0, random(4096))

	h.node.LimitPools(map[ids.Pool]poolspace.Below{p.spec.Pool: {}})
	p.write(2<<20, random(4096))
}
