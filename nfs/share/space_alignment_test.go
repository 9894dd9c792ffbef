package share

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/nfs"
)

// unitVolume is a volume in a pool that has to zero each new unit, unless one write covers all of it.
type unitVolume struct {
	*vast

	mu      sync.Mutex
	mapped  map[int64]bool
	written int64 // bytes of data and of zeros
}

func (v *unitVolume) Submit(r *block.Request) {
	v.mu.Lock()
	for unit := r.Off / poolUnit; unit*poolUnit < r.Off+r.Len; unit++ {
		isCovered := r.Off <= unit*poolUnit && (unit+1)*poolUnit <= r.Off+r.Len

		if r.Op == block.Zero && isCovered {
			delete(v.mapped, unit)
		}
		if r.Op == block.Write && !v.mapped[unit] && !isCovered {
			v.written += poolUnit
		}
		if r.Op == block.Write {
			v.mapped[unit] = true
		}
	}
	if r.Op == block.Write {
		v.written += r.Len
	}
	v.mu.Unlock()

	v.vast.Submit(r)
}

// usage returns how many bytes the pool has written, and how many the volume takes there.
func (v *unitVolume) usage() (written, taken int64) {
	v.mu.Lock()
	defer v.mu.Unlock()

	return v.written, int64(len(v.mapped)) * poolUnit
}

func newUnitShare(t *testing.T, size int64) (*thin, *unitVolume) {
	v := &unitVolume{vast: newVast(size), mapped: map[int64]bool{}}
	s := v.openWith(t, func(cfg *Config) { cfg.Device = v })
	t.Cleanup(func() { s.Close(nil) })

	return &thin{vast: v.vast, s: s, c: newClient(1), r: rand.New(rand.NewPCG(1, 1))}, v
}

// stream writes n bytes from an offset on, in writes of 1 MiB. Up to depth of them overtake each other.
func (x *thin) stream(t *testing.T, f nfs.Ref, off, n int64, depth int) {
	data := nonZero(min(n, poolUnit))

	for first := int64(0); first < n; first += int64(depth) * poolUnit {
		for _, k := range x.r.Perm(depth) {
			if at := first + int64(k)*poolUnit; at < n {
				write(t, x.s, f, off+at, data[:min(poolUnit, n-at)])
				synctest.Wait()
			}
		}
	}
}

// age leaves free space in pieces of all sizes, which begin and end anywhere.
func (x *thin) age(t *testing.T) {
	var files []nfs.Ref
	for k := range 120 {
		files = append(files, x.image(t, fmt.Sprint("old", k), 0))
		x.stream(t, files[k], 0, 1+x.r.Int64N(4096<<x.r.IntN(12)), 1)
	}

	for k := 0; k < len(files); k += 2 {
		setSize(t, x.s, x.c, files[k], 0)
	}
	time.Sleep(time.Minute)
}

func TestLongWritesNeedNoZerosInThePool(t *testing.T) {
	const total = 128 << 20

	pasts := map[string]func(*thin, *testing.T){
		"one small file": func(x *thin, t *testing.T) { x.stream(t, x.image(t, "notes", 0), 0, 4096, 1) },
		"an aged share":  (*thin).age,
	}
	loads := map[string]struct {
		files, depth int
		size, start  int64
	}{
		"a copied file":              {files: 1, depth: 1},
		"a copy out of order":        {files: 1, depth: 4},
		"a sparse image":             {files: 1, depth: 1, size: 1 << 30},
		"an image out of order":      {files: 1, depth: 4, size: 1 << 30},
		"a file with a header":       {files: 1, depth: 4, start: 320 << 10},
		"an image with an odd start": {files: 1, depth: 4, size: 1 << 30, start: 320 << 10},
		"the chunks of a backup":     {files: 64, depth: 2},
	}

	for pastName, past := range pasts {
		for loadName, load := range loads {
			for _, shareSize := range []int64{1 << 30, 64 << 30} {
				synctest.Test(t, func(t *testing.T) {
					x, volume := newUnitShare(t, shareSize)
					past(x, t)

					before, _ := volume.usage()
					for k := range load.files {
						f := x.image(t, fmt.Sprint("new", k), load.size)
						x.stream(t, f, load.start, total/int64(load.files), load.depth)
					}

					after, _ := volume.usage()
					if ratio := float64(after-before) / total; ratio > 1.1 {
						t.Errorf("%s after %s, in %d GiB: the pool has written %.2f times the data, want at most 1.1",
							loadName, pastName, shareSize>>30, ratio)
					}
				})
			}
		}
	}
}

func TestSpaceThatAlignmentSkipsIsUsedLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const files, size = 400, poolUnit + 100<<10
		x, volume := newUnitShare(t, 1<<30)

		for k := range files {
			x.stream(t, x.image(t, fmt.Sprint(k), 0), 0, size, 1)
			time.Sleep(time.Second)
		}

		_, taken := volume.usage()
		if limit := files*size + 2*x.s.zeroed.target; taken > limit {
			t.Errorf("%d bytes of files take %d in the pool, want at most %d", files*size, taken, limit)
		}
	})
}
