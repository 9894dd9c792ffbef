package corruption

import (
	"slices"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/mirror"
)

// loseInSnapshot lists some ranges for the new snapshot "a" alone, as if a replica that can read them were absent.
func (s *site) loseInSnapshot(ranges []block.Extent) *fakeSnapshot {
	s.bad = ranges
	x := s.snapshots[s.snapshot("a")]
	s.hostReads()
	s.rewrite()
	s.expect("while the replica is absent", nil, "a")

	return x
}

// replicaReturns lets a replica join that can read all of a snapshot.
func (s *site) replicaReturns(x *fakeSnapshot) {
	x.bad, s.mirror.members = nil, []mirror.MemberStatus{{Node: s.volume.Replicas[1].Node, Reached: true}}
	for range 10 {
		s.settle()
	}
}

func TestRangesOfASnapshotAreRepairedWhenAReplicaReturnsToAnotherLeader(t *testing.T) {
	withSite(t, func(s *site) {
		ranges := blocks(5, 3*reverifiedBytes/4096)
		x := s.loseInSnapshot(ranges)

		s.lead(s.Nodes[1])
		s.settle()
		time.Sleep(reverifyDelay)
		s.settle()
		s.expect("under the next leader", nil, "a")

		s.replicaReturns(x)
		s.expect("when the replica is back", nil)
		if !slices.Equal(x.repaired, ranges) {
			s.t.Errorf("%v was repaired, want %v", x.repaired, ranges)
		}
	})
}

func TestAnUnrepairedRangeIsListedAgainWhenItsGoodReplicaLeaves(t *testing.T) {
	withSite(t, func(s *site) {
		x := s.loseInSnapshot(blocks(5, 1))
		x.repairErr = block.ErrMedium
		s.replicaReturns(x)
		for range 1000 {
			s.settle()
		}
		s.expect("while the replica is back", nil)

		x.bad, s.mirror.members = blocks(5, 1), nil
		s.settle()
		s.expect("when it has left again", nil, "a")
	})
}

func TestARepairThatHasFailedIsTriedAgain(t *testing.T) {
	withSite(t, func(s *site) {
		x := s.loseInSnapshot(blocks(5, 1))
		x.repairErr = block.ErrMedium
		s.replicaReturns(x)

		x.repairErr = nil
		time.Sleep(lastRetry)
		s.settle()
		if !slices.Equal(x.repaired, blocks(5, 1)) {
			s.t.Errorf("%v was repaired, want %v", x.repaired, blocks(5, 1))
		}
	})
}

func TestASnapshotThatOnlyAnAbsentReplicaHasDelaysNoOther(t *testing.T) {
	withSite(t, func(s *site) {
		absent, present := s.snapshots[s.snapshot("absent")], s.snapshots[s.snapshot("present")]
		absent.err, absent.diffErr = block.ErrHeld, block.ErrHeld

		s.bad = blocks(5, 1)
		s.hostReads()
		for range 1000 {
			s.settle()
		}

		s.bad, present.bad = blocks(5, 2), blocks(6, 1)
		s.hostReads()
		s.expect("after the second finding", blocks(5, 2), "present")
	})
}
