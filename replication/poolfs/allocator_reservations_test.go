package poolfs

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"syscall"
	"testing"
)

// fill writes to the units of some files in turn, in the given order, until the device is full or the order ends.
func fill(t *testing.T, files []*File, order []int) {
	for _, unit := range order {
		for _, f := range files {
			err := f.WriteAt(make([]byte, sectorSize), int64(unit)*f.fs.l.Unit)
			if errors.Is(err, syscall.ENOSPC) {
				return
			}
			ok(t, err)
		}
	}
}

func inOrder(n int) (order []int) {
	for i := range n {
		order = append(order, i)
	}
	return order
}

// TestRunsOfUnits: writers that write in order at the same time get long runs. Neither they nor scattered writers cause
// many more zeros than they need, and the units that are set aside for them are not lost to a full pool.
func TestRunsOfUnits(t *testing.T) {
	const units = 512
	swapped := inOrder(units)
	for i := 16; i < units; i += 4 {
		swapped[i], swapped[i+3] = swapped[i+3], swapped[i]
	}
	for name, c := range map[string]struct {
		files, run int
		order      []int
		zeros      float64
	}{
		"four in order":          {4, 32, inOrder(units), 1.05},
		"nearly in order":        {4, 32, swapped, 1.05},
		"scattered":              {4, 1, rand.New(rand.NewPCG(1, 2)).Perm(units), 1.05},
		"short streams":          {4, 4, inOrder(32), 2},
		"too many for the table": {maxReservations + 2, 1, inOrder(12), 2},
	} {
		t.Run(name, func(t *testing.T) {
			d, fs := countedPool(t, 3<<30, true)
			var files []*File
			for i := range c.files {
				files = append(files, created(t, fs, fmt.Sprint("/", i), units*mib))
			}
			d.zeroed = 0
			fill(t, files, c.order)
			if n := int(fs.st.units); n/fs.st.runs < c.run || float64(d.zeroed/mib) > c.zeros*float64(n) {
				t.Errorf("%d units are in %d runs, and %d were zeroed", n, fs.st.runs, d.zeroed/mib)
			}
			ok(t, fs.consistent())
			last := []*File{created(t, fs, "/a", 4<<30), created(t, fs, "/b", 4<<30)}
			fill(t, last, inOrder(4096))
			if _, free := fs.Usage(); free != 0 {
				t.Errorf("the pool is full with %d free bytes", free)
			}
			ok(t, fs.consistent())
		})
	}
}

// TestConcurrentStreams fills a pool from several goroutines, with the work in the background, and with checkpoints.
func TestConcurrentStreams(t *testing.T) {
	d, fs := countedPool(t, 4<<30, false)
	ok(t, lengthen(fs, "a"))
	fs.mu.Lock()
	fs.areas.part = perBlock
	fs.mu.Unlock()
	var work sync.WaitGroup
	for i := range 4 {
		f := created(t, fs, fmt.Sprint("/", i), 4<<30)
		work.Go(func() {
			var err error
			for unit := int64(0); err == nil; unit++ {
				if err = f.WriteAt(make([]byte, sectorSize), unit*mib); err == nil && unit%200 == 0 {
					err = fs.Checkpoint()
				}
			}
			if !errors.Is(err, syscall.ENOSPC) {
				t.Error(err)
			}
		})
	}
	work.Wait()
	ok(t, errors.Join(fs.Close(), fs.consistent()))
	again, err := Open(d, Options{Inline: true})
	ok(t, err)
	if _, free := again.Usage(); free != 0 || int(again.st.units)/again.st.runs < 16 {
		t.Errorf("%d bytes are free, and %d units are in %d runs", free, again.st.units, again.st.runs)
	}
}
