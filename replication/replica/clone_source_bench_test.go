package replica

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/checksum"
)

// BenchmarkSource reads what a clone reads of its source, and the live bytes of the source's volume by turns, 16 parts
// at a time, with more and more undo logs between the two. It reports how long that takes, compared with the live
// bytes; the numbers are medians. PMSAPP_BENCH_DIR is a directory on the disk to measure.
func BenchmarkSource(b *testing.B) {
	dir, err := os.MkdirTemp(os.Getenv("PMSAPP_BENCH_DIR"), "source")
	if err != nil {
		b.Fatal(err)
	}
	defer os.RemoveAll(dir)
	node, err := OpenStore(Config{Dir: b.TempDir(), Cluster: ids.NewCluster(), Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		b.Fatal(err)
	}
	defer node.Close()
	id, err := node.AddPool(dir, true)
	if err != nil {
		b.Fatal(err)
	}
	s, err := node.Open(b.Context(), 1)
	if err != nil {
		b.Fatal(err)
	}
	run := func(c peer.Command) {
		done := make(chan error, 1)
		s.Submit(&peer.Call{Command: c, Done: func(c *peer.Call) { done <- c.Err }})
		if err := <-done; err != nil {
			b.Fatal(err)
		}
	}
	const size = 256 << 20
	spec := peer.Spec{Volume: ids.NewVolume(), Lineage: ids.NewLineage(), Pool: id, Size: size, Region: 4 << 20}
	run(peer.Command{Kind: peer.Create, Spec: spec})
	data := random(1 << 20)
	for off := int64(0); off < size; off += 1 << 20 {
		run(write(spec.Volume, off, data, 1))
	}
	point := func() ids.ID {
		c := peer.SnapshotPoint{ID: ids.New()}
		for _, k := range []peer.Kind{peer.BeginSnapshot, peer.PersistSnapshot} {
			run(peer.Command{Kind: k, Volume: spec.Volume, Point: c})
		}
		return c.ID
	}
	clone := spec
	clone.Volume = ids.NewVolume()
	clone.Source = peer.CloneSource{Volume: spec.Volume, Point: point(), Size: size}
	run(peer.Command{Kind: peer.Create, Volume: clone.Volume, Spec: clone})
	source, err := node.pools[0].openSource(clone.Source, clone.Volume)
	if err != nil {
		b.Fatal(err)
	}
	defer source.Close()
	r, logs := node.pools[0].find(spec.Volume), 1
	for _, want := range []int{1, 9, 33} {
		for ; logs < want; logs++ {
			for range 64 {
				run(write(spec.Volume, rand.Int64N(size/(16<<10))*(16<<10), data[:4096], 1))
			}
			point()
		}
		for _, index := range []bool{true, false} {
			l := r.snapshots.logs.Load()
			if index {
				_ = l.Hold(clone.Source.Point)
			} else {
				l.Release(clone.Source.Point)
			}
			r.snapshots.maintainer.tasks.Wait() // all tables are in the index
			b.Run(fmt.Sprintf("logs=%d/index=%v", want, index), func(b *testing.B) {
				var live, through []time.Duration
				for b.Loop() {
					serve := func(b []byte, off int64) error { return r.read(b, off, checksum.Accept) }
					live = append(live, read16(b, serve))
					through = append(through, read16(b, source.ReadAt))
				}
				slices.Sort(live)
				slices.Sort(through)
				b.ReportMetric(float64(through[len(through)/2])/float64(live[len(live)/2]), "times-live")
			})
		}
	}
}

// read16 reads 16 random blocks at the same time.
func read16(b *testing.B, read func([]byte, int64) error) time.Duration {
	begin := time.Now()
	var all sync.WaitGroup
	for range 16 {
		all.Go(func() {
			buf := block.Get(4096)
			defer block.Put(buf)
			if err := read(buf, rand.Int64N(256<<20/4096)*4096); err != nil {
				b.Error(err)
			}
		})
	}
	all.Wait()
	return time.Since(begin)
}
