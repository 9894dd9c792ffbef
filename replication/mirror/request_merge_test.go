package mirror

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/peer"
)

const (
	mergeSize  = 1 << 20
	mergeDelay = 5 * time.Millisecond
)

// mergeBench is a mirror of two members that take mergeDelay for each command.
type mergeBench struct {
	*fakeCluster
	m       *Mirror
	pending sync.WaitGroup
	writes  []peer.Command // that the first member has got
	failure error          // of all writes
}

func onMergeBench(t *testing.T, test func(*testing.T, *mergeBench)) {
	synctest.Test(t, func(t *testing.T) {
		b := &mergeBench{fakeCluster: newCluster(mergeSize, 2, 2)}
		b.vol.Size = 1 << 30 // The members drop what is written beyond mergeSize.
		for id, n := range b.nodes {
			n.delay = mergeDelay
			n.intercept = func(k *peer.Call) bool {
				if k.Kind != peer.Write {
					return false
				}
				if id == node(1) {
					b.writes = append(b.writes, k.Command)
				}
				k.Err = b.failure

				return k.Err != nil || k.Off+k.Len > mergeSize
			}
		}

		var err error
		if b.m, err = Open(t.Context(), b.config(t)); err != nil {
			t.Fatal(err)
		}
		defer b.m.Close(nil)

		time.Sleep(time.Second)
		test(t, b)
	})
}

func (b *mergeBench) submit(r *block.Request) *block.Request {
	b.pending.Add(1)
	r.Done = func(*block.Request) { b.pending.Done() }
	b.m.Submit(r)

	return r
}

func sectors(op block.Op, first, n int64, fill byte) *block.Request {
	return &block.Request{Op: op, Off: first * 512, Len: n * 512, Data: bytes.Repeat([]byte{fill}, int(n*512))}
}

// submitRow submits writes of 4 KiB from sector 1 on. The first one begins at once, and the others wait.
func (b *mergeBench) submitRow(n int64, change func(int64, *block.Request)) (all []*block.Request) {
	for i := range n {
		r := sectors(block.Write, 1+8*i, 8, byte(1+i))
		change(i, r)
		all = append(all, b.submit(r))
	}

	return all
}

func (b *mergeBench) expectWrites(t *testing.T, want ...int64) {
	t.Helper()
	b.pending.Wait()

	var got []int64
	for _, c := range b.writes {
		got = append(got, c.Len/4096)
	}
	if !slices.Equal(got, want) {
		t.Errorf("the member got writes of %v blocks, want %v", got, want)
	}
}

func TestUnalignedStreamsHaveTheRateOfAlignedOnes(t *testing.T) {
	for _, c := range []struct{ streams, depth, sectors, percent int64 }{
		{1, 1, 64, 99}, {1, 2, 64, 80}, {1, 32, 64, 90}, {1, 32, 1, 80}, {4, 8, 8, 80}, {1, 32, 128, 90},
		{1, 8, 15, 80}, {1, 16, 3, 80}, // Each eighth write begins at a block.
	} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			onMergeBench(t, func(t *testing.T, b *mergeBench) {
				const rounds = 50
				began := time.Now()

				var all sync.WaitGroup
				for stream := range c.streams {
					all.Go(func() { b.stream(63+stream<<18, c.sectors, c.depth, rounds*c.depth) })
				}
				all.Wait()

				percent := int64(100 * rounds * mergeDelay / time.Since(began))
				t.Logf("%d %% of the rate of aligned writes", percent)
				if percent < c.percent {
					t.Errorf("got %d %% of the rate of aligned writes, want at least %d %%", percent, c.percent)
				}
			})
		})
	}
}

// stream writes in order, and sends a write for each answer.
func (b *mergeBench) stream(first, size, depth, writes int64) {
	free := make(chan struct{}, depth)
	for i := range writes {
		free <- struct{}{}
		time.Sleep(time.Microsecond)

		r := sectors(block.Write, first+i*size, size, 1)
		r.Done = func(*block.Request) { <-free }
		b.m.Submit(r)
	}

	for range depth {
		free <- struct{}{}
	}
}

func TestMergedWriteNeverPassesAnotherLock(t *testing.T) {
	onMergeBench(t, func(t *testing.T, b *mergeBench) {
		b.submitRow(3, func(int64, *block.Request) {})
		read := b.submit(sectors(block.Read, 25, 1, 9))
		b.submit(sectors(block.Write, 25, 8, 4))

		b.expectWrites(t, 1, 2, 1)
		if !block.IsZero(read.Data) {
			t.Errorf("the read got %d, want the zeros from before the later write", read.Data[0])
		}
	})
}

