package mirror

import (
	"bytes"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

const discardSize = 32 << 20

// discardBench is a mirror of two members that have only ones.
type discardBench struct {
	*fakeCluster
	m             *Mirror
	spaceRequests int
}

func newDiscardBench(t *testing.T) *discardBench {
	b := &discardBench{fakeCluster: newCluster(discardSize, 2, 2)}
	for _, n := range b.nodes {
		n.bytes = bytes.Repeat([]byte{1}, discardSize)
	}

	cfg := b.config(t)
	cfg.RequestSpace = func(ids.Node) { b.spaceRequests++ }

	var err error
	if b.m, err = Open(t.Context(), cfg); err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() { b.m.Close(nil) })
	return b
}

// objects makes a node answer each query up to some level with one extent.
func (b *discardBench) objects(i int, upTo block.Discard, x peer.Extent) {
	b.set(i, func(n *fakeNode) {
		n.intercept = func(k *peer.Call) bool {
			if k.Discard != block.NoDiscard && k.Discard <= upTo {
				k.Extents = []peer.Extent{x}
			}
			return k.Discard != block.NoDiscard
		}
	})
}

func (b *discardBench) discard(level block.Discard, off, n int64) *block.Request {
	done := make(chan struct{})
	r := &block.Request{Op: block.Zero, Off: off, Len: n, Discard: level, Done: func(*block.Request) { close(done) }}

	b.m.Submit(r)
	<-done
	return r
}

// expectData checks that exactly some extents still have their data, on both members.
func (b *discardBench) expectData(t *testing.T, kept ...block.Extent) {
	t.Helper()
	want := make([]byte, discardSize)
	for _, x := range kept {
		copy(want[x.Off:], bytes.Repeat([]byte{1}, int(x.Len)))
	}

	for id, n := range b.nodes {
		if !bytes.Equal(n.bytes, want) {
			t.Errorf("member %d has other bytes, want data only in %v", id[0], kept)
		}
	}
}

func TestDiscardLeavesOutOnAllMembersWhatOneCannotAfford(t *testing.T) {
	first, second := block.Extent{Off: 16 << 10, Len: 5 << 20}, block.Extent{Off: 20 << 20, Len: 16 << 10}
	for level, want := range map[block.Discard]struct {
		kept []block.Extent
		err  error
	}{
		block.DiscardUnshared: {[]block.Extent{first, second}, nil},
		block.DiscardNeutral:  {[]block.Extent{second}, nil},
		block.DiscardAll:      {[]block.Extent{second}, block.ErrNoSpace},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newDiscardBench(t)
			b.objects(1, block.DiscardUnshared, first)
			b.objects(2, block.DiscardAll, second)

			r := b.discard(level, 0, discardSize)
			if !errors.Is(r.Err, want.err) || !slices.Equal(r.Extents, want.kept) {
				t.Errorf("level %d: got %v and kept %v, want %v and %v", level, r.Err, r.Extents, want.err, want.kept)
			}
			b.expectData(t, want.kept...)
		})
	}
}

func TestDiscardNeverAsksForSpace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newDiscardBench(t)
		for _, n := range b.nodes {
			n.intercept = func(k *peer.Call) bool {
				if k.Kind == peer.Zero {
					k.Err = peer.ErrNoSpace
				}
				return k.Kind == peer.Zero || k.Discard != block.NoDiscard
			}
		}

		r := b.discard(block.DiscardAll, 0, 4096)
		synctest.Wait()

		if !errors.Is(r.Err, block.ErrNoSpace) || b.spaceRequests > 0 {
			t.Errorf("got %v after %d requests for space, want ErrNoSpace without any", r.Err, b.spaceRequests)
		}
	})
}

func TestDiscardsWithCopiesTakeTurnsWithoutTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const each, delay = maxDiscardCopies, 4 * time.Second
		b := newDiscardBench(t)
		for i := 1; i <= 2; i++ {
			b.objects(i, block.DiscardUnshared, peer.Extent{Len: discardSize})
			b.set(i, func(n *fakeNode) { n.delay = delay })
		}

		began := time.Now()
		var all sync.WaitGroup
		for off := int64(0); off < discardSize; off += each {
			all.Go(func() {
				if err := b.discard(block.DiscardAll, off, each).Err; err != nil {
					t.Errorf("the discard at %d ended with %v, want it to wait for its turn", off, err)
				}
			})
		}
		all.Wait()

		if took, least := time.Since(began), 2*delay*discardSize/each; took < least {
			t.Errorf("the discards took %v, want at least %v, one after the other", took, least)
		}
		b.expectData(t)
	})
}

func TestDeferrableDiscardStopsAtNewSnapshotPoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newDiscardBench(t)
		for i := 1; i <= 2; i++ {
			b.objects(i, block.NoDiscard, peer.Extent{})
		}

		synctest.Wait()
		b.set(2, func(n *fakeNode) { n.delay = time.Millisecond })
		time.AfterFunc(time.Microsecond, func() { b.m.withCore((*Core).releaseWrites) })

		if err := b.discard(block.DiscardUnshared, 0, discardSize).Err; !errors.Is(err, block.ErrNoSpace) {
			t.Errorf("got %v, want ErrNoSpace, because the answers are out of date", err)
		}
		b.expectData(t, block.Extent{Len: discardSize})
	})
}
