package catalog

import (
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// markedVolume has a served volume with two members, whose progress mark is 5.
type markedVolume struct {
	*machine
	id            ids.Volume
	first, second Place
}

func newMarkedVolume(t *testing.T) markedVolume {
	m := newMachine(t)
	_, v := m.three()
	m.do(FinishUpgrade{Version})
	m.do(RecordServed{Epoch: 1, Volumes: []VolumeVersion{{Volume: v.ID, Version: 1}}})

	s := markedVolume{m, v.ID, v.Replicas[0], v.Replicas[1]}
	s.do(s.progress(5))
	s.expectMark("the first command", 5)

	return s
}

func (s markedVolume) volume() *Volume { return new(s.s.Volumes[s.id]) }

// progress returns the command that a leader would propose in the present state.
func (s markedVolume) progress(seq uint64) RecordProgress {
	return RecordProgress{Epoch: s.s.Epoch, Volumes: []VolumeProgress{{s.id, s.volume().Version, seq}}}
}

func (s markedVolume) removeSecond() RemoveMember {
	return RemoveMember{Epoch: 1, Volume: s.id, Version: s.volume().Version, Node: s.second.Node}
}

func (s markedVolume) expectMark(after string, want uint64) {
	s.t.Helper()

	if got := s.volume().ProgressMark; got != want {
		s.t.Errorf("expected the mark %d after %s, got %d", want, after, got)
	}
}

func TestProgressMarkRisesOnlyForThePresentMembers(t *testing.T) {
	s := newMarkedVolume(t)

	s.do(s.progress(3))
	s.expectMark("a lower number", 5)

	late := s.progress(9)
	s.do(s.removeSecond())
	s.do(late)
	s.expectMark("a number about a former in-sync set", 5)

	s.do(s.progress(9))
	s.expectMark("a higher number", 9)

	late = s.progress(12)
	s.do(TakeOver{s.first.Node, 2})
	s.fails(ErrEpoch, late)
}

func TestReplicaKeepsTheMarkWithWhichItLeftUntilItsResync(t *testing.T) {
	s := newMarkedVolume(t)
	s.do(s.removeSecond())
	s.do(s.progress(9))

	member, absent := s.volume().ProgressMarkOf(s.first.Pool), s.volume().ProgressMarkOf(s.second.Pool)
	if member != 9 || absent != 5 {
		t.Errorf("expected the mark 9 for the member and 5 for the absent replica, got %d and %d", member, absent)
	}

	s.do(BeginCopy{Epoch: 1, Volume: s.id, Pool: s.second.Pool})
	if got := s.volume().ProgressMarkOf(s.second.Pool); got != 0 {
		t.Errorf("expected no mark for a replica that may have been recreated, got %d", got)
	}
}

func TestProgressMarkNeverPassesAnEligibleReplica(t *testing.T) {
	s := newMarkedVolume(t)
	s.do(RemoveIdleMember{Removal: s.removeSecond(), MinSeq: 7})

	s.do(s.progress(9))
	s.expectMark("a write that the eligible replica lacks", 7)

	s.do(EndEligibility{1, []ServedSet{{Volume: s.id, Members: []ids.Pool{s.first.Pool}}}})
	s.do(s.progress(9))
	s.expectMark("the end of the eligibility", 9)
}

func TestProgressMarkEndsWithItsLineage(t *testing.T) {
	for name, before := range map[string]func(*State) *State{
		"a force": func(s *State) *State { return s },
		"a force after a restore": func(s *State) *State {
			return RestoredState(s, ids.NewLineage(), s.Admin, newMachine(t).at)
		},
		"a force after a forced quorum": func(s *State) *State {
			return ForcedQuorumState(s, ids.NewLineage(), s.Keys, newMachine(t).at)
		},
	} {
		s := newMarkedVolume(t)
		s.s = before(s.s)

		v, late := s.volume(), s.progress(9)
		s.do(ForceVolume{Epoch: s.s.Epoch, Volume: v.ID, Version: v.Version, Place: s.second, From: v.Lineage,
			Lineage: ids.NewLineage()})
		s.do(late)
		s.expectMark(name, 0)
	}
}

func TestProgressMarksWaitForTheFinishedUpgrade(t *testing.T) {
	m := newMachine(t)
	_, v := m.three()
	m.do(FinishUpgrade{ProgressMarksSince - 1})

	_, err := m.try(Command{Body: RecordProgress{Epoch: 1, Volumes: []VolumeProgress{{v.ID, 1, 5}}}})
	if err == nil || m.s.View().MayMarkProgress {
		t.Errorf("expected no marks while the former release may come back, got the error %v", err)
	}
}
