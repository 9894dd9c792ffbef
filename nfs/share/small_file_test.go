package share

import (
	"bytes"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/pmsapp/pmsapp/internal/filetree"
)

func TestSmallFileTakesOneWriteOfWholeBlocks(t *testing.T) {
	for _, size := range []int{1, 512, 3000, filetree.Block + 1, 70_000} {
		synctest.Test(t, func(t *testing.T) {
			w, s, file, _ := fixture(t, 16<<20)
			write(t, s, file, 0, nonZero(size))

			w.mu.Lock()
			defer w.mu.Unlock()

			if want := []int64{roundUp(int64(size))}; !slices.Equal(w.lengths, want) {
				t.Errorf("writing %d bytes took requests of %v bytes, want %v", size, w.lengths, want)
			}
		})
	}
}

func TestPaddingOfANewBlockIsZerosAndSparesOtherWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, s, file, c := fixture(t, 16<<20)
		want := make([]byte, 3*filetree.Block)

		for _, off := range []int{5000, 4200, 3900, 8100, 100} {
			part := nonZero(300)
			write(t, s, file, int64(off), part)
			copy(want[off:], part)
		}
		setSize(t, s, c, file, int64(len(want)))

		if got := read(t, s, file, 0, len(want)); !bytes.Equal(got, want) {
			t.Error("the file has other bytes, want all writes, and zeros between them")
		}
	})
}
