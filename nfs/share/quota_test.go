package share

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/seed"
	"github.com/pmsapp/pmsapp/nfs"
)

// limitedUser owns the files that mode creates. Only this user has a limit.
const limitedUser = 1

func limitTo(s *Share, bytes int64) {
	s.cfg.Quota = func(uid uint32) int64 { return map[uint32]int64{limitedUser: bytes}[uid] }
}

// clientWrite writes n bytes that are not zeros, as the NFS server does.
func clientWrite(t *testing.T, s *Share, r nfs.Ref, off, n int64) error {
	_, _, err := s.WriteZeroCopy(t.Context(), r, uint64(off), bytes.Repeat([]byte{7}, int(n)), nfs3.FileSync)
	return err
}

func createLimitedFile(t *testing.T, s *Share, c *client, name string) nfs.Ref {
	t.Helper()

	made, err := s.Create(t.Context(), c.next(), nfs.Name{Dir: s.Root(), Name: name}, nfs.Create{Attr: mode()})
	if err != nil {
		t.Fatal(err)
	}

	return made.Node.Ref
}

func TestQuotaRefusesOnlyNewBlocksOfClients(t *testing.T) {
	const limit = 256 << 10

	w, s, file, c := fixture(t, 16<<20)
	limitTo(s, limit)

	expect := func(what string, got, want error, used int64) {
		t.Helper()

		if now := w.now().UsedBy(limitedUser); !errors.Is(got, want) || now != used {
			t.Fatalf("%s: got %v and %d bytes used, want %v and %d", what, got, now, want, used)
		}
	}
	chown := func(r nfs.Ref, uid uint32) error {
		_, err := s.Setattr(t.Context(), c.next(), r, nfs3.SetAttr{UID: &uid}, nil)
		return err
	}

	expect("a write beyond the limit", clientWrite(t, s, file, 0, limit+1), nfs3.ErrDQuot, 0)
	expect("a write into the last block", clientWrite(t, s, file, 0, limit-1), nil, limit)
	expect("the rest of that block", clientWrite(t, s, file, limit-1, 1), nil, limit)
	expect("one more byte", clientWrite(t, s, file, limit, 1), nfs3.ErrDQuot, limit)
	expect("an overwrite", clientWrite(t, s, file, 100, 9000), nil, limit)

	setSize(t, s, c, file, 8<<20)
	_, _, err := s.WriteZeroCopy(t.Context(), file, 1<<20, make([]byte, 1<<20), nfs3.FileSync)
	expect("zeros in a hole", err, nil, limit)

	_, err = s.Link(t.Context(), c.next(), file, nfs.Name{Dir: s.Root(), Name: "link"})
	expect("a second name", err, nil, limit)

	other := createLimitedFile(t, s, c, "other")
	expect("another file", clientWrite(t, s, other, 0, 1), nfs3.ErrDQuot, limit)
	expect("giving it away", chown(other, 5), nil, limit)
	expect("the file of another user", clientWrite(t, s, other, 0, 2*limit), nil, limit)
	expect("a chown beyond the limit", chown(other, limitedUser), nil, 3*limit)
	expect("an overwrite beyond the limit", clientWrite(t, s, other, 0, limit), nil, 3*limit)

	_, err = s.Write(t.Context(), other, 2*limit, bytes.Repeat([]byte{1}, limit), nfs3.FileSync)
	expect("the write of a restore", err, nil, 4*limit)

	_, err = s.Remove(t.Context(), c.next(), nfs.Name{Dir: s.Root(), Name: "other"})
	expect("a deletion", err, nil, limit)

	setSize(t, s, c, file, limit/2)
	expect("a write after a truncation", clientWrite(t, s, file, limit/2, limit/2), nil, limit)
}

func TestSequentialWritesIntoAHoleFillAQuotaExactly(t *testing.T) {
	const limit, step = 4 << 20, 64 << 10

	w, s, file, c := fixture(t, 32<<20)
	limitTo(s, limit)
	setSize(t, s, c, file, 16<<20)

	for off := int64(0); off < limit; off += step {
		if err := clientWrite(t, s, file, off, step); err != nil {
			t.Fatalf("the write at %d fits, and got %v", off, err)
		}
	}

	err := clientWrite(t, s, file, limit, 1)
	if used := w.now().UsedBy(limitedUser); !errors.Is(err, nfs3.ErrDQuot) || used != limit {
		t.Errorf("got %v and %d bytes used, want DQUOT and %d", err, used, limit)
	}
}

