package replica

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/checksum"
	"github.com/pmsapp/pmsapp/replication/replica/intent"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

const benchSize = 512 << 20

// BenchmarkIO compares the I/O of one replica with that of a raw file on the same file system, in the same run. A
// sparse volume is new; in a full one, all blocks were written before.
func BenchmarkIO(b *testing.B) {
	for _, full := range []bool{false, true} {
		for _, w := range []struct {
			size, depth int
			kind        peer.Kind
			random      bool
		}{{4096, 1, peer.Write, true}, {4096, 32, peer.Write, true}, {256 << 10, 1, peer.Write, false},
			{256 << 10, 8, peer.Write, false},
			{4096, 32, peer.Read, true}, {256 << 10, 8, peer.Read, false}} {
			if w.kind == peer.Read && !full {
				continue
			}
			name := fmt.Sprintf("full=%v/%s%dK/QD%d/", full, map[peer.Kind]string{
				peer.Read: "read", peer.Write: "write"}[w.kind], w.size>>10, w.depth)
			next := func(i int64) int64 {
				if w.random {
					return rand.Int64N(benchSize/int64(w.size)) * int64(w.size)
				}
				return i % (benchSize / int64(w.size)) * int64(w.size)
			}
			b.Run(name+"raw", func(b *testing.B) {
				path := filepath.Join(b.TempDir(), "raw")
				if err := (vfs.OSDisk{}).Create(path, benchSize, false); err != nil {
					b.Fatal(err)
				}
				f, err := vfs.OSDisk{}.Open(path, 512)
				if err != nil {
					b.Fatal(err)
				}
				defer f.Close()
				fd, err := unix.Open(path, unix.O_WRONLY|unix.O_DIRECT, 0)
				if err != nil {
					b.Fatal(err)
				}
				defer unix.Close(fd)
				benchFill(b, full, func(buf []byte, off int64) error { return f.WriteAt(buf, off) })
				benchLoop(b, w.size, w.depth, next, func(buf []byte, off int64) error {
					if w.kind == peer.Read {
						return f.ReadAt(buf, off)
					}
					_, err := unix.Pwritev2(fd, [][]byte{buf}, off, unix.RWF_DSYNC)
					return err
				})
			})
			b.Run(name+"replica", func(b *testing.B) {
				s, spec := benchReplica(b, 1<<20)
				benchFill(b, full, benchCommand(s, spec, peer.Write))
				benchLoop(b, w.size, w.depth, next, benchCommand(s, spec, w.kind))
			})
		}
	}
}

func benchCommand(s peer.Session, spec peer.Spec, kind peer.Kind) func(buf []byte, off int64) error {
	return func(buf []byte, off int64) error {
		c := benchCalls.Get().(*benchCall)
		c.call.Command = peer.Command{Kind: kind, Volume: spec.Volume, Off: off, Len: int64(len(buf)), Data: buf,
			Seq: 1}
		s.Submit(&c.call)
		<-c.done
		err := c.call.Err
		benchCalls.Put(c)
		return err
	}
}

type benchCall struct {
	call peer.Call
	done chan struct{}
}

var benchCalls = sync.Pool{New: func() any {
	c := &benchCall{done: make(chan struct{}, 1)}
	c.call.Done = func(*peer.Call) { c.done <- struct{}{} }
	return c
}}

func benchReplica(b testing.TB, region int64) (peer.Session, peer.Spec) {
	return benchReplicaIn(b, b.TempDir(), region)
}

