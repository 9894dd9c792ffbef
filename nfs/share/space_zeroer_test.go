package share

import (
	"bytes"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs"
)

// heldVolume is a volume in a pool on a block device. A snapshot holds its data below some offset.
type heldVolume struct {
	handle

	mu        sync.Mutex
	heldBelow int64
	isFull    bool                    // the pool has no space for discards with copies
	copied    map[block.Discard]int64 // how many held bytes were zeroed, by level
	queries   int

	copyTime  time.Duration // how long a discard with copies takes
	hasGuests bool          // a guest's request ends during each discard
}

func (v *heldVolume) Submit(r *block.Request) {
	if r.Op != block.Zero {
		v.handle.Submit(r)
		return
	}

	v.mu.Lock()
	v.queries++
	whole := []block.Extent{{Off: r.Off, Len: r.Len}}
	held := block.Subtract(whole, []block.Extent{{Off: v.heldBelow, Len: 1 << 40}})

	switch {
	case len(held) == 0 || r.Discard == block.NoDiscard:
	case r.Discard == block.DiscardUnshared:
		r.Extents = held
	case v.isFull:
		r.Extents, r.Err = whole, block.ErrNoSpace
	case r.Discard == block.DiscardNeutral && r.Len < poolUnit:
		r.Extents = held
	}

	v.copied[r.Discard] += block.TotalLen(block.Subtract(held, r.Extents))
	copyTime := v.copyTime
	v.mu.Unlock()

	if r.Discard == block.DiscardNeutral {
		time.Sleep(copyTime)
	}

	for _, x := range block.Subtract(whole, r.Extents) {
		v.handle.Submit(&block.Request{Op: block.Zero, Off: x.Off, Len: x.Len, Done: func(*block.Request) {}})
	}
	r.Done(r)
}

func (v *heldVolume) change(f func()) {
	v.mu.Lock()
	defer v.mu.Unlock()

	f()
}

func (v *heldVolume) guestRequests() int64 {
	v.mu.Lock()
	defer v.mu.Unlock()

	if !v.hasGuests {
		return 0
	}

	return int64(v.queries)
}

// heldShare is a share on a heldVolume.
type heldShare struct {
	*Share
	t      *testing.T
	w      *world
	volume *heldVolume
	client *client
}

func newHeldShare(t *testing.T, size int64) heldShare {
	w := newWorld(t, size, 1)
	w.epoch, w.dead = 1, false
	v := &heldVolume{handle: handle{w, 1}, copied: map[block.Discard]int64{}}

	s, err := Open(t.Context(), Config{ID: ids.Volume{5}, Device: v, Catalog: v, Now: time.Now,
		GuestRequests: v.guestRequests, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() { s.Close(nil) })
	return heldShare{s, t, w, v, newClient(1)}
}

func (s heldShare) store(name string, size int) nfs.Ref {
	made, err := s.Create(s.t.Context(), s.client.next(), nfs.Name{Dir: s.Root(), Name: name},
		nfs.Create{Mode: nfs3.Guarded, Attr: mode()})
	if err != nil {
		s.t.Fatal(err)
	}

	for off := 0; off < size; off += 1 << 20 {
		write(s.t, s.Share, made.Node.Ref, int64(off), nonZero(min(size-off, 1<<20)))
	}

	return made.Node.Ref
}

// freedAfterRest returns how much space is still to be zeroed after some reviews.
func (s heldShare) freedAfterRest() int64 {
	time.Sleep(3 * reviewEvery)
	synctest.Wait()

	_, _, freed := s.w.now().Space()
	return freed
}

func TestFullPoolGetsBackWhatNoSnapshotHolds(t *testing.T) {
	for name, free := range map[string]func(s heldShare, name string, f nfs.Ref){
		"rm": func(s heldShare, name string, _ nfs.Ref) {
			if _, err := s.Remove(s.t.Context(), s.client.next(), nfs.Name{Dir: s.Root(), Name: name}); err != nil {
				s.t.Fatal(err)
			}
		},
		"truncation": func(s heldShare, _ string, f nfs.Ref) { setSize(s.t, s.Share, s.client, f, 0) },
		"zeros":      func(s heldShare, _ string, f nfs.Ref) { write(s.t, s.Share, f, 0, make([]byte, 1<<20)) },
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newHeldShare(t, 16<<20)
			old, recent := s.store("old", 1<<20), s.store("new", 1<<20)
			s.volume.change(func() { s.volume.heldBelow, s.volume.isFull = 1<<20, true })

			free(s, "old", old)
			free(s, "new", recent)
			if got := s.freedAfterRest(); got != 1<<20 {
				t.Errorf("%s: %d bytes are not zeroed, want only the MiB that the snapshot holds", name, got)
			}

			s.volume.change(func() {
				if s.volume.copied[block.NoDiscard] > 0 || s.volume.queries > 20 {
					t.Errorf("%s: got %d requests, which copied %v; want few requests, and no copies", name,
						s.volume.queries, s.volume.copied)
				}
				s.volume.heldBelow = 0
			})

			s.freedAfterRest()
			s.w.check()
		})
	}
}

