package cluster

import (
	"encoding/binary"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// written returns how many bytes this process has written to disks.
func written(b *testing.B) (n int64) {
	b.Helper()
	text, err := os.ReadFile("/proc/self/io")
	if err != nil {
		b.Skip(err)
	}
	for line := range strings.Lines(string(text)) {
		fmt.Sscanf(line, "write_bytes: %d", &n)
	}
	return n
}

// BenchmarkGrowth changes a witness's catalog as clients of a share with many files do. It measures how much each
// change writes to the disk, also in relation to the size of its log entry, and the memory that the catalog takes.
// First it makes files one after the other. Then it changes the modes of random files, which is the most expensive
// case.
func BenchmarkGrowth(b *testing.B) {
	for _, files := range []int{10_000, 100_000, 1_000_000} {
		b.Run(fmt.Sprint(files), func(b *testing.B) {
			for b.Loop() {
				g := newGrowth(b)
				g.fill(files)
				g.measure("made", func() filetree.Op { return g.file() })
				g.measure("anywhere", func() filetree.Op {
					return filetree.Op{Kind: filetree.SetAttr, Now: time.Now().UnixNano(), Reply: g.key(),
						Ino: 2 + g.r.Uint64N(uint64(files)), Set: filetree.Set{Fields: filetree.SetMode, Mode: 0o600}}
				})
				runtime.GC()
				var m runtime.MemStats
				runtime.ReadMemStats(&m)
				b.ReportMetric(float64(m.HeapAlloc)/(1<<20), "MiB-heap")
				b.ReportMetric(float64(g.s.trees.at.Live)/float64(g.made), "B/file-saved")
				if err := g.s.close(); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// grown is a catalog with one share.
type grown struct {
	b      *testing.B
	r      *rand.Rand
	s      *store
	f      *fsm
	volume ids.Volume
	last   uint64 // the index of the last entry in the log
	made   int    // number of files and directories that were made
	dir    uint64 // the directory for the next file
	calls  uint64 // number of calls, to make different keys
}

func newGrowth(b *testing.B) *grown {
	s, err := openStore(catalogPath(b.TempDir()))
	if err == nil {
		err = s.beginJournal()
	}
	if err != nil {
		b.Fatal(err)
	}
	g := &grown{b: b, r: rand.New(rand.NewPCG(1, 1)), s: s, f: newFSM(func() {}, slog.New(slog.DiscardHandler)),
		volume: ids.Volume{7}, last: 1}
	g.f.leafCacheLimit = witnessLeafCache
	st := catalog.Empty()
	st.Upgraded, st.Epoch, st.Leader, st.Index = catalog.JournalSince, 1, ids.Node{1}, g.last
	place := []catalog.Place{{Node: st.Leader, Pool: ids.Pool{1}}}
	st.Volumes[g.volume] = catalog.Volume{ID: g.volume, Name: "share", Share: true, Size: 1 << 40, Version: 1,
		LastServed: 1, Replicas: place, InSync: place}
	st.Trees = map[ids.Volume]*filetree.Tree{g.volume: filetree.New(1<<40, 7, 1000)}
	g.f.state.Store(st)
	return g
}

// key returns the key of a new call.
func (g *grown) key() (k filetree.Key) {
	g.calls++
	binary.BigEndian.PutUint64(k[:], g.r.Uint64())
	binary.BigEndian.PutUint64(k[8:], g.calls)
	return k
}

// file returns the operation that makes the next file. Every 1000th time it makes a new directory for the following
// files instead.
func (g *grown) file() filetree.Op {
	op := filetree.Op{Kind: filetree.Create, Now: time.Now().UnixNano(), Dir: g.dir, Type: filetree.Regular,
		Name: fmt.Sprintf("file-%08d.dat", g.made), Reply: g.key(),
		Set: filetree.Set{Fields: filetree.SetMode, Mode: 0o644}}
	if g.made%1000 == 0 {
		op.Dir, op.Type = filetree.Root, filetree.Directory
	}
	g.made++
	return op
}

// apply applies the operations as one entry of the log, and returns the entry's size. If durable is true, it also
// writes the entry to the store.
func (g *grown) apply(durable bool, ops ...filetree.Op) (size int64) {
	batch := filetree.Batch{Ceil: time.Now().UnixNano(), Ops: ops}
	entry, err := g.f.state.Load().Encode(catalog.Command{Time: time.Now(),
		Body: catalog.ChangeTree{Epoch: 1, Volume: g.volume, Version: 1, Ops: batch.Encode()}})
	if err != nil {
		g.b.Fatal(err)
	}
	g.last++
	l := &raft.Log{Index: g.last, Term: 1, Data: entry}
	if durable {
		if err := g.s.StoreLog(l); err != nil {
			g.b.Fatal(err)
		}
	}
	a := g.f.Apply(l).(applyResult)
	if a.err != nil || a.result.Tree[0].Status != filetree.OK {
		g.b.Fatal(a.err, a.result.Tree)
	}
	if ops[0].Type == filetree.Directory {
		g.dir = a.result.Tree[0].Ino
	}
	return int64(len(encodeLog(l)))
}

func (g *grown) snapshot() {
	k, err := snapshotStore{g.s}.Create(1, g.last, 1, raft.Configuration{}, 0, nil)
	if err != nil {
		g.b.Fatal(err)
	}
	z, err := g.f.Snapshot()
	if err == nil {
		err = z.Persist(k)
	}
	if err != nil {
		g.b.Fatal(err)
	}
	g.f.evictLeaves()
}

// fill makes files quickly, with hundreds of them in each entry of the log.
func (g *grown) fill(files int) {
	for g.made < files {
		g.apply(false, g.file())
		ops := make([]filetree.Op, 999)
		for i := range ops {
			ops[i] = g.file()
		}
		g.apply(false, ops...)
		if g.made%100_000 == 0 {
			g.snapshot()
		}
	}
	g.snapshot()
}

// measure makes changes one by one until two snapshots were due.
func (g *grown) measure(name string, op func() filetree.Op) {
	g.snapshot() // so that earlier changes do not count
	before, logged, n := written(g.b), int64(0), 0
	for snapshots := 0; snapshots < 2; n++ {
		logged += g.apply(true, op())
		if g.f.isSnapshotDue() {
			g.snapshot()
			if err := g.s.DeleteRange(1, g.last-1000); err != nil {
				g.b.Fatal(err)
			}
			snapshots++
		}
	}
	bytes := float64(written(g.b) - before)
	g.b.ReportMetric(bytes/float64(n), "B/change-"+name)
	g.b.ReportMetric(bytes/float64(logged), "times-"+name)
}