func benchReplicaIn(b testing.TB, pool string, region int64) (peer.Session, peer.Spec) {
	n, err := OpenStore(Config{Dir: b.TempDir(), Cluster: ids.NewCluster(), Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(n.Close)
	id, err := n.AddPool(pool, true)
	if err != nil {
		b.Fatal(err)
	}
	s, err := n.Open(b.Context(), 1)
	if err != nil {
		b.Fatal(err)
	}
	spec := peer.Spec{Volume: ids.NewVolume(), Lineage: ids.NewLineage(), Pool: id, Size: benchSize, Region: region}
	done := make(chan error, 1)
	s.Submit(&peer.Call{Kind: peer.Create, Spec: spec, Done: func(c *peer.Call) {
		done <- c.Err
	}})
	if err := <-done; err != nil {
		b.Fatal(err)
	}
	return s, spec
}

func benchFill(b *testing.B, full bool, write func([]byte, int64) error) {
	buf := block.Get(1 << 20)
	for i := range buf {
		buf[i] = byte(i * 7)
	}
	for off := int64(0); full && off < benchSize; off += int64(len(buf)) {
		if err := write(buf, off); err != nil {
			b.Fatal(err)
		}
	}
}

func benchLoop(b *testing.B, size, depth int, next func(int64) int64, do func([]byte, int64) error) {
	b.SetBytes(int64(size))
	b.ReportAllocs()
	var at atomic.Int64
	var all sync.WaitGroup
	b.ResetTimer()
	for range depth {
		all.Go(func() {
			buf := block.Get(size)
			defer block.Put(buf)
			for {
				i := at.Add(1) - 1
				if i >= int64(b.N) {
					return
				}
				if err := do(buf, next(i)); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	all.Wait()
	b.StopTimer()
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "IOPS")
}

// TestThousandReplicas: a new leader takes over 1,000 sparse replicas of 1 GiB. That needs little time and memory,
// even if many of their regions are active. The bounds are wide; the test logs what it has measured.
func TestThousandReplicas(t *testing.T) {
	count := 1000
	if testing.Short() {
		count = 100
	}
	dir, pooldir, cluster := t.TempDir(), t.TempDir(), ids.NewCluster()
	open := func() (*Store, ids.Pool) {
		n, err := OpenStore(Config{Dir: dir, Cluster: cluster, Log: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		id, err := n.AddPool(pooldir, true)
		if err != nil {
			t.Fatal(err)
		}
		return n, id
	}
	n, id := open()
	for i := range count { // the replicas are not made by commands, which flush each name
		spec := peer.Spec{Volume: ids.Volume{byte(i), byte(i >> 8), 1}, Lineage: ids.Lineage{1}, Pool: id,
			Size: 1 << 30, Region: 1 << 20}
		path := filepath.Join(pooldir, dirReplicas, spec.Volume.String())
		if err := os.Mkdir(path, 0o700); err != nil {
			t.Fatal(err)
		}
		m := intent.New(intent.RegionsOf(spec))
		m.Begin(0, 1023, 5, 4)
		b := make([]byte, intent.FileSize(spec))
		for _, w := range m.TakeWrites() {
			copy(b[w.At:], w.Bytes)
		}
		for name, content := range map[string][]byte{fileSuper: encodeSpec(spec), fileData: nil, fileBitmap: b} {
			if err := os.WriteFile(filepath.Join(path, name), content, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if err := os.Truncate(filepath.Join(path, fileData), spec.Size); err != nil {
			t.Fatal(err)
		}
		if err := checksum.Create(vfs.OSDisk{}, filepath.Join(path, checksum.FileName), spec); err != nil {
			t.Fatal(err)
		}
	}
	n.Close()
	before := heap()
	began := time.Now()
	n, _ = open()
	opened := time.Since(began)
	s, err := n.Open(t.Context(), 1)
	if err != nil {
		t.Fatal(err)
	}
	fenced := time.Since(began) - opened
	f := s.FenceReport()
	used := heap() - before
	t.Logf("%d replicas with 1,024 active regions each: opened in %v, fenced in %v, %d KiB of memory", count, opened,
		fenced, used>>10)
	if r := f.Pools[0].Replicas; len(r) != count || r[0].Foreign || r[0].Active != 1024 || used > 100<<20 ||
		fenced > 5*time.Second {
		t.Errorf("%d replicas, the first %+v", len(r), r[0])
	}
	n.Close()
}

func heap() int64 {
	runtime.GC()
	s := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(s)
	return int64(s[0].Value.Uint64())
}
