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

func TestReplacementJoinsWithLostBlocksOnlyAfterTheCatalogListsThem(t *testing.T) {
	leaving := []catalog.LeavingReplica{{Node: nodeID("a")}}

	for name, x := range map[string]struct {
		volume           catalog.Volume
		isCompared, want bool
	}{
		"no member leaves":       {want: true},
		"the first attempt":      {volume: catalog.Volume{Leaving: leaving, Corruption: lostBlock()}},
		"the list lags":          {volume: catalog.Volume{Leaving: leaving}, isCompared: true},
		"the list has the block": {catalog.Volume{Leaving: leaving, Corruption: lostBlock()}, true, true},
	} {
		s := keptOnB(t)
		s.c.view.MayKeepBlocks = true
		x.volume.InSync = []catalog.Place{place("a.1")}

		if got := s.c.mayPoison(&x.volume, &resync{isCompared: x.isCompared}); got != x.want {
			t.Errorf("%s: expected the permission to poison to be %t", name, x.want)
		}
	}
}

func TestEachUnreadBlockOfAJoinerGetsAllItsAttempts(t *testing.T) {
	var unread unreadBlocks

	for _, ranges := range [][]block.Extent{{{Len: 4096}}, {{Len: 8192}}} {
		for attempt := 1; attempt <= maxUnreadAttempts; attempt++ {
			unread.note(ranges)
			unread.note(nil) // This attempt has failed for another reason.

			isGivenUp := len(unread.badSectors()) > 0
			if isGivenUp != (attempt == maxUnreadAttempts) {
				t.Fatalf("expected %v to be given up only after the last attempt, got %t after %d",
					ranges, isGivenUp, attempt)
			}
		}
	}
}
