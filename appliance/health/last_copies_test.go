package health

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/erasure/lastcopy"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

func (s *site) snapshotOnlyOnB() {
	v := s.volume("vm1", InSync, Unreachable)
	s.State.Snapshots[v.ID] = []catalog.Snapshot{{ID: ids.ID{1}, Volume: v.ID, Name: "monday",
		CompleteIn: []ids.Pool{s.pool(1).ID}}}
}

// loseBlock makes a block of a volume unreadable, after its replica on b has left the in-sync set.
func (s *site) loseBlock(v *Volume) catalog.Volume {
	listed := s.State.Volumes[v.ID]
	listed.Corruption = &catalog.Corruption{Unreadable: []block.Extent{{Len: 4096}}}
	v.Corruption.Live.Corruption, s.State.Volumes[v.ID] = *listed.Corruption, listed

	return listed
}

func lastCopyStates() []troubled {
	return []troubled{
		{"a missing disk with a last snapshot", func(s *site) {
			s.snapshotOnlyOnB()
			s.pool(1).State = PoolAbsent
		}},
		{"an offline node with a last snapshot", func(s *site) {
			s.snapshotOnlyOnB()
			s.node(1).State, s.node(1).Machine = Dead, nil
		}},
		{"a missing disk with a lost block", func(s *site) {
			s.loseBlock(s.volume("vm1", InSync, Unreachable))
			s.pool(1).State = PoolAbsent
		}},
		{"a replaced replica with a lost block", func(s *site) {
			v := s.loseBlock(s.volume("vm1", InSync))
			v.Retired = []catalog.Place{{Node: s.node(1).ID, Pool: s.pool(1).ID}}
			s.State.Volumes[v.ID] = v
			s.Controller.Epoch, s.Controller.Volumes = 1, []controller.VolumeStatus{{Volume: v.ID, Kept: v.Retired}}
		}},
		{"a reinstated replica with a lost block", func(s *site) {
			v := s.loseBlock(s.volume("vm1", InSync, Stale))
			stuck := controller.SyncProblem{Node: s.node(1).ID, Cause: controller.CauseUnreadable, Err: "no replica " +
				"can read 4096 bytes"}
			status := controller.VolumeStatus{Volume: v.ID, SyncProblems: []controller.SyncProblem{stuck}}
			s.Controller.Epoch, s.Controller.Volumes = 1, []controller.VolumeStatus{status}
		}},
	}
}

func TestFirstAdviceIsToBringALastCopyBack(t *testing.T) {
	expected := []string{"Bring this disk back before you replace it", "Start it again", "Bring the missing disk back",
		"A replaced replica may have that data", "A replica that is out of sync may have that data"}

	for i, advice := range expected {
		s, state := newSite(), lastCopyStates()[i]
		state.change(s)

		if first := s.judged(t, state.name).Problems[0]; !strings.HasPrefix(first.Do, advice) {
			t.Errorf("%s: expected the advice %q, got %q", state.name, advice, first.Do)
		}
	}
}

func TestRejoinedMemberMayHaveTheLostBlockOfASnapshotUntilItIsScrubbed(t *testing.T) {
	for _, isDue := range []bool{false, true} {
		s := newSite()
		v := s.State.Volumes[s.volume("vm1", InSync, InSync).ID]
		v.ScrubDue = isDue
		s.State.Volumes[v.ID] = v
		s.State.Snapshots[v.ID] = []catalog.Snapshot{{ID: ids.ID{1}, Volume: v.ID, Name: "monday",
			CompleteIn: []ids.Pool{s.pool(0).ID, s.pool(1).ID},
			Corruption: &catalog.Corruption{Unreadable: []block.Extent{{Len: 4096}}}}}

		copies := s.facts().LastCopies(lastcopy.Scope{Node: s.node(1).ID})
		if isNamed := len(copies) == 1 && copies[0].Kind == lastcopy.Blocks; isNamed != isDue {
			t.Errorf("scrub due: %t; expected the block to be named only then, got %+v", isDue, copies)
		}
	}
}

func TestReusableReplicaDoesNotHoldUpTheRebuild(t *testing.T) {
	s := newSite()
	lastCopyStates()[3].change(s)
	s.Controller.Volumes[0].Reusable = s.Controller.Volumes[0].Kept
	s.pool(1).Free = 0

	nodes := s.facts().NodesWithSpace(s.Volumes[0])
	if len(nodes) != 1 || nodes[0] != "b" {
		t.Errorf("expected that b gets the new replica, got %v", nodes)
	}
}

func TestStatusReportsThatAnUnusableKeptReplicaHoldsUpTheRebuild(t *testing.T) {
	s := newSite()
	lastCopyStates()[3].change(s)

	v := s.State.Volumes[s.Volumes[0].ID]
	v.Wanted, s.Volumes[0].Wanted = 2, 2
	s.State.Volumes[v.ID] = v

	nodes := s.facts().NodesWithSpace(s.Volumes[0])
	if len(nodes) > 0 {
		t.Errorf("expected no node for a new replica, got %v", nodes)
	}

	var got []string
	for _, p := range s.judged(t, "a kept replica in the way").Problems {
		if strings.Contains(p.Text, "degraded until") && p.Command == "pmsapp pool leftover delete vm1 --node b" {
			return
		}

		got = append(got, p.Text+" "+p.Todo())
	}

	t.Errorf("expected a problem that names the kept replica and its deletion, got %q", got)
}
