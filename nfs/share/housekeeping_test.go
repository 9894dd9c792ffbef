package share

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs"
)

// requestTime is how long each request and each catalog command takes in these tests.
const requestTime = 10 * time.Millisecond

func (s heldShare) storeMany(count, size int) (files []nfs.Ref) {
	for k := range count {
		files = append(files, s.store(fmt.Sprint(k), size))
	}

	time.Sleep(time.Minute)
	return files
}

func (s heldShare) removeFile(name string) {
	if _, err := s.Remove(s.t.Context(), s.client.next(), nfs.Name{Dir: s.Root(), Name: name}); err != nil {
		s.t.Fatal(err)
	}
}

// costOf returns how many catalog commands and requests to zero some work causes, until the share is idle again.
func (s heldShare) costOf(work func()) (commands, zeroings int) {
	counts := func() (int, int) {
		s.w.mu.Lock()
		defer s.w.mu.Unlock()

		return s.w.batches, s.w.zeroed
	}

	commandsBefore, zeroingsBefore := counts()
	s.w.delay.Store(int64(requestTime))
	work()
	time.Sleep(time.Minute)

	commands, zeroings = counts()
	return commands - commandsBefore, zeroings - zeroingsBefore
}

func TestDeletionsShareTheirSweeps(t *testing.T) {
	const count = 100

	for _, size := range []int{8 << 10, 1 << 20} {
		synctest.Test(t, func(t *testing.T) {
			s := newHeldShare(t, int64(count*size+8<<20))
			s.storeMany(count, size)

			commands, zeroings := s.costOf(func() {
				for k := range count {
					s.removeFile(fmt.Sprint(k))
					time.Sleep(3 * requestTime)
				}
			})
			if commands > count*11/10 || zeroings > count/10 {
				t.Errorf("removing %d files of %d bytes took %d commands and %d requests, want at most %d and %d",
					count, size, commands, zeroings, count*11/10, count/10)
			}

			s.w.check()
		})
	}
}

func TestTimesOfIdleFilesShareCommands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const count = 600
		s := newHeldShare(t, 16<<20)

		files, shown := s.storeMany(count, 4096), map[nfs.Ref]nfs3.Time{}
		for _, f := range files {
			shown[f] = write(t, s.Share, f, 0, nonZero(4096)).Wcc.After.Mtime
		}

		if commands, _ := s.costOf(func() {}); commands > 12 {
			t.Errorf("the times of %d files took %d commands, want at most 12", count, commands)
		}

		for f, mtime := range shown {
			n, _ := s.w.now().Inode(f.Ino)
			if n.Mtime != ns(mtime) || s.w.now().Marked(f.Ino) {
				t.Fatalf("the tree has the mtime %d for file %d, want %d and no mark", n.Mtime, f.Ino, ns(mtime))
			}
		}
	})
}

func TestSetattrAfterOverwriteTakesOneCommand(t *testing.T) {
	for name, age := range map[string]uint32{"a guard that matches": 0, "an outdated guard": 1} {
		synctest.Test(t, func(t *testing.T) {
			s := newHeldShare(t, 16<<20)
			f := s.storeMany(1, 4096)[0]
			shown := write(t, s.Share, f, 0, nonZero(4096)).Wcc.After

			guard := shown.Ctime
			guard.Seconds -= age

			commands, _ := s.costOf(func() {
				wcc, err := s.Setattr(t.Context(), s.client.next(), f, mode(), &guard)
				if (err == nil) != (age == 0) || wcc.After.Mtime != shown.Mtime {
					t.Errorf("%s: got %v and the mtime %v, want %v", name, err, wcc.After.Mtime, shown.Mtime)
				}
			})
			if commands != 1 {
				t.Errorf("%s: got %d commands, want 1", name, commands)
			}

			write(t, s.Share, f, 0, nonZero(4096))
			if !s.w.now().Marked(f.Ino) {
				t.Errorf("%s: the next overwrite has not marked the file, want a mark", name)
			}
		})
	}
}

func TestWriteToFullShareDoesNotWaitForTheNextSweep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newHeldShare(t, 4<<20)
		s.storeMany(4, 1<<20)

		began := time.Now()
		for k := range 4 {
			s.removeFile(fmt.Sprint(k))
			s.store(fmt.Sprint("new", k), 1<<20)
		}

		if waited := time.Since(began); waited > sweepBatchPause/10 {
			t.Errorf("replacing the files of a full share took %v, want no pause of the zeroer", waited)
		}
	})
}

func TestFreedSpaceWaitsOnlyIfItIsLittleAndThePoolsHaveFreeSpace(t *testing.T) {
	for name, c := range map[string]struct {
		size, writable int64
		waits          bool
	}{
		"a small file":       {size: 1 << 20, writable: ampleSpace, waits: true},
		"a nearly full pool": {size: 1 << 20, writable: ampleSpace - 1},
		"a large file":       {size: zeroStep, writable: ampleSpace},
	} {
		synctest.Test(t, func(t *testing.T) {
			v := newVast(1 << 30)
			s := v.openWith(t, func(cfg *Config) { cfg.Writable = func(ids.Volume) int64 { return c.writable } })
			defer s.Close(nil)

			x := &thin{vast: v, s: s, c: newClient(1), r: rand.New(rand.NewPCG(1, 1))}
			first, second := x.image(t, "first", 0), x.image(t, "second", 0)
			x.stream(t, first, 0, 4096, 1)
			x.stream(t, second, 0, c.size, 1)

			for _, f := range []nfs.Ref{first, second} {
				setSize(t, s, x.c, f, 0)
				time.Sleep(sweepBatchPause / 4)
				synctest.Wait()
			}

			if _, _, freed := v.Tree().Space(); (freed > 0) != c.waits {
				t.Errorf("%s: %d bytes are not zeroed yet, want any to wait: %v", name, freed, c.waits)
			}
		})
	}
}
