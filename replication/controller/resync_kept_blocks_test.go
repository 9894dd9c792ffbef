package controller

import (
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// afterUnkeptBlock returns a script in which the resync of b has just named a block that has to be kept.
func afterUnkeptBlock(t *testing.T, prepare func(*script)) (*script, *resync) {
	s := keptOnB(t)
	s.w.view.MayKeepBlocks = true
	addReplicaOnB(s)
	s.runAll("work; wait 2s; work")
	prepare(s)

	tv := &s.w.view.Volumes[0]
	s.step(ResyncEnded{Volume: tv.ID, Node: nodeID("b"), Epoch: s.c.current.epoch, Err: mirror.ErrUnreadable,
		Status: mirror.ResyncStatus{Done: tv.Size, Total: tv.Size, Unkept: []block.Extent{{Len: 4096}}}})

	return s, s.c.current.vols[tv.ID].resyncOf(nodeID("b"))
}

func TestResyncWaitsUntilItsKeptBlocksAreDurableAndListed(t *testing.T) {
	s, rs := afterUnkeptBlock(t, func(*script) {})

	var kinds []peer.Kind
	for len(s.cmds) > 0 {
		e := next(s, &s.cmds).(Command)
		if e.C.Point.ID == rs.keep.point {
			kinds = append(kinds, e.C.Kind)
		}

		answer := s.execute(e)
		s.step(CommandDone{ID: e.ID, Answer: answer, Err: answer.Err})
	}

	s.runAll("wait 2m")

	want := []peer.Kind{peer.BeginSnapshot, peer.PersistSnapshot}
	if !slices.Equal(kinds, want) || len(s.props) != 1 || rs.running {
		t.Errorf("expected the commands %v, one proposal and no attempt yet, got %v:\n%s", want, kinds, &s.out)
	}
}

func TestResyncIsTriedAgainIfItsBlocksCannotBeKept(t *testing.T) {
	s, rs := afterUnkeptBlock(t, func(s *script) {
		s.w.view.Snapshots = map[ids.Volume][]catalog.Snapshot{
			volumeID("v"): make([]catalog.Snapshot, catalog.MaxSnapshots)}
	})

	if !rs.keep.point.IsZero() || rs.keep.err == "" || rs.retry.next == 0 {
		t.Errorf("expected a reason and a further attempt, got %+v:\n%s", rs, &s.out)
	}
}
