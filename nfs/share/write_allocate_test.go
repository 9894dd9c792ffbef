package share

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"

	"github.com/pmsapp/pmsapp/nfs"
)

// fillHole writes n bytes at off. It checks before that the write asks for space only where the file has none.
// Otherwise the write would ask again and again, and the test would never end.
func (x *thin) fillHole(t *testing.T, r nfs.Ref, off int64, n int) {
	t.Helper()
	f := x.s.files.get(r.Ino)
	at, g, err := x.s.findPlacement(f, r, writeRange{fileRange: fileRange{off, off + int64(n)}}, nil)
	x.s.pins.leave(at.pin)
	x.s.files.put(f)
	if err != nil {
		t.Fatal(err)
	}
	if has := x.Tree().Extents(r.Ino, g.from, g.to, 1); g.hi > 0 && len(has) > 0 {
		t.Fatalf("a write of %d bytes at %d asks for %+v, where the file has %+v", n, off, g, has[0])
	}
	write(t, x.s, r, off, nonZero(n))
}

// TestHoleIsClosed: a write that continues a long extent gets space in advance, but not where the next extent is.
func TestHoleIsClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const mib = 1 << 20
		x := newThin(t, 1<<30)
		f := x.image(t, "disk", 1<<30)
		for _, at := range []int64{0, 2 * mib, mib} {
			x.fillHole(t, f, at, mib)
		}
		if _, du := x.taken(t, f); du != 3*mib {
			t.Errorf("%d bytes are taken for %d", du, 3*mib)
		}
	})
}

// TestHolesInAnyOrder: the writes of a stream overtake each other, as they do when a client sends several at once.
func TestHolesInAnyOrder(t *testing.T) {
	for seed := range uint64(24) {
		synctest.Test(t, func(t *testing.T) {
			x, r := newThin(t, 1<<30), rand.New(rand.NewPCG(seed, 1))
			f := x.image(t, "disk", 1<<30)
			each := 32 << 10 << (seed % 6)
			for first := 0; first < 32; first += 4 {
				for _, i := range r.Perm(4) {
					x.fillHole(t, f, int64((first+i)*each), each)
				}
			}
		})
	}
}