func TestHeldDataIsCopiedOnlyWhenItsUnitBecomesFree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size, count = 256 << 10, 16
		s := newHeldShare(t, 16<<20)

		var files []nfs.Ref
		for k := range count {
			files = append(files, s.store(fmt.Sprint(k), size))
		}
		s.volume.change(func() { s.volume.heldBelow = 16 << 20 })

		for k := 0; k < count; k += 2 {
			setSize(t, s.Share, s.client, files[k], 0)
		}
		if got := s.freedAfterRest(); got != size*count/2 {
			t.Errorf("%d bytes are not zeroed, want all of them, because each unit still has files", got)
		}

		for k := 1; k < count; k += 2 {
			setSize(t, s.Share, s.client, files[k], 0)
		}
		s.freedAfterRest()
		s.w.check()
	})
}

func TestUnusedUnitWithGapsIsZeroed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newHeldShare(t, 16<<20)
		f := s.store("f", 1<<20)
		write(t, s.Share, f, 256<<10, make([]byte, 256<<10))
		s.freedAfterRest()

		s.volume.change(func() { s.volume.heldBelow = 16 << 20 })
		setSize(t, s.Share, s.client, f, 0)

		s.freedAfterRest()
		s.w.check()
	})
}

func TestWriteGetsSpaceThatSnapshotsHold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 8 << 20
		s := newHeldShare(t, size)
		old := s.store("old", size)
		s.volume.change(func() { s.volume.heldBelow, s.volume.isFull = size, true })

		setSize(t, s.Share, s.client, old, 0)
		if got := s.freedAfterRest(); got != size {
			t.Fatalf("%d bytes are not zeroed, want all %d while nobody needs them", got, size)
		}

		f := s.store("new", 1<<20)
		if !bytes.Equal(read(t, s.Share, f, 0, 1<<20), nonZero(1<<20)) {
			t.Error("the new file has other bytes, want those that were written")
		}
		if got := s.freedAfterRest(); got < size/2 {
			t.Errorf("only %d bytes are not zeroed, want no more copies than the write has needed", got)
		}
	})
}

// deleteHeldImage stores and truncates a file that a snapshot holds.
func (s heldShare) deleteHeldImage(size int, copyTime time.Duration, hasGuests bool) {
	image := s.store("image", size)
	s.volume.change(func() {
		s.volume.heldBelow = int64(size)
		s.volume.copyTime = copyTime
		s.volume.hasGuests = hasGuests
	})

	setSize(s.t, s.Share, s.client, image, 0)
}

func TestCopyPassSlowsDownWhileGuestsUseTheDisks(t *testing.T) {
	const batches, copyTime = 4, 10 * time.Millisecond

	for hasGuests, want := range map[bool]int64{false: batches, true: 2} {
		synctest.Test(t, func(t *testing.T) {
			s := newHeldShare(t, 2*batches*copyBatch)
			s.deleteHeldImage(batches*copyBatch, copyTime, hasGuests)

			time.Sleep(2 * busyCopyRest * copyTime)
			s.volume.change(func() {
				if got := s.volume.copied[block.DiscardNeutral] / copyBatch; got != want {
					t.Errorf("with guests %v: %d batches are copied, want %d", hasGuests, got, want)
				}
			})

			if left := s.freedAfterRest(); left != 0 {
				t.Errorf("with guests %v: %d bytes are left in the end, want none", hasGuests, left)
			}
		})
	}
}

func TestRestingCopyPassKeepsNoWriteWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size, copyTime = 2 * copyBatch, maxCopyRest / 10

		s := newHeldShare(t, size)
		s.deleteHeldImage(size, copyTime, true)
		time.Sleep(2 * copyTime)

		began := time.Now()
		s.store("new", poolUnit)
		if waited := time.Since(began); waited > copyTime {
			t.Errorf("a write to the full share has waited for %v, want at most %v", waited, copyTime)
		}
	})
}
