package share

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/filetree"
)

func TestRunOfZerosIsFreedHoweverItIsSplit(t *testing.T) {
	const size, from, to = 512 << 10, 20 << 10, 300 << 10
	want := nonZero(size)
	clear(want[from:to])

	for _, length := range []int{512, 4096, 5000, 32 << 10, 64 << 10, 256 << 10} {
		for _, order := range []string{"ascending", "descending", "shuffled", "concurrent"} {
			synctest.Test(t, func(t *testing.T) {
				w, s, f, _ := fixture(t, 4<<20)
				write(t, s, f, 0, nonZero(size))
				w.delay.Store(int64(time.Millisecond))

				pieces := slices.Collect(slices.Chunk(want, length))
				var all sync.WaitGroup
				for _, i := range indexesInOrder(len(pieces), order) {
					all.Go(func() { write(t, s, f, int64(i*length), pieces[i]) })
					if order != "concurrent" {
						all.Wait()
					}
				}
				all.Wait()

				if !bytes.Equal(read(t, s, f, 0, size), want) {
					t.Errorf("%s writes of %d: the file has other bytes, want those that were written", order, length)
				}
				if freed := size - w.now().Used(); freed != to-from {
					t.Errorf("%s writes of %d: %d bytes are freed, want %d", order, length, freed, to-from)
				}
			})
		}
	}
}

func indexesInOrder(n int, order string) []int {
	indexes := rand.New(rand.NewPCG(1, 2)).Perm(n)
	if order != "shuffled" {
		slices.Sort(indexes)
	}
	if order == "descending" {
		slices.Reverse(indexes)
	}

	return indexes
}

func TestOutdatedHintFreesNoData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const half = minZeroRun / 2
		_, s, f, _ := fixture(t, 4<<20)
		write(t, s, f, 0, nonZero(minZeroRun))

		s.zeroHints.addZeros(f.Ino, fileRange{0, half})
		write(t, s, f, half, make([]byte, half))

		if !bytes.Equal(read(t, s, f, 0, half), nonZero(half)) {
			t.Error("the data before the zeros is gone, want it unchanged")
		}
	})
}

func TestPagesOfZeroedLogStayAllocated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, s, f, _ := fixture(t, 4<<20)
		write(t, s, f, 0, make([]byte, 1<<20))

		page := append(nonZero(100), make([]byte, 2*filetree.Block-100)...)
		write(t, s, f, 0, page)

		if got := w.now().Used(); got != int64(len(page)) {
			t.Errorf("the file takes %d bytes, want the whole page of %d", got, len(page))
		}
	})
}
