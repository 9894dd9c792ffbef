package mirror_test

import (
	"bytes"
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

const scattered = 60 // writes while a node is down

// TestResyncCost: after scattered writes of 4 KiB, a resync sends at most twice their bytes to or from each node, and
// reads at most 32 times their bytes from each disk. Only a node that was killed has its active regions read in full.
func TestResyncCost(t *testing.T) {
	for name, c := range map[string]struct {
		leave, meanwhile func(*site)
		wholeRegions     int64
	}{
		"an idle node is killed": {leave: func(s *site) { s.handOver(0); s.kill(1) }},
		"a busy node stops":      {leave: func(s *site) { s.stop(1) }},
		"a busy node is killed":  {leave: func(s *site) { s.kill(1) }, wholeRegions: 4},
		"the serving node stops": {leave: func(s *site) { s.handOver(1); s.scatter(4); s.handOver(0); s.stop(1) }},
		"the other node is killed, too": {leave: func(s *site) { s.stop(1) }, meanwhile: func(s *site) {
			s.handOver(0)
			s.m.Close(nil)
			s.kill(0)
			s.start(0)
			s.takeOver(0)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.scatter(4)
			c.leave(s)
			s.scatter(scattered)
			if c.meanwhile != nil {
				c.meanwhile(s)
			}
			s.start(1)
			s.beginResync(false)
			s.ok(<-s.ended)
			const written = scattered * 4096
			for i, n := range s.nodes { // either of them may be the one that the server reaches by the network
				sent, read := n.sent.Load(), n.read.Load()
				t.Logf("node %d: %.2f x sent, %.1f x read", i, float64(sent)/written, float64(read)/written)
				if sent > 2*written || read > 32*written+c.wholeRegions*(siteRegion+256<<10) {
					t.Errorf("node %d: %d bytes were sent and %d read, for %d that were written", i, sent, read,
						written)
				}
			}
			s.wantEqual()
		})
	}
}

// TestDenseResync: writes that lie close together are compared in whole chunks, and only their blocks are sent.
func TestDenseResync(t *testing.T) {
	const writes, apart = 32, 64 << 10
	s := newSite(t)
	s.stop(1)
	for i := range int64(writes) {
		s.request(block.Write, i*apart, bytes.Repeat([]byte{1}, 4096))
		s.written = append(s.written, i*apart)
	}
	s.start(1)
	s.beginResync(false)
	s.ok(<-s.ended)
	n := s.nodes[0]
	if d, sent, read := n.digests.Load(), n.sent.Load(), n.read.Load(); d > writes*apart/(256<<10)+1 ||
		sent > 2*writes*4096 || read > 32*writes*4096 {
		t.Errorf("%d commands have asked for digests; %d bytes were sent, and %d read", d, sent, read)
	}
	s.wantEqual()
}

// TestReconcileCost: a reconciliation sends at most a hundredth of the active regions, and still finds a write that
// only one member has.
func TestReconcileCost(t *testing.T) {
	const regions = 8
	s := newSite(t)
	s.scatter(regions)
	s.m.Close(nil)
	s.call(1, peer.Command{Kind: peer.Write, Off: s.written[3], Len: 4096, Data: bytes.Repeat([]byte{7}, 4096), Seq: 1})
	s.kill(0)
	s.start(0)
	s.resetCounts()
	s.takeOver(0)
	for _, off := range s.written {
		s.request(block.Read, off, make([]byte, 4096))
	}
	sent := s.nodes[0].sent.Load() + s.nodes[1].sent.Load() - regions*4096 // as if a third node served
	t.Logf("%.4f x sent", float64(sent)/(regions*siteRegion))
	if sent > regions*siteRegion/100 {
		t.Errorf("%d bytes were sent for %d regions", sent, regions)
	}
	s.wantEqual()
}

// TestFullCopyHasNoDigests: a copy to an empty replica has nothing to compare.
func TestFullCopyHasNoDigests(t *testing.T) {
	s := newSite(t)
	s.stop(1)
	s.scatter(5)
	s.start(1)
	s.provision(1, peer.Reset)
	s.beginResync(true)
	s.ok(<-s.ended)
	if n := s.nodes[0].digests.Load() + s.nodes[1].digests.Load(); n > 0 {
		t.Errorf("%d commands have asked for digests", n)
	}
	s.wantEqual()
}

func TestResyncCountsNoHolesAsProgress(t *testing.T) {
	const writes, chunk = 5, 256 << 10

	for name, isEmpty := range map[string]bool{"a new replica": true, "a replica that was away": false} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.stop(1)
			s.scatter(writes)
			s.start(1)
			if isEmpty {
				s.provision(1, peer.Reset)
			}

			s.beginResync(isEmpty)
			s.ok(<-s.ended)

			if got := s.resynced; got.Total <= 0 || got.Total > writes*chunk || got.Done != got.Total {
				t.Errorf("expected all of at most %d bytes, got %d of %d", writes*chunk, got.Done, got.Total)
			}
		})
	}
}

