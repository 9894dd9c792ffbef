package mirror_test

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/poolspace"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

const (
	mib = 1 << 20
	// The volume of a tightSite has data in its first dataBytes, except for a hole in the last block of these.
	tightVolume, dataBytes, tightPool = 32 * mib, 16 * mib, 256 * mib
)

// tightSite is a site whose node 1 has a small pool on a whole disk. Both replicas have one snapshot.
type tightSite struct {
	*site
	snapshot peer.SnapshotPoint
	original []byte // the content of the snapshot
}

func newTightSite(t *testing.T, isShare bool) *tightSite {
	disk := filepath.Join(t.TempDir(), "disk")
	if err := errors.Join(os.WriteFile(disk, nil, 0o600), os.Truncate(disk, tightPool)); err != nil {
		t.Fatal(err)
	}

	s := &tightSite{site: newSiteWith(t, catalog.Volume{Size: tightVolume, Share: isShare}, t.TempDir(), disk),
		snapshot: peer.SnapshotPoint{ID: ids.New()}, original: make([]byte, tightVolume)}
	s.random.Read(s.original[:dataBytes-4096])
	s.restore(0, dataBytes)
	s.ok(block.Do(s.m, &block.Request{Op: block.Zero, Off: dataBytes - 4096, Len: 4096}))

	for i := range s.nodes {
		s.call(i, peer.Command{Kind: peer.BeginSnapshot, Point: s.snapshot})
		s.call(i, peer.Command{Kind: peer.PersistSnapshot, Point: s.snapshot})
	}

	return s
}

// restore writes a range of the snapshot to the volume.
func (s *tightSite) restore(off, end int64) {
	for ; off < end; off += mib {
		s.request(block.Write, off, bytes.Clone(s.original[off:][:mib]))
	}
}

func (s *tightSite) overwrite(off, end int64) {
	for ; off < end; off += mib {
		data := make([]byte, min(mib, end-off))
		s.random.Read(data)
		s.request(block.Write, off, data)
	}
}

func (s *tightSite) discard(level block.Discard) (kept int64) {
	r := &block.Request{Op: block.Zero, Len: dataBytes, Discard: level}
	if err := block.Do(s.m, r); !errors.Is(err, block.ErrNoSpace) {
		s.ok(err)
	}

	return block.TotalLen(r.Extents)
}

// ask sends a command to node 1.
func (s *tightSite) ask(c peer.Command) peer.Response {
	done := make(chan struct{})
	k := &peer.Call{Command: c, Done: func(*peer.Call) { close(done) }}
	s.nodes[1].session.Session.Submit(k)
	<-done

	return k.Response
}

func (s *tightSite) freeBytes() int64 {
	response := s.ask(peer.Command{Kind: peer.EstimateRollback, Volume: s.vol.ID})
	s.ok(response.Err)

	return response.RollbackSpace.Free
}

// fill has another volume take the pool of node 1, until at most so many bytes are free.
func (s *tightSite) fill(free int64) {
	spec := peer.Spec{Volume: ids.NewVolume(), Lineage: ids.NewLineage(), Pool: s.nodes[1].place.Pool, Size: tightPool,
		Region: siteRegion}
	s.ok(s.ask(peer.Command{Kind: peer.Create, Volume: spec.Volume, Spec: spec}).Err)

	for off := int64(0); s.freeBytes() > free; off += mib { // One block takes a whole unit.
		err := s.ask(peer.Command{Kind: peer.Write, Volume: spec.Volume, Off: off, Len: 4096, Data: s.original[:4096],
			Seq: 1}).Err
		if !errors.Is(err, peer.ErrNoSpace) {
			s.ok(err)
		}
	}
}

// leave has node 1 crash and start again. Its replica is then out of sync, and others have taken its pool.
func (s *tightSite) leave(free int64) {
	s.kill(1)

	s.mu.Lock() // The mirror may be removing the member itself.
	s.vol.InSync = s.vol.Replicas[:1]
	s.mu.Unlock()
	s.takeOver(0)

	s.start(1)
	s.prune() // It waits for the maintenance after a start, so that the free space stays as it is.
	s.fill(free)
}

