package share

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs"
)

// seekingDisk zeroes one span at a time for a write, and needs a seek for each.
type seekingDisk struct {
	block.Device
	arm  chan struct{}
	seek time.Duration
}

func (d seekingDisk) Submit(r *block.Request) {
	if r.Op != block.Zero || r.Discard != block.NoDiscard {
		d.Device.Submit(r)
		return
	}

	go func() {
		d.arm <- struct{}{}
		<-time.After(d.seek)
		<-d.arm

		d.Device.Submit(r)
	}()
}

// reopenOn returns the share, opened again on another device.
func (s heldShare) reopenOn(device block.Device) heldShare {
	s.Close(nil)

	cfg := s.cfg
	cfg.Device = device

	reopened, err := Open(s.t.Context(), cfg)
	if err != nil {
		s.t.Fatal(err)
	}

	s.t.Cleanup(func() { reopened.Close(nil) })
	s.Share = reopened

	return s
}

func (s heldShare) writeAtOnce(files int, size int) error {
	errs := make([]error, files)

	var all sync.WaitGroup
	for i := range files {
		f := s.store(fmt.Sprint("file", i), 0)
		all.Go(func() { _, errs[i] = s.Write(s.t.Context(), f, 0, nonZero(size), nfs3.FileSync) })
	}
	all.Wait()

	return errors.Join(errs...)
}

// Each case uses all the free space that it asks for, or more pieces of it than some bound of the share allows at once.
func TestNothingNeedsContiguousSpace(t *testing.T) {
	const freedBlocks = 2 * maxFreedExtents

	fill := func(s heldShare) nfs.Ref { return s.store("large", freedBlocks*filetree.Block) }

	for name, use := range map[string]func(heldShare) error{
		"the longest write and read": func(s heldShare) error {
			if !bytes.Equal(read(s.t, s.Share, fill(s), 0, nfs3.MaxIO), nonZero(nfs3.MaxIO)) {
				return errors.New("other bytes than were written")
			}

			return nil
		},
		"writes that compete for each zeroed block": func(s heldShare) error {
			return s.writeAtOnce(freedBlocks*filetree.Block/nfs3.MaxIO, nfs3.MaxIO)
		},
		"a snapshot": func(s heldShare) error {
			_, err := s.snapshot()
			return err
		},
		"a truncation": func(s heldShare) error {
			setSize(s.t, s.Share, s.client, fill(s), 0)
			return s.writeAtOnce(1, nfs3.MaxIO)
		},
		"a removal": func(s heldShare) error {
			fill(s)
			s.must(s.Remove(s.t.Context(), s.client.next(), s.inRoot("large")))

			return s.writeAtOnce(1, nfs3.MaxIO)
		},
		"zeros": func(s heldShare) error {
			write(s.t, s.Share, fill(s), 0, make([]byte, nfs3.MaxIO))
			return s.writeAtOnce(1, nfs3.MaxIO)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newFragmentedShare(t, freedBlocks, 0, true)
				s = s.reopenOn(seekingDisk{s.volume, make(chan struct{}, 1), spaceWait / 16})

				if err := use(s); err != nil {
					t.Errorf("got %v, want that single blocks on a slow disk are enough", err)
				}
			})
		})
	}
}

// refusingPool has no space for the copies that zeroing needs.
type refusingPool struct{ block.Device }

func (p refusingPool) Submit(r *block.Request) {
	if r.Op != block.Zero {
		p.Device.Submit(r)
		return
	}

	r.Err = block.ErrNoSpace
	r.Done(r)
}

func TestWriteStopsWaitingIfNothingCanBeZeroed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFragmentedShare(t, 256, 0, true)
		s = s.reopenOn(refusingPool{s.volume})

		began := time.Now()
		err := s.writeAtOnce(1, filetree.Block)
		if waited := time.Since(began); !errors.Is(err, nfs3.ErrNoSpace) || waited > spaceWait {
			t.Errorf("got %v after %v, want NOSPC after %v", err, waited, spaceWait)
		}
	})
}

func TestSmallFilesLeaveContiguousSpaceForLargeWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size, fileSize = 64 << 20, smallExtent / 2
		const files = size / fileSize * 9 / 10

		s := newHeldShare(t, size)
		for i := range files {
			s.store(fmt.Sprint(i), fileSize)
		}
		s.volume.change(func() { s.volume.heldBelow, s.volume.isFull = size, true })

		for i := 0; i < files; i += 2 {
			s.must(s.Remove(t.Context(), s.client.next(), s.inRoot(fmt.Sprint(i))))
			s.store(fmt.Sprint(i), fileSize)
		}

		large := s.store("large", poolUnit)
		if got := allExtents(s.w.now(), large.Ino, 0, poolUnit); len(got) > 2 {
			t.Errorf("a write of 1 MiB got %d extents, want at most 2", len(got))
		}

		// Small files get that space, too, when there is no other.
		free, ahead, freed := s.w.now().Space()
		for i := range (free + ahead + freed) / fileSize {
			s.store(fmt.Sprint("last", i), fileSize)
		}
	})
}

func TestPassesLeaveShortSpansOnlyWhileWritesRecycleThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFragmentedShare(t, 2*stepSpans, 0, true)
		z, tree := zeroer{s: s.Share, forcedAt: time.Now()}, s.w.now()

		if got := z.spansForPass(tree, 0, stepSpans); len(got) > 0 {
			t.Errorf("got %d spans just after a write has needed space, want none", len(got))
		}

		<-time.After(reviewEvery)
		if got := z.spansForPass(tree, 0, stepSpans); !slices.Equal(got, tree.Freed(0, stepSpans)) {
			t.Errorf("got %d spans after a pause, want the first %d", len(got), stepSpans)
		}
	})
}
