package share

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs"
)

// begin begins a write of n zeros, and returns when it has ended or waits for something. The channel gets its error.
func begin(t *testing.T, s *Share, r nfs.Ref, off int64, n int) <-chan error {
	done := make(chan error, 1)
	go func() {
		_, err := s.Write(t.Context(), r, uint64(off), nonZero(n), nfs3.FileSync)
		done <- err
	}()
	synctest.Wait()
	return done
}

// succeeds waits for a write that was begun.
func succeeds(t *testing.T, done <-chan error) {
	t.Helper()
	select {
	case err := <-done:
		if err != nil {
			t.Error(err)
		}
	case <-time.After(time.Minute):
		t.Error("a write is not answered")
	}
}

// TestWritesDoNotWaitForEachOther: two writes go to the same two blocks of a hole, and space comes one block at a
// time. If each of them got one block, each would wait until the other one has added its block to the tree.
func TestWritesDoNotWaitForEachOther(t *testing.T) {
	for _, size := range []int64{0, 1 << 20} {
		synctest.Test(t, func(t *testing.T) {
			const block = filetree.Block
			_, s, f, c := fixture(t, 8<<20)
			setSize(t, s, c, f, size)
			space, err := s.takeSpace(t.Context(), gap{to: 2 * block})
			if err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			// The pool is empty, and it takes a while to fill it.
			if err := s.refill.lock(t.Context(), s.ctx); err != nil {
				t.Fatal(err)
			}
			for ok := true; ok; {
				_, ok = s.zeroed.take(maxAhead, 0)
			}
			s.preallocated.keep(f.Ino, within(space, 0, block))
			first := begin(t, s, f, 0, 2*block)
			s.preallocated.keep(f.Ino, within(space, block, 2*block))
			second := begin(t, s, f, 0, 2*block)
			s.refill.unlock()
			succeeds(t, first)
			succeeds(t, second)
		})
	}
}

// TestWaitingWriteLetsSpaceBeZeroed: a write has used the new extent of another one, which needs more space and waits
// until freed space is zeroed. So the zeroing must not wait for the first write.
func TestWaitingWriteLetsSpaceBeZeroed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, s, r, c := fixture(t, 8<<20)
		write(t, s, r, 0, nonZero(1<<20))
		f := s.files.get(r.Ino)
		defer s.files.put(f)
		other, err := s.Create(t.Context(), c.next(), nfs.Name{Dir: s.Root(), Name: "g"}, nfs.Create{Attr: mode()})
		if err != nil {
			t.Fatal(err)
		}
		write(t, s, other.Node.Ref, 0, nonZero(1<<20))
		space, err := s.takeSpace(t.Context(), gap{to: filetree.Block})
		if err != nil {
			t.Fatal(err)
		}
		space.File = 1 << 20
		theirs := []*pendingExtent{f.addPending(s, space)}
		done := begin(t, s, r, space.File, filetree.Block)

		setSize(t, s, c, other.Node.Ref, 0)
		time.Sleep(time.Second) // The command that records the zeroing may wait a moment for other operations.
		if _, _, freed := w.now().Space(); freed > 0 {
			t.Errorf("%d bytes are not zeroed while the write waits", freed)
		}
		_, err = s.commitOps(t.Context(), mapOp(r.Ino, 0, theirs)...)
		f.finishPending(theirs, err)
		succeeds(t, done)
	})
}