// useUpLogs makes snapshot points on node 1, until none of the files that were prepared for them is left.
func (s *tightSite) useUpLogs() {
	rewrite := peer.Command{Kind: peer.Write, Volume: s.vol.ID, Len: 4096, Data: s.original[:4096], Seq: 1}
	for err := error(nil); !errors.Is(err, peer.ErrNoSpace); err = s.ask(rewrite).Err {
		s.ok(err)
		s.call(1, peer.Command{Kind: peer.BeginSnapshot, Point: peer.SnapshotPoint{ID: ids.New()}})
	}
}

func (s *tightSite) prune() {
	s.call(1, peer.Command{Kind: peer.Prune, Point: s.snapshot, Len: tightVolume, Strict: true})
}

func (s *tightSite) beginCatchUp(isUnpruned bool) {
	joiner := mirror.Joiner{Place: s.nodes[1].place, Unpruned: isUnpruned,
		Accepted: []peer.EpochRange{{Lo: 1, Hi: s.epoch}}}

	// The mirror is busy until it has opened, and until the calls of the former attempt have ended.
	err := mirror.ErrBusy
	for errors.Is(err, mirror.ErrBusy) {
		s.request(block.Read, 0, make([]byte, 512))
		err = s.m.StartResync(s.t.Context(), joiner)
	}
	s.ok(err)
}

// catchUp makes attempts at the resync, as the leader does, and returns the error of the last one.
func (s *tightSite) catchUp(attempts int, isUnpruned bool) error {
	for {
		s.beginCatchUp(isUnpruned)
		err := <-s.ended

		attempts--
		if attempts == 0 || !errors.Is(err, peer.ErrNoSpace) {
			return err
		}
		if isUnpruned {
			s.prune()
		}
	}
}

// expectJoined checks that the resync has succeeded, that the replicas are equal, and that the snapshot is unchanged.
func (s *tightSite) expectJoined(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatalf("expected the replica to join, got %v with %d KiB free", err, s.freeBytes()>>10)
	}

	member, joiner := make([]byte, mib), make([]byte, mib)
	for off := int64(0); off < tightVolume; off += mib {
		s.call(0, peer.Command{Kind: peer.Read, Off: off, Len: mib, Data: member})
		s.call(1, peer.Command{Kind: peer.Read, Off: off, Len: mib, Data: joiner})
		if !bytes.Equal(member, joiner) {
			s.t.Fatalf("expected equal replicas, but they differ in MiB %d", off/mib)
		}

		s.call(1, peer.Command{Kind: peer.ReadSnapshot, Point: s.snapshot, Off: off, Len: mib, Data: joiner})
		if !bytes.Equal(joiner, s.original[off:][:mib]) {
			s.t.Fatalf("expected an unchanged snapshot, but it differs in MiB %d", off/mib)
		}
	}
}

// The seal overwrites a block whose copy-on-write finds no space.
func TestReplicaThatMissedNothingJoinsWithoutFreeSpace(t *testing.T) {
	s := newTightSite(t, false)
	s.vol.InSync = s.vol.Replicas[:1]
	s.takeOver(0)
	s.fill(0)
	s.useUpLogs()

	highest := func() peer.Seq { return s.ask(peer.Command{Kind: peer.ReadIntents, Volume: s.vol.ID}).HighestSeq }
	before := highest()
	s.expectJoined(s.catchUp(1, false))

	s.kill(1)
	s.start(1)
	if after := highest(); after <= before {
		t.Errorf("expected that the seal has durably raised the sequence number %d, got %d", before, after)
	}
}

