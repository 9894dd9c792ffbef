package share

import (
	"bytes"
	"errors"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs"
)

// isProvedBy tells whether a tree still proves its files, given what the replicas have recorded.
func (w *world) isProvedBy(saved *filetree.Tree) bool {
	w.mu.Lock()
	defer w.mu.Unlock()

	recorded := block.Union(w.recorded)
	proof := saved.Prove(filetree.Evidence{Saved: saved, MayBeAhead: true, MayHaveChanged: func(off, n int64) bool {
		return block.Overlaps(recorded, block.Extent{Off: off, Len: n})
	}})

	return saved.WithUncertainFiles(proof).UncertainCount() == 0
}

func TestEachChangeOfSavedBytesIsRecordedButNoAppend(t *testing.T) {
	const size = 3*filetree.Block - 100

	writeAt := func(offsets ...int64) func(heldShare, nfs.Ref) {
		return func(s heldShare, f nfs.Ref) {
			for _, off := range offsets {
				write(s.t, s.Share, f, off, nonZero(20))
			}
		}
	}

	for name, c := range map[string]struct {
		change   func(heldShare, nfs.Ref)
		isProved bool
	}{
		"an append":                         {writeAt(size), true},
		"an overwrite":                      {writeAt(size - 50), false},
		"an overwrite that extends":         {writeAt(size - 10), false},
		"an overwrite after a filled hole":  {writeAt(0, size-50), false},
		"an overwrite after one of new end": {writeAt(1<<20, 1<<20, size-50), false},
		"an append after a truncation": {func(s heldShare, f nfs.Ref) {
			setSize(s.t, s.Share, s.client, f, size-50)
			writeAt(size-50)(s, f)
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newHeldShare(t, 16<<20)
				f := s.store("file", 0)
				write(t, s.Share, f, 2*filetree.Block, nonZero(size-2*filetree.Block))
				saved := s.w.now()

				c.change(s, f)

				if got := s.w.isProvedBy(saved); got != c.isProved {
					t.Errorf("expected the earlier tree to prove the file: %v, got %v", c.isProved, got)
				}
			})
		})
	}
}

func TestATreeThatIsSavedWhileAFileGrowsDoesNotProveIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newHeldShare(t, 16<<20)
		f := s.store("file", 0)

		write(t, s.Share, f, 0, nonZero(filetree.Block))
		if !s.w.isProvedBy(s.w.now()) {
			t.Error("expected a file that has taken one write to be proved")
		}

		write(t, s.Share, f, filetree.Block, nonZero(filetree.Block))
		if s.w.isProvedBy(s.w.now()) {
			t.Error("expected a file that is being appended to not to be proved")
		}

		time.Sleep(time.Minute)
		if !s.w.isProvedBy(s.w.now()) {
			t.Error("expected the file to be proved after it has rested")
		}
	})
}

func TestAChangeIsRecordedOnceUntilTheFileHasRested(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newHeldShare(t, 16<<20)
		f := s.store("file", 1<<20)

		for range 2 {
			for off := range int64(10) {
				write(t, s.Share, f, off, nonZero(20))
			}
			time.Sleep(2 * idleBeforeCommit)
		}

		if got := len(s.w.recorded); got != 2 {
			t.Errorf("expected a record for each of the two bursts, got %d", got)
		}
	})
}

// forcedShare has an uncertain file, and 4 MiB of data that its tree does not know.
type forcedShare struct {
	heldShare
	uncertain nfs.Ref
	newer     []filetree.Span
}

func newForcedShare(t *testing.T) *forcedShare {
	s := &forcedShare{heldShare: newHeldShare(t, 16<<20)}
	s.uncertain = s.store("image", 1<<20)
	older := s.w.now()
	newer := s.store("newer", 4<<20)
	s.newer = s.w.now().Extents(newer.Ino, 0, filetree.MaxFile, 100)

	s.Close(nil)
	s.w.tree = older.WithUncertainFiles(filetree.Proof{}).WithUntrustedFreeSpace(0)
	s.reopen()

	return s
}

func (s *forcedShare) reopen() {
	s.Close(nil)

	next, err := Open(s.t.Context(), s.cfg)
	s.must(next, err)
	s.t.Cleanup(func() { next.Close(nil) })
	s.Share = next
}

func (s *forcedShare) expectNewerData(want bool) {
	s.t.Helper()
	s.freedAfterRest()

	s.w.mu.Lock()
	defer s.w.mu.Unlock()

	for _, x := range s.newer {
		data := s.w.disk[x.Vol : x.Vol+x.Len]
		if (want && bytes.Contains(data, []byte{0})) || (!want && !block.IsZero(data)) {
			s.t.Fatalf("expected the newer data at %d to be kept: %v, but it is the other way", x.Vol, want)
		}
	}
}

func TestDataWithoutAFileIsKeptUntilNoFileIsUncertain(t *testing.T) {
	for name, decide := range map[string]func(*forcedShare){
		"acceptance": func(s *forcedShare) { s.must(nil, s.Accept(s.t.Context(), []uint64{s.uncertain.Ino})) },
		"deletion":   func(s *forcedShare) { s.remove("image") },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newForcedShare(t)
				s.expectNewerData(true)
				s.reopen()
				s.expectNewerData(true)

				decide(s)

				s.expectNewerData(false)
				s.w.check()
			})
		})
	}
}

func TestTheDataOfADeletedFileOfTheOlderTreeIsKeptToo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &forcedShare{heldShare: newHeldShare(t, 16<<20)}
		s.uncertain = s.store("image", 1<<20)
		sparse := s.store("sparse", 0)
		for i := range int64(20) {
			write(t, s.Share, sparse, i<<20, nonZero(filetree.Block))
		}
		s.Close(nil)

		removal := filetree.Batch{Ops: []filetree.Op{{Kind: filetree.Remove, Dir: filetree.Root, Name: "sparse"}}}
		older, _ := s.w.now().Apply(removal, math.MaxInt64)
		s.newer = older.Extents(sparse.Ino, 0, filetree.MaxFile, 100)
		if len(older.Orphans(1)) == 0 || len(s.newer) == 0 {
			t.Fatal("expected a deleted file that still has extents, got none")
		}

		s.w.tree = older.WithUncertainFiles(filetree.Proof{}).WithUntrustedFreeSpace(0)
		s.reopen()
		s.expectNewerData(true)

		s.remove("image")
		s.expectNewerData(false)
	})
}

func (s *forcedShare) remove(name string) {
	s.must(s.Remove(s.t.Context(), s.client.next(), nfs.Name{Dir: s.Root(), Name: name}))
}

func TestAShareWithUncertainFilesUsesAllSpaceButTheKeptData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newForcedShare(t)
		s.store("first", 11<<20)
		s.remove("first")
		second := s.store("second", 11<<20)

		_, err := s.Write(t.Context(), second, 11<<20, nonZero(filetree.Block), nfs3.FileSync)
		if !errors.Is(err, nfs3.ErrNoSpace) {
			t.Errorf("expected a full share, got %v", err)
		}
		s.expectNewerData(true)
	})
}
