package datapath

import (
	"bytes"
	"context"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/snapshot"
	"github.com/pmsapp/pmsapp/systemtest/rig/lunserver"
)

// mirrored is a volume with two replicas. One of them is reached over TCP.
type mirrored struct {
	volume catalog.Volume
	nodes  []ids.Node
	pools  []string // the paths of the pools
	all    sessions
	m      *mirror.Mirror
}

func openMirrored(t testing.TB, size int64) *mirrored {
	v := catalog.Volume{ID: ids.NewVolume(), Lineage: ids.NewLineage(), Name: "v", Size: size, Region: 1 << 20,
		Logical: 512, Version: 1}
	x, p := &mirrored{all: sessions{}}, mirror.Params{Epoch: epoch, Physical: 4096}
	for i := range 2 {
		m := start(t, v, i > 0)
		if i == 0 {
			p.Self = m.id
		}
		x.nodes, x.pools, x.all[m.id] = append(x.nodes, m.id), append(x.pools, m.path), m.session
		v.Replicas, v.InSync = append(v.Replicas, m.place), append(v.InSync, m.place)
		p.Members = append(p.Members, mirror.Member{Node: m.id})
	}
	p.Volume, x.volume = v, v
	var err error
	if x.m, err = mirror.Open(t.Context(), mirror.Config{Params: p, Sessions: x.all, Catalog: fixedCatalog{},
		Log: quiet()}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { x.m.Close(nil) })
	return x
}

// do runs a request and waits for its result.
func do(dev block.Device, r *block.Request) error {
	ended := make(chan error, 1)
	r.Done = func(r *block.Request) { ended <- r.Err }
	dev.Submit(r)
	return <-ended
}

func (x *mirrored) write(t testing.TB, b []byte, off int64) {
	if err := do(x.m, &block.Request{Op: block.Write, Off: off, Len: int64(len(b)), Data: b}); err != nil {
		t.Error(err)
	}
}

// snapshotPoint makes a snapshot point on all replicas. There must be no writes meanwhile.
func (x *mirrored) snapshotPoint(t testing.TB) ids.ID {
	id := ids.New()
	for _, k := range []peer.Kind{peer.PrepareSnapshot, peer.BeginSnapshot, peer.PersistSnapshot} {
		for _, s := range x.all {
			done := make(chan error, 1)
			s.Submit(&peer.Call{Kind: k, Volume: x.volume.ID, Point: peer.SnapshotPoint{ID: id},
				Done: func(c *peer.Call) { done <- c.Err }})
			if err := <-done; err != nil {
				t.Fatal(k, err)
			}
		}
	}
	return id
}

func (x *mirrored) snapshot(t testing.TB, id ids.ID) *snapshot.Device {
	nodes := func() []ids.Node { return x.nodes }
	d := snapshot.Open(snapshot.Config{Volume: x.volume.ID, Point: id, Geometry: x.m.Geometry(), Live: x.m,
		Sessions: x.all, Nodes: nodes, Members: nodes, Hold: 10 * time.Second})
	t.Cleanup(d.Close)
	return d
}

// TestSnapshotIsRead: qemu-img copies a snapshot while the volume is being written, and gets the old data. Diff leaves
// out exactly the ranges that have not changed since.
func TestSnapshotIsRead(t *testing.T) {
	if _, err := exec.LookPath("qemu-img"); err != nil {
		t.Skip("qemu-img is not here")
	}
	x := openMirrored(t, small)
	old := make([]byte, small)
	rand.NewChaCha8([32]byte{3}).Read(old[:small/2]) // the second half has no data
	for off := int64(0); off < small/2; off += 1 << 20 {
		x.write(t, old[off:][:1<<20], off)
	}
	id := x.snapshotPoint(t)
	ctx, cancel := context.WithCancel(t.Context())
	var writers sync.WaitGroup
	for w := range uint64(2) {
		writers.Go(func() {
			rnd, b := rand.New(rand.NewPCG(w, 1)), make([]byte, 12<<10)
			for i := byte(1); ctx.Err() == nil; i++ {
				// In the first eighth for one writer, in the last one for the other.
				off := rnd.Int64N(small/8/4096) * 4096
				b[0], b[len(b)-1] = i, i
				x.write(t, b, off+int64(w)*(small*7/8-int64(len(b))))
			}
		})
	}
	d := x.snapshot(t, id)
	s := lunserver.Start(t, d)
	file := filepath.Join(t.TempDir(), "copy")
	convert := exec.CommandContext(ctx, "qemu-img", "convert", "-f", "raw", "-O", "raw", s.URL(), file)
	out, err := convert.CombinedOutput()
	if err != nil {
		t.Errorf("qemu-img convert: %v\n%s", err, out)
	}
	cancel()
	writers.Wait()
	if got, err := os.ReadFile(file); err != nil || !bytes.Equal(got, old) {
		t.Errorf("qemu-img has copied %d bytes that are not those of the snapshot: %v", len(got), err)
	}
	now, at := make([]byte, small), int64(0)
	for off := int64(0); off < small; off += 1 << 20 {
		if err := do(x.m, &block.Request{Op: block.Read, Off: off, Len: 1 << 20, Data: now[off:][:1<<20]}); err != nil {
			t.Fatal(err)
		}
	}
	if err := d.Diff(t.Context(), ids.ID{}, 0, small, func(r block.Extent) error {
		if !bytes.Equal(now[at:r.Off], old[at:r.Off]) {
			t.Errorf("bytes %d to %d differ", at, r.Off)
		}
		at = r.Off + r.Len
		return nil
	}); err != nil || at == 0 || !bytes.Equal(now[at:], old[at:]) {
		t.Errorf("from %d on: %v", at, err)
	}
}

// BenchmarkReadSnapshot reads a snapshot in order after a tenth of the volume has changed. It reports the speed
// relative to reading the volume in the same way.
func BenchmarkReadSnapshot(b *testing.B) {
	const size, part = 512 << 20, 1 << 20
	x := openMirrored(b, size)
	buf := make([]byte, part)
	rand.NewChaCha8([32]byte{6}).Read(buf)
	for off := int64(0); off < size; off += part {
		x.write(b, buf, off)
	}
	id := x.snapshotPoint(b)
	rnd := rand.New(rand.NewPCG(1, 3))
	for range size / 10 / (64 << 10) {
		x.write(b, buf[:64<<10], rnd.Int64N(size/part)*part)
	}
	read := func(dev block.Device) time.Duration {
		begun := time.Now()
		next := make(chan int64)
		var work sync.WaitGroup
		for range 4 {
			work.Go(func() {
				into := block.Get(part)
				defer block.Put(into)
				for off := range next {
					if err := do(dev, &block.Request{Op: block.Read, Off: off, Len: part, Data: into}); err != nil {
						b.Error(err)
					}
				}
			})
		}
		for off := int64(0); off < size; off += part {
			next <- off
		}
		close(next)
		work.Wait()
		return time.Since(begun)
	}
	d := x.snapshot(b, id)
	var live, past time.Duration
	for b.Loop() {
		live += read(x.m)
		past += read(d)
	}
	b.ReportMetric(float64(live)/float64(past), "x-volume")
}
