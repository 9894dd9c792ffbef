package share

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs"
)

// thin is a share with disk images that are written at random places, as guests do.
type thin struct {
	*vast
	s *Share
	c *client
	r *rand.Rand
}

func newThin(t *testing.T, size int64) *thin {
	t.Helper()
	v := newVast(size)
	x := &thin{vast: v, s: v.open(t), c: newClient(1), r: rand.New(rand.NewPCG(1, 1))}
	t.Cleanup(func() { x.s.Close(nil) })
	return x
}

func (x *thin) image(t *testing.T, name string, size int64) nfs.Ref {
	t.Helper()
	m, err := x.s.Create(t.Context(), x.c.next(), nfs.Name{Dir: x.s.Root(), Name: name}, nfs.Create{Mode: nfs3.Guarded,
		Attr: mode()})
	if err != nil {
		t.Fatal(err)
	}
	setSize(t, x.s, x.c, m.Node.Ref, size)
	return m.Node.Ref
}

// scatter writes n blocks at random places of a file, and returns their size in bytes.
func (x *thin) scatter(t *testing.T, f nfs.Ref, size int64, n int) int64 {
	t.Helper()
	for _, at := range x.r.Perm(int(size / 4096))[:n] {
		write(t, x.s, f, int64(at)*4096, nonZero(4096))
	}
	return int64(n) * 4096
}

// taken returns the space that df reports as used, and that du reports for a file.
func (x *thin) taken(t *testing.T, f nfs.Ref) (df, du int64) {
	t.Helper()
	st, err := x.s.Statfs(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	a, err := x.s.Getattr(t.Context(), f)
	if err != nil {
		t.Fatal(err)
	}
	return int64(st.Total - st.Free), int64(a.Used)
}

// TestThinImages: an image takes only the space for what was written to it, whatever its size. Other files can use
// the rest.
func TestThinImages(t *testing.T) {
	for _, gib := range []int64{1, 10} {
		if testing.Short() && gib > 1 { // The race detector needs one size only.
			continue
		}
		t.Run(fmt.Sprint(gib, " GiB"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				size := gib << 30
				x := newThin(t, size)
				f := x.image(t, "disk", size)
				wrote := x.scatter(t, f, size, int(300*gib))
				if df, du := x.taken(t, f); du > wrote*11/10 || df > wrote*11/10 || du < wrote {
					t.Errorf("%d bytes were written; du says %d, df %d", wrote, du, df)
				}
				// Another file can use all of the remaining space, to the last block, without long waits.
				other := x.image(t, "other", 0)
				begun, chunk := time.Now(), nonZero(1<<20)
				n := int64(0)
				for ; n < size; n += int64(len(chunk)) {
					if _, err := x.s.Write(t.Context(), other, uint64(n), chunk, nfs3.FileSync); errors.Is(err,
						nfs3.ErrNoSpace) {
						break
					} else if err != nil {
						t.Fatal(err)
					}
				}
				if left := size - wrote - n; left > int64(len(chunk)) || time.Since(begun) > time.Second {
					t.Errorf("full after %d bytes, with %d left, in %v", n, left, time.Since(begun))
				}
			})
		})
	}
}

// TestStreamIntoHole: small writes that fill a hole from its beginning, as a guest does that writes a log, need few
// commands and take little more space than they write.
func TestStreamIntoHole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newThin(t, 1<<30)
		f := x.image(t, "disk", 1<<30)
		const writes = 4096
		before := x.proposed()
		for i := range int64(writes) {
			write(t, x.s, f, 100<<20+i*4096, nonZero(4096))
		}
		if n := x.proposed() - before; n > writes/16 {
			t.Errorf("%d commands for %d writes", n, writes)
		}
		if _, du := x.taken(t, f); du > writes*4096*11/10 {
			t.Errorf("%d bytes are taken for %d", du, writes*4096)
		}
	})
}

// TestFragments: the free space begins with thousands of small pieces. A large file still gets long ones, soon and
// without a command for each write. The small pieces are used when there is nothing else.
func TestFragments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const pieces, size = 3 * maxChoice, 64 << 20
		x := newThin(t, size)
		f := x.image(t, "f", 0)
		x.s.Close(nil)
		taken := filetree.Op{Kind: filetree.Write, Ino: f.Ino} // every second block at the beginning of the volume
		for i := range int64(pieces) {
			taken.Spans = append(taken.Spans, filetree.Span{File: 2 * i * filetree.Block, Vol: 2 * i * filetree.Block,
				Len: filetree.Block})
		}
		all := filetree.Op{Kind: filetree.Ahead, Spans: []filetree.Span{{Len: 2 * pieces * filetree.Block}}}
		if _, err := x.Propose(t.Context(), filetree.Batch{Ops: []filetree.Op{{Kind: filetree.Open}}}); err != nil {
			t.Fatal(err)
		}
		// Space that the share had reserved was not written to.
		zeroed := filetree.Op{Kind: filetree.Zeroed, Spans: x.tree.Freed(0, 1<<10)}
		r, err := x.Propose(t.Context(), filetree.Batch{Ops: []filetree.Op{zeroed, all}})
		if err != nil || r[1].Status != filetree.OK {
			t.Fatal(r, err)
		}
		if r, err = x.Propose(t.Context(), filetree.Batch{Ops: []filetree.Op{taken}}); err != nil ||
			r[0].Status != filetree.OK {
			t.Fatal(r, err)
		}
		x.s = x.open(t)
		time.Sleep(time.Minute)
		synctest.Wait()
		large, before, wrote := x.image(t, "large", 0), x.proposed(), int64(0)
		for ; wrote < 32<<20; wrote += 1 << 20 {
			write(t, x.s, large, wrote, nonZero(1<<20))
		}
		if n := len(x.Tree().Extents(large.Ino, 0, wrote, 1<<20)); n > 600 || x.proposed()-before > 3*32 {
			t.Errorf("%d extents and %d commands for %d MiB", n, x.proposed()-before, wrote>>20)
		}
		for ; ; wrote += 1 << 20 {
			if _, err := x.s.Write(t.Context(), large, uint64(wrote), nonZero(1<<20),
				nfs3.FileSync); errors.Is(err, nfs3.ErrNoSpace) {
				break
			} else if err != nil {
				t.Fatal(err)
			}
		}
		if free, ahead, freed := x.tree.Space(); free+ahead+freed >= 1<<20 {
			t.Errorf("full with %d bytes free, %d ahead, %d freed", free, ahead, freed)
		}
	})
}
