package share

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/nfs3"
)

// newFragmentedShare returns a share in which every second block is freed, and whose tree has an image of about as
// many blocks as it has symbolic links. If isHeld is set, a snapshot holds the freed blocks.
func newFragmentedShare(t *testing.T, freedBlocks, links int, isHeld bool) heldShare {
	size := int64(2 * freedBlocks * filetree.Block)
	s := newHeldShare(t, size)
	file := s.store("comb", int(size))
	if isHeld {
		s.volume.change(func() { s.volume.heldBelow = size })
	}

	for off := int64(0); off < size; off += 2 * filetree.Block {
		x := within(s.w.now().Extents(file.Ino, off, off+1, 1)[0], off, off+filetree.Block)
		s.must(s.commitOps(t.Context(), filetree.Op{Kind: filetree.PunchHoles, Ino: file.Ino,
			Spans: []filetree.Span{x}}))
	}

	random, target := rand.NewChaCha8([32]byte{}), make([]byte, filetree.MaxTarget)
	for i := range links {
		random.Read(target)
		s.must(s.Symlink(t.Context(), s.client.next(), s.inRoot(fmt.Sprint(i)), string(target), mode()))
	}

	s.freedAfterRest()

	return s
}

func (s heldShare) snapshot() (cutKept, error) {
	pending, err := s.SaveTree(s.t.Context())
	if err != nil {
		return cutKept{}, err
	}
	defer pending.End()

	if err := pending.Freeze(time.Minute); err != nil {
		return cutKept{}, err
	}

	kept := s.w.keep()
	kept.saved, err = pending.Thaw()

	return kept, err
}

func TestImageFitsIntoSingleBlocks(t *testing.T) {
	for name, c := range map[string]struct {
		freedBlocks, links int
		isHeld             bool
	}{
		"more parts than the catalog lists":      {1024, 2 * maxParts, false},
		"more parts than one operation can name": {5120, filetree.MaxSpans, false},
		"blocks that a slow disk has to zero":    {1024, 2 * maxParts, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newFragmentedShare(t, c.freedBlocks, c.links, c.isHeld)
			s.w.delay.Store(int64(spaceWait / 8))

			kept, err := s.snapshot()
			if err != nil || len(kept.saved.Parts) > maxParts {
				t.Fatalf("%s: got %d parts and %v, want a snapshot", name, len(kept.saved.Parts), err)
			}

			saved, live := kept.tree(t), s.w.now()
			for ino := range uint64(live.Files() + 1) {
				if saved.Target(ino) != live.Target(ino) {
					t.Fatalf("%s: the link %d of the snapshot differs, want that of the share", name, ino)
				}
			}

			// All the space comes back, and long writes can use it.
			s.w.delay.Store(0)
			<-time.After(spaceWait) // The slow disk completes what it has begun.

			filler := s.store("filler", c.freedBlocks*filetree.Block)
			if !bytes.Equal(read(t, s.Share, filler, 0, nfs3.MaxIO), nonZero(nfs3.MaxIO)) {
				t.Errorf("%s: the new file has other bytes, want those that were written", name)
			}
		})
	}
}

func TestFragmentedShareSearchesOnlyToSpareAFullPool(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tree := newFragmentedShare(t, 2*stepSpans, 0, true).w.now()

		for writable, want := range map[int64]bool{ampleSpace: false, ampleSpace - 1: true} {
			s := &Share{cfg: Config{Writable: func(ids.Volume) int64 { return writable }}}
			if got := !s.recyclesShortSpans(tree); got != want {
				t.Errorf("with %d bytes in the pools: got a search: %v, want %v", writable, got, want)
			}
		}
	})
}
