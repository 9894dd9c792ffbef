package filetree

import (
	"bytes"
	"fmt"
	"runtime"
	"testing"
	"time"
)

// million creates a tree with n files of one block each, 1000 in each directory, in batches of 32 operations.
func million(n int) *Tree {
	t := New(int64(n+1000)*Block, 7, 1000)
	var dir uint64
	var ops []Op
	apply := func() []Result {
		next, r := t.Apply(Batch{Ops: ops}, 1<<40)
		t, ops = next, ops[:0]
		return r
	}
	for i := range n {
		if i%1000 == 0 {
			apply()
			ops = append(ops, Op{Kind: Create, Dir: Root, Name: fmt.Sprint("dir", i), Type: Directory},
				Op{Kind: Ahead, Spans: []Span{{0, int64(i) * Block, 1000 * Block}}})
			dir = apply()[0].Ino
		}
		ino := t.next + uint64(len(ops)/2)
		ops = append(ops, Op{Kind: Create, Dir: dir, Name: fmt.Sprintf("file-%08d.dat", i), Type: Regular,
			Reply: Key{byte(i), byte(i >> 8), byte(i >> 16), 1}},
			Op{Kind: Write, Ino: ino, Size: 4000, Spans: []Span{{0, int64(i) * Block, Block}}})
		if len(ops) == 32 {
			apply()
		}
	}
	apply()
	return t
}

// BenchmarkMillion measures what a tree of a million files costs: its memory, a snapshot, and the first operation of
// a new leader.
func BenchmarkMillion(b *testing.B) {
	var before, after runtime.MemStats
	for b.Loop() {
		runtime.GC()
		runtime.ReadMemStats(&before)
		begin := time.Now()
		t := million(1_000_000)
		b.ReportMetric(float64(time.Since(begin).Nanoseconds())/2e6, "ns/op-made")
		runtime.GC()
		runtime.ReadMemStats(&after)
		b.ReportMetric(float64(after.HeapAlloc-before.HeapAlloc)/1e6, "B/file")
		var s bytes.Buffer
		begin = time.Now()
		if err := t.Save(&s); err != nil {
			b.Fatal(err)
		}
		b.ReportMetric(time.Since(begin).Seconds(), "s-save")
		b.ReportMetric(float64(s.Len())/1e6, "B/file-saved")
		begin = time.Now()
		if _, err := Load(s.Bytes()); err != nil {
			b.Fatal(err)
		}
		b.ReportMetric(time.Since(begin).Seconds(), "s-load")
		begin = time.Now()
		t.Apply(Batch{Ops: []Op{{Kind: Open}}}, 0)
		b.ReportMetric(time.Since(begin).Seconds()*1e6, "us-open")
	}
}

// BenchmarkImage measures what the image of a tree of a million files costs: the first pass, which nobody waits for,
// when the leaves are on disk as usual; the memory that the leader needs until the end; and the last pass, for which
// the share is frozen, after changes of 100 files in different places.
func BenchmarkImage(b *testing.B) {
	const files = 1_000_000
	t, disk := million(files), newShelf()
	disk.free = 1 << 30
	w := NewWriter(disk, disk.file, 0)
	if _, _, err := t.SaveTo(w); err != nil {
		b.Fatal(err)
	}
	w.Done()
	var ops []Op
	for i := range uint64(100) {
		ops = append(ops, Op{Kind: SetAttr, Ino: 3 + i*files/101, Set: Set{Fields: SetMode, Mode: 0o600}})
	}
	next, _ := t.Apply(Batch{Ops: ops}, 0)
	var before, after runtime.MemStats
	for b.Loop() {
		runtime.GC()
		runtime.ReadMemStats(&before)
		begin := time.Now()
		i := NewImage(nowhere{})
		if err := i.Add(t); err != nil {
			b.Fatal(err)
		}
		b.ReportMetric(time.Since(begin).Seconds(), "s-first")
		runtime.GC()
		runtime.ReadMemStats(&after)
		b.ReportMetric(float64(int64(after.HeapAlloc)-int64(before.HeapAlloc))/(1<<20), "MiB")
		b.ReportMetric(float64(i.Size())/files, "B/file")
		begin = time.Now()
		if err := i.Finish(next); err != nil {
			b.Fatal(err)
		}
		b.ReportMetric(float64(time.Since(begin).Microseconds())/1000, "ms-last")
	}
}

// nowhere is a place for images that forgets them.
type nowhere struct{}

func (nowhere) WriteAt(b []byte, _ int64) (int, error) { return len(b), nil }

// BenchmarkLeafMiss measures a look-up whose leaf is not in memory, but in the kernel's cache.
func BenchmarkLeafMiss(b *testing.B) {
	t, disk := million(1000), newShelf()
	disk.free = 1 << 30
	w := NewWriter(disk, disk.file, 0)
	if _, _, err := t.SaveTo(w); err != nil {
		b.Fatal(err)
	}
	w.Done()
	for b.Loop() {
		all := int64(1 << 30)
		mapEvict(&t.inodes, &all)
		t.Inode(500)
	}
}
