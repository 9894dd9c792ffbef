package share

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs"
)

// rationed is a catalog that shows its tree only a certain number of times. Virtual time stands still while a loop
// makes no progress, so no timeout would notice it. With this catalog the loop ends with an error.
type rationed struct {
	handle
	left *atomic.Int64
}

func (r rationed) Tree() *filetree.Tree {
	if r.left.Add(-1) < 0 {
		return nil
	}
	return r.handle.Tree()
}

// sparse is a share with one file, and the bytes that the file must have.
type sparse struct {
	s    *Share
	f    nfs.Ref
	r    *rand.Rand
	want []byte

	near, unit int // Most writes have unit bytes, and begin a few units away from near.
}

const sparseSize = 6 << 20 // the largest size of the file

func (x *sparse) resize(n int) {
	x.want = append(x.want[:min(n, len(x.want))], make([]byte, max(n-len(x.want), 0))...)
}

// somewhere returns a range for a write. Many ranges touch or overlap each other.
func (x *sparse) somewhere() (off, n int) {
	if x.unit == 0 || x.r.IntN(10) == 0 {
		x.near, x.unit = x.r.IntN(sparseSize)&^(smallExtent-1), filetree.Block<<x.r.IntN(9)
	}
	off, n = x.near+(x.r.IntN(7)-3)*x.unit, x.unit
	switch x.r.IntN(8) {
	case 0:
		off, n = off+x.r.IntN(n), 1+x.r.IntN(n)
	case 1:
		off, n = x.r.IntN(sparseSize)&^(filetree.Block-1), filetree.Block
	case 2:
		n = filetree.Block << x.r.IntN(9)
	}
	return min(max(off, 0), sparseSize-n), n
}

// writeSome makes up to four writes at once, all of bytes with one value.
func (x *sparse) writeSome(t *testing.T, value byte) {
	t.Helper()
	type outcome struct {
		off, n int
		err    error
	}
	count := 1 + x.r.IntN(4)
	done := make(chan outcome, count)
	for range count {
		off, n := x.somewhere()
		go func() {
			_, err := x.s.Write(t.Context(), x.f, uint64(off), bytes.Repeat([]byte{value}, n), nfs3.FileSync)
			done <- outcome{off, n, err}
		}()
	}
	for range count {
		select {
		case o := <-done:
			if o.err == nil {
				x.resize(max(len(x.want), o.off+o.n))
				copy(x.want[o.off:], bytes.Repeat([]byte{value}, o.n))
			} else if !errors.Is(o.err, nfs3.ErrNoSpace) {
				t.Fatalf("a write of %d bytes at %d: %v", o.n, o.off, o.err)
			}
		case <-time.After(time.Minute):
			t.Fatal("a write is not answered")
		}
	}
}

// TestSparseFile: writes of any size and in any order, and changes of the size, all end, and the file has what was
// written. The smaller shares become full, and their free space is soon in small pieces.
func TestSparseFile(t *testing.T) {
	seeds := uint64(12)
	if testing.Short() { // The race detector needs each size once only.
		seeds = 4
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, c := newWorld(t, 2<<20<<(seed%4), seed), newClient(1)
				w.dead = false
				w.delay.Store(int64(time.Millisecond))
				catalog := rationed{handle{w, 0}, new(atomic.Int64)}
				catalog.left.Store(1 << 20)
				s, err := Open(t.Context(), Config{ID: ids.Volume{5}, Device: catalog.handle, Catalog: catalog,
					Now: time.Now, Log: slog.New(slog.DiscardHandler)})
				if err != nil {
					t.Fatal(err)
				}
				defer s.Close(nil)
				m, err := s.Create(t.Context(), c.next(), nfs.Name{Dir: s.Root(), Name: "f"}, nfs.Create{Attr: mode()})
				if err != nil {
					t.Fatal(err)
				}
				x := &sparse{s: s, f: m.Node.Ref, r: rand.New(rand.NewPCG(seed, 2))}
				for round := range 60 {
					if x.r.IntN(5) == 0 {
						x.resize(min(x.r.IntN(sparseSize*3/2), sparseSize))
						setSize(t, s, c, x.f, int64(len(x.want)))
					}
					x.writeSome(t, byte(round+1))
				}
				for off := 0; off <= len(x.want); off += nfs3.MaxIO {
					want := x.want[off:min(off+nfs3.MaxIO, len(x.want))]
					if !bytes.Equal(read(t, s, x.f, int64(off), nfs3.MaxIO), want) {
						t.Errorf("the MiB at %d differs from what was written", off)
					}
				}
				time.Sleep(time.Minute)
				w.check()
			})
		})
	}
}
