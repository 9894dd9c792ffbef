package share

import (
	"bytes"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/nfs3"
)

// nonZero returns data that takes space.
func nonZero[N int | int64](n N) []byte { return bytes.Repeat([]byte{0x5a}, int(n)) }

func TestZerosTakeNoSpace(t *testing.T) {
	const kib, size = 1 << 10, 512 << 10
	mixed := nonZero(256 * kib)
	clear(mixed[4*kib : 252*kib])

	for name, c := range map[string]struct {
		off      int64
		data     []byte
		wantUsed int64
	}{
		"over all data":         {0, make([]byte, size), 0},
		"not aligned":           {512, make([]byte, 64*kib), size - 60*kib},
		"a small overwrite":     {0, make([]byte, 4*kib), size},
		"a small append":        {size, make([]byte, 5000), size},
		"across the end":        {size / 2, make([]byte, size), size / 2},
		"between data":          {0, mixed, size - 248*kib},
		"between appended data": {size, mixed, size + 8*kib},
	} {
		synctest.Test(t, func(t *testing.T) {
			w, s, f, _ := fixture(t, 4<<20)
			before := write(t, s, f, 0, nonZero(size)).Wcc.After
			after := write(t, s, f, c.off, c.data).Wcc.After
			synctest.Wait()

			want := append(nonZero(size), make([]byte, max(int(c.off)+len(c.data)-size, 0))...)
			copy(want[c.off:], c.data)
			if !bytes.Equal(read(t, s, f, 0, 2*size), want) {
				t.Errorf("%s: the file has other bytes, want those that were written", name)
			}
			if got := w.now().Used(); got != c.wantUsed {
				t.Errorf("%s: the file takes %d bytes, want %d", name, got, c.wantUsed)
			}
			if ns(after.Mtime) <= ns(before.Mtime) {
				t.Errorf("%s: got the mtime %v, want one after %v", name, after.Mtime, before.Mtime)
			}
			w.check()
		})
	}
}

func TestDeposedLeaderDoesNotAcknowledgeZerosInHole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, old, f, client := fixture(t, 4<<20)
		setSize(t, old, client, f, 1<<20)
		write(t, old, f, 0, make([]byte, minZeroRun)) // The next write needs no catalog command.
		synctest.Wait()

		next, err := w.lead()
		if err != nil {
			t.Fatal(err)
		}
		defer next.Close(nil)

		if _, err := old.Write(t.Context(), f, 0, make([]byte, minZeroRun), nfs3.FileSync); !ended(err) {
			t.Errorf("the former leader answered %v, want no reply", err)
		}
	})
}

// An extent is both in the tree and pending while the write that allocated it waits for its disk.
func TestPendingExtentIsNotPunched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, s, f, _ := fixture(t, 4<<20)
		write(t, s, f, 0, nonZero(2*minZeroRun))

		state := s.files.get(f.Ino)
		defer s.files.put(state)
		pending := &pendingExtent{Span: w.now().Extents(f.Ino, 0, filetree.MaxFile, 1)[0], done: make(chan struct{})}
		close(pending.done)
		state.pending = append(state.pending, pending)

		write(t, s, f, minZeroRun, make([]byte, minZeroRun))
		write(t, s, f, minZeroRun, nonZero(minZeroRun))

		if !bytes.Equal(read(t, s, f, minZeroRun, minZeroRun), nonZero(minZeroRun)) {
			t.Error("the write after the zeros was lost, want its data")
		}
	})
}

func TestConcurrentZerosAndDataKeepEachWrite(t *testing.T) {
	const writers, region = 8, 200_000 // Neighbours share a block.
	synctest.Test(t, func(t *testing.T) {
		w, s, f, client := fixture(t, 4<<20)
		setSize(t, s, client, f, writers*region)
		w.delay.Store(int64(time.Millisecond))

		var all sync.WaitGroup
		for i := range writers {
			all.Go(func() {
				random, want := rand.New(rand.NewPCG(uint64(i), 1)), make([]byte, region)
				for round := range 60 {
					off := random.IntN(2) * random.IntN(region/2)
					data := bytes.Repeat([]byte{byte(round % 3 * round)}, region-off)
					clear(data[random.IntN(len(data)/2) : len(data)-random.IntN(len(data)/2)])
					write(t, s, f, int64(i*region+off), data)
					copy(want[off:], data)

					if !bytes.Equal(read(t, s, f, int64(i*region), region), want) {
						t.Errorf("writer %d, round %d: read other bytes, want those that it wrote", i, round)
						return
					}
				}
			})
		}
		all.Wait()

		w.delay.Store(0)
		time.Sleep(time.Minute)
		synctest.Wait()
		w.check()
	})
}