func TestConcurrentWritesFillAQuotaExactly(t *testing.T) {
	const writers, writesEach, step = 24, 8, 4 * filetree.Block

	base := seed.Of(t)

	for round := range 12 {
		synctest.Test(t, func(t *testing.T) {
			random := rand.New(rand.NewPCG(base, uint64(round)))
			fitting := int64(1 + random.IntN(writers*writesEach))
			if round == 0 {
				fitting = writers * writesEach
			}

			w, s, _, c := fixture(t, 32<<20)
			limitTo(s, fitting*step)

			var files []nfs.Ref
			for i := range 3 {
				files = append(files, createLimitedFile(t, s, c, fmt.Sprint("file", i)))
			}
			setSize(t, s, c, files[0], 64<<20) // Its extents are committed while their data is written.
			w.delay.Store(int64(time.Millisecond))

			var accepted atomic.Int64
			var all sync.WaitGroup

			for writer := range int64(writers) {
				pause := time.Duration(random.IntN(3000)) * time.Microsecond

				all.Go(func() {
					for i := range int64(writesEach) {
						time.Sleep(pause)

						err := clientWrite(t, s, files[writer%3], (i*writers+writer)*2*step, step)
						if err == nil {
							accepted.Add(1)
						} else if !errors.Is(err, nfs3.ErrDQuot) {
							t.Errorf("got %v, want success or DQUOT", err)
						}
					}
				})
			}
			all.Wait()

			used := w.now().UsedBy(limitedUser)
			if accepted.Load() != fitting || used != fitting*step || len(s.claims.byUser) > 0 {
				t.Errorf("%d writes took %d bytes and left the claims %v, want %d writes, %d bytes and no claim",
					accepted.Load(), used, s.claims.byUser, fitting, fitting*step)
			}
		})
	}
}

// Unaligned writes are merged, and those into a hole allocate more than their own blocks.
func TestMergedWritesStayWithinAQuotaWhileFilesChange(t *testing.T) {
	const limit, step, rounds, burst = 1 << 20, 20_001, 24, 8

	base := seed.Of(t)

	synctest.Test(t, func(t *testing.T) {
		random := rand.New(rand.NewPCG(base, 0))
		w, s, file, c := fixture(t, 32<<20)
		limitTo(s, limit)
		w.delay.Store(int64(time.Millisecond))

		refusals := 0
		for round := range int64(rounds) {
			setSize(t, s, c, file, 16<<20)

			var all sync.WaitGroup
			results := make([]error, burst)
			for i := range int64(burst) {
				all.Go(func() { results[i] = clientWrite(t, s, file, (round*burst+i)*step, step) })
			}
			if round > rounds/2 {
				setSize(t, s, c, file, random.Int64N(limit))
			}
			all.Wait()

			for _, err := range results {
				if errors.Is(err, nfs3.ErrDQuot) {
					refusals++
				} else if err != nil {
					t.Fatalf("round %d: got %v, want success or DQUOT", round, err)
				}
			}

			used := w.now().UsedBy(limitedUser)
			if used > limit || len(s.claims.byUser) > 0 {
				t.Fatalf("round %d: got %d bytes and the claims %v, want at most %d and no claim", round, used,
					s.claims.byUser, limit)
			}
		}

		if refusals == 0 {
			t.Error("no write was refused, want the limit to be reached")
		}
	})
}

func TestFailedWriteGivesItsQuotaBack(t *testing.T) {
	w, s, file, _ := fixture(t, 16<<20)
	limitTo(s, filetree.Block)

	w.mu.Lock()
	w.failIn = 1
	w.mu.Unlock()

	if err := clientWrite(t, s, file, 0, filetree.Block); err == nil || errors.Is(err, nfs3.ErrDQuot) {
		t.Fatalf("got %v, want the error of the disk", err)
	}

	if err := clientWrite(t, s, file, 0, filetree.Block); err != nil {
		t.Errorf("the second try fits, and got %v", err)
	}
}

func TestFormerLeaderAnswersNoDQUOT(t *testing.T) {
	w, former, file, _ := fixture(t, 16<<20)
	limitTo(former, filetree.Block)

	next, err := w.lead()
	if err != nil {
		t.Fatal(err)
	}
	defer next.Close(nil)

	if err := clientWrite(t, former, file, 0, 2*filetree.Block); !ended(err) {
		t.Errorf("got %v, want no reply, because the next leader may have freed space", err)
	}
}
