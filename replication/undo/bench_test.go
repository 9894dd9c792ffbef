package undo

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/sim"
)

// dirDisk is a directory whose files are read and written without the page cache.
type dirDisk string

func (d dirDisk) path(name string) string { return filepath.Join(string(d), name) }

func (d dirDisk) List() ([]string, error) {
	list, err := os.ReadDir(string(d))
	var names []string
	for _, e := range list {
		names = append(names, e.Name())
	}
	return names, err
}

func (d dirDisk) Create(name string, size int64) error {
	if err := os.WriteFile(d.path(name), nil, 0o600); err != nil {
		return err
	}
	return d.Extend(name, size)
}

func (d dirDisk) Extend(name string, size int64) error { return os.Truncate(d.path(name), size) }
func (d dirDisk) Remove(name string) error             { return os.RemoveAll(d.path(name)) }
func (d dirDisk) Sync() error                          { return nil }

func (d dirDisk) Open(name string) (File, error) {
	f, err := os.OpenFile(d.path(name), os.O_RDWR|unix.O_DIRECT, 0)
	return dirFile{f}, err
}

type dirFile struct{ *os.File }

func (f dirFile) ReadAt(b []byte, off int64) error  { _, err := f.File.ReadAt(b, off); return err }
func (f dirFile) WriteAt(b []byte, off int64) error { _, err := f.File.WriteAt(b, off); return err }
func (f dirFile) Flush() error                      { return unix.Fdatasync(int(f.Fd())) }

func (f dirFile) Zero(off, n int64) error {
	return unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, off, n)
}

func (f dirFile) Size() (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

type dirLive struct {
	File
	size int64
}

func (v dirLive) Size() int64 { return v.size }

// BenchmarkFirstOverwrite writes 4 KiB durably at random places of a file, in three ways: without a snapshot point, to
// chunks that change for the first time since a point, and to chunks that were changed before. The three alternate in
// each round, so that their ratios are meaningful on a busy machine, too. BENCH_DIR is a directory on the disk to
// measure.
func BenchmarkFirstOverwrite(b *testing.B) {
	dir := os.Getenv("BENCH_DIR")
	if dir == "" {
		dir = b.TempDir()
	}
	for _, depth := range []int{1, 32} {
		b.Run(fmt.Sprintf("depth=%d", depth), func(b *testing.B) { firstOverwrites(b, dirDisk(dir), depth) })
	}
}

func firstOverwrites(b *testing.B, d dirDisk, depth int) {
	const size = 256 << 20
	data := block.Get(1 << 20)
	fill(data, 1)
	file := func(name string) dirLive {
		if err := d.Create(name, size); err != nil {
			b.Fatal(err)
		}
		f, err := d.Open(name)
		if err != nil {
			b.Skip("no direct I/O here: ", err)
		}
		for off := int64(0); off < size; off += int64(len(data)) {
			if err := f.WriteAt(data, off); err != nil {
				b.Fatal(err)
			}
		}
		return dirLive{f, size}
	}
	live, plain := file("live"), file("plain")
	l, err := Open(d, Options{Live: live})
	if err != nil {
		b.Fatal(err)
	}
	rnd := sim.NewRand(1)
	var pieces []int // those that were not changed since the snapshot point
	overwrite := func(f dirLive, places []int64) time.Duration {
		begin := time.Now()
		var list []Range
		for _, off := range places {
			if f == live && !l.IsSaved(off, blockSize) {
				list = append(list, Range{Off: off, Len: blockSize})
			}
		}
		if err := l.Save(list...); err != nil { // as a batch of the replica does
			b.Error(err)
		}
		var all sync.WaitGroup
		for _, off := range places {
			all.Go(func() {
				if err := f.WriteAt(data[:blockSize], off); err != nil {
					b.Error(err)
				}
			})
		}
		all.Wait()
		if err := f.Flush(); err != nil {
			b.Error(err)
		}
		return time.Since(begin)
	}
	var none, first, again []time.Duration
	for b.Loop() {
		if len(pieces) < depth {
			id := ids.New()
			if err := l.Begin(id); err != nil {
				b.Fatal(err)
			}
			if err := errors.Join(l.Persist(id), l.Maintain(context.Background())); err != nil {
				b.Fatal(err)
			}
			pieces = rand.New(rand.NewPCG(1, rnd.Uint64())).Perm(size / Chunk)
		}
		var places []int64
		for _, p := range pieces[:depth] {
			places = append(places, int64(p)*Chunk+int64(rnd.Intn(blocksPerChunk))*blockSize)
		}
		pieces = pieces[depth:]
		first = append(first, overwrite(live, places))
		none = append(none, overwrite(plain, places))
		again = append(again, overwrite(live, places))
		b.StopTimer()
		if err := l.Maintain(context.Background()); err != nil {
			b.Fatal(err)
		}
		b.StartTimer()
	}
	median := func(list []time.Duration) float64 {
		slices.Sort(list)
		return float64(list[len(list)/2])
	}
	b.ReportMetric(median(none)/median(first), "first/none")
	b.ReportMetric(median(none)/median(again), "again/none")
	if err := errors.Join(l.Close(), live.Close(), plain.Close()); err != nil {
		b.Fatal(err)
	}
	names, _ := d.List()
	for _, name := range names {
		os.Remove(d.path(name))
	}
}