// fewChunks is a budget that allows a number of chunks, and then no more.
type fewChunks struct{ left atomic.Int64 }

func (*fewChunks) ObserveGuestIO(*block.Request, time.Duration) {}

func (b *fewChunks) Wait(ctx context.Context, _ int64) error {
	if b.left.Add(-1) < 0 {
		<-ctx.Done()
	}
	return ctx.Err()
}

// countedBudget allows everything, and counts the bytes.
type countedBudget struct{ bytes atomic.Int64 }

func (*countedBudget) ObserveGuestIO(*block.Request, time.Duration) {}

func (b *countedBudget) Wait(_ context.Context, n int64) error {
	b.bytes.Add(n)

	return nil
}

func TestHolesInRegionsOfKilledNodeTakeNoBudget(t *testing.T) {
	const regions = 8
	s, budget := newSite(t), new(countedBudget)
	s.budget = budget
	s.handOver(0)

	s.scatter(regions)
	s.kill(1)
	s.scatter(1)
	s.start(1)
	s.beginResync(false)
	s.ok(<-s.ended)

	if got := budget.bytes.Load(); got > regions*siteRegion/4 {
		t.Errorf("expected the budget to pay for the few chunks with data, got %d bytes for %d regions", got, regions)
	}
	s.wantEqual()
}

// TestInterruptedResync: a resync goes on from its checkpoint after a hand-over, and after both nodes were killed.
func TestInterruptedResync(t *testing.T) {
	const before = 2 * scattered / 3 // blocks that the first attempt copies
	for name, interrupt := range map[string]func(*site){
		"a hand-over": func(s *site) { s.handOver(1) },
		"both nodes are killed": func(s *site) {
			s.m.Close(mirror.ErrStopped)
			for i := range s.nodes {
				s.kill(i)
				s.start(i)
			}
			s.takeOver(0)
		},
	} {
		t.Run(name, func(t *testing.T) {
			s, budget := newSite(t), new(fewChunks)
			s.stop(1)
			s.scatter(scattered)
			budget.left.Store(before)
			s.budget = budget
			s.handOver(0)
			s.start(1)
			s.beginResync(false)
			for n := 0; n < before-1; {
				n += <-s.nodes[0].dropped
			}
			s.budget = nil
			interrupt(s)
			if err := <-s.ended; !errors.Is(err, mirror.ErrStopped) {
				t.Fatalf("the first attempt has ended with %v", err)
			}
			s.beginResync(false)
			s.ok(<-s.ended)
			// One region may have been active on the joiner.
			if n := s.nodes[1].digests.Load(); n > scattered-before+1+17 {
				t.Errorf("%d ranges were compared, although %d of %d had been copied", n, before, scattered)
			}
			s.wantEqual()
		})
	}
}