func TestShareLeavesAbsentReplicaNoDiscardsToCatchUpWith(t *testing.T) {
	for _, level := range []block.Discard{block.DiscardNeutral, block.DiscardAll} {
		s := newTightSite(t, true)
		s.leave(0)
		s.discard(level)
		s.expectJoined(s.catchUp(1, false))
	}
}

// The share first discards a hole, and then the data in the same chunk.
func TestDiscardOfHoleLeavesAbsentReplicaNoCopyToMake(t *testing.T) {
	s := newTightSite(t, true)
	s.leave(0)
	s.useUpLogs()

	for _, off := range []int64{dataBytes - 4096, dataBytes - 8192} {
		s.ok(block.Do(s.m, &block.Request{Op: block.Zero, Off: off, Len: 4096, Discard: block.DiscardUnshared}))
	}

	s.expectJoined(s.catchUp(1, false))
}

func TestSmallResyncFitsIntoPoolThatHasOnlyItsReserve(t *testing.T) {
	s := newTightSite(t, false)
	s.leave(poolspace.HostReserve(tightPool) * 3 / 4)
	s.overwrite(0, 256<<10)
	s.overwrite(dataBytes, dataBytes+mib)

	s.expectJoined(s.catchUp(1, false))
}

func TestResyncThatDoesNotFitLeavesSpaceForHosts(t *testing.T) {
	reserve := poolspace.HostReserve(tightPool)

	for free, least := range map[int64]int64{2 * reserve: reserve, reserve: reserve / 2} {
		s := newTightSite(t, false)
		s.leave(free)
		s.overwrite(0, tightVolume)

		const inFlight = 4 * mib
		if err := s.catchUp(5, false); !errors.Is(err, peer.ErrNoSpace) || s.freeBytes() < least-inFlight {
			t.Errorf("expected ErrNoSpace with about %d of %d KiB left, got %v with %d KiB", least>>10, free>>10, err,
				s.freeBytes()>>10)
		}
	}
}

// missRollbackAfterAttack leaves node 1 with overwritten data and no free space. The member has the original again.
func (s *tightSite) missRollbackAfterAttack() {
	s.overwrite(4*mib, dataBytes)
	s.leave(0)
	s.restore(4*mib, dataBytes)
}

// The guest has booted after the rollback. Its writes come first in the volume, and fit only after a pruning.
func TestMissedRollbackFreesSpaceForLaterWrites(t *testing.T) {
	s := newTightSite(t, false)
	s.missRollbackAfterAttack()
	s.overwrite(0, 4*mib)

	s.expectJoined(s.catchUp(3, true))
}

func TestWriteThatJoinerRefusesIsCopiedByTheNextAttempt(t *testing.T) {
	s := newTightSite(t, false)
	gate := newGatedBudget()
	s.budget = gate
	s.missRollbackAfterAttack()

	s.beginCatchUp(true)
	<-gate.isAsked
	s.overwrite(dataBytes, dataBytes+mib)
	close(gate.isOpen)

	if err := <-s.ended; !errors.Is(err, peer.ErrNoSpace) {
		t.Fatalf("expected that the replica does not join without the write, got %v", err)
	}

	s.prune()
	s.expectJoined(s.catchUp(1, true))
}

func TestMissedRollbackOfDeletedDataReturnsInRounds(t *testing.T) {
	s := newTightSite(t, false)
	s.discard(block.NoDiscard)
	s.leave(poolspace.HostReserve(tightPool) * 3 / 4)
	s.restore(0, dataBytes)

	s.expectJoined(s.catchUp(10, true))
}

// gatedBudget holds the copies of a resync back until isOpen is closed.
type gatedBudget struct{ isAsked, isOpen chan struct{} }

func newGatedBudget() gatedBudget { return gatedBudget{make(chan struct{}, 1), make(chan struct{})} }

func (gatedBudget) ObserveGuestIO(*block.Request, time.Duration) {}

func (b gatedBudget) Wait(context.Context, int64) error {
	select {
	case b.isAsked <- struct{}{}:
	default:
	}
	<-b.isOpen

	return nil
}