func TestWritesOfTwoConnectionsAreNotMerged(t *testing.T) {
	onMergeBench(t, func(t *testing.T, b *mergeBench) {
		b.submitRow(6, func(i int64, r *block.Request) { r.Sender = block.Connection(1 + i/3) })
		b.expectWrites(t, 1, 2, 3)
	})
}

func TestFUAOfOneMergedWriteHoldsForAll(t *testing.T) {
	onMergeBench(t, func(t *testing.T, b *mergeBench) {
		b.submitRow(4, func(i int64, r *block.Request) { r.FUA = i == 3 })
		time.Sleep(2*mergeDelay - time.Millisecond)

		b.m.withCore(func(c *Core) {
			if q := c.reqs.head; len(q.merge.followers) != 2 || !q.fua {
				t.Errorf("got %d followers and FUA %v, want 2 and true", len(q.merge.followers), q.fua)
			}
		})
		b.expectWrites(t, 1, 3)
	})
}

func TestConfirmationOfAMergedWriteBeginsAfterItsLastArrival(t *testing.T) {
	onMergeBench(t, func(t *testing.T, b *mergeBench) {
		b.submitRow(4, func(int64, *block.Request) {})
		time.Sleep(2*mergeDelay - time.Millisecond)

		b.m.withCore(func(c *Core) {
			if got := c.reqs.head.received; got != c.arrival {
				t.Errorf("a confirmation has to cover arrival %d, want the last one, %d", got, c.arrival)
			}
		})
		b.expectWrites(t, 1, 3)
	})
}

func TestEachMergedWriteGetsTheError(t *testing.T) {
	for _, c := range []struct {
		want error
		fail func(*mergeBench)
	}{
		{block.ErrNoSpace, func(b *mergeBench) { b.set(1, func(*fakeNode) { b.failure = peer.ErrNoSpace }) }},
		{block.ErrHeld, func(b *mergeBench) { b.m.FailHeldRequests() }},
		{block.ErrEnded, func(b *mergeBench) { b.m.Close(nil) }},
	} {
		for _, after := range []time.Duration{time.Microsecond, mergeDelay / 2} { // while the head waits, and after it
			onMergeBench(t, func(t *testing.T, b *mergeBench) {
				all := b.submitRow(4, func(int64, *block.Request) {})
				time.Sleep(mergeDelay + after)
				c.fail(b)
				b.pending.Wait()

				for i, r := range all[1:] {
					if !errors.Is(r.Err, c.want) {
						t.Errorf("after %v, write %d ended with %v, want %v", after, i+1, r.Err, c.want)
					}
				}
			})
		}
	}
}

func TestMergedWritesKeepTheOrderOfAllRequests(t *testing.T) {
	onMergeBench(t, func(t *testing.T, b *mergeBench) {
		const span = 256 // sectors
		random, serial := rand.New(rand.NewPCG(1, 2)), make([]byte, 2*span*512)
		want := map[*block.Request][]byte{}

		next, writes := int64(0), 0
		for i := range 5000 {
			r := sectors(block.Write, next, 1+random.Int64N(12), byte(i))
			switch random.IntN(12) {
			case 0:
				r.Op, r.Off = block.Read, random.Int64N(span)*512
			case 1:
				r.Off = random.Int64N(span) * 512
			case 2:
				time.Sleep(time.Duration(random.Int64N(int64(8 * mergeDelay))))
			}

			if r.Op == block.Read {
				want[r] = bytes.Clone(serial[r.Off:][:r.Len])
			} else {
				copy(serial[r.Off:], r.Data)
				next = (r.Off + r.Len) / 512 % span
				writes++
			}
			b.submit(r)
		}
		b.pending.Wait()

		for r, data := range want {
			if r.Err != nil || !bytes.Equal(r.Data, data) {
				t.Fatalf("the read at %d ended with %v, want the bytes of the writes before it", r.Off, r.Err)
			}
		}
		for id, n := range b.nodes {
			if !bytes.HasPrefix(n.bytes, serial) {
				t.Errorf("member %d differs, want the bytes of a serial execution", id[0])
			}
		}
		if len(b.writes) > writes/2 {
			t.Errorf("%d writes became %d, want at most half", writes, len(b.writes))
		}
	})
}
