package recovery

import (
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// TestRecommend: the recommended replica lacks nothing that another replica has which can be adopted. If no replica is
// certain to be that good, none is recommended.
func TestRecommend(t *testing.T) {
	place := func(n byte) catalog.Place { return catalog.Place{Node: ids.Node{15: n}, Pool: ids.Pool{15: n}} }
	at := func(minute int) time.Time { return time.Date(2026, 5, 1, 12, minute, 0, 0, time.UTC) }
	away := func(n byte) controller.ForceCandidate {
		return controller.ForceCandidate{Place: place(n), InSync: true, Why: "its node or pool cannot be reached"}
	}
	left := func(n byte, epoch peer.Epoch, minute int, seq peer.Seq) controller.ForceCandidate {
		return controller.ForceCandidate{Place: place(n), Fenced: true, Seq: seq, Behind: catalog.StaleReplica{
			Synced: true, Epoch: epoch,
			Time: at(minute)}}
	}
	with := func(k controller.ForceCandidate, change func(*controller.ForceCandidate)) controller.ForceCandidate {
		change(&k)
		return k
	}
	copying := func(k *controller.ForceCandidate) { k.Behind.Copying = true }
	reverted := func(k *controller.ForceCandidate) { k.Reverted = true }
	restored := func(n byte, change func(*controller.ForceCandidate)) controller.ForceCandidate {
		return with(controller.ForceCandidate{Place: place(n), Fenced: true, Restored: true}, change)
	}
	as := func(*controller.ForceCandidate) {}
	for _, c := range []struct {
		what string
		all  []controller.ForceCandidate
		best int
		text string
	}{
		{"the only one", []controller.ForceCandidate{away(1), left(2, 3, 0, 5)}, 1,
			"bring node1 back, which may have later writes. If that is impossible, take the one on node2"},
		{"a later epoch, whatever the clocks say", []controller.ForceCandidate{left(1, 3, 30, 5), left(2, 4, 0, 9),
			away(3)},
			1,
			"left the in-sync set last"},
		{"a later moment of one epoch", []controller.ForceCandidate{left(1, 3, 30, 9), left(2, 3, 0, 5), away(3)}, 0,
			"left the in-sync set last"},
		{"the clocks and the marks disagree", []controller.ForceCandidate{left(1, 3, 30, 5), left(2, 3, 0, 9), away(3)},
			-1,
			"None is surely the best"},
		{"one is partly overwritten", []controller.ForceCandidate{left(1, 2, 0, 5), with(left(2, 4, 0, 9), copying)}, 0,
			"a copy of one moment"},
		{"both are", []controller.ForceCandidate{with(left(1, 2, 0, 5), copying), with(left(2, 4, 0, 9), copying)}, -1,
			"backups"},
		{"the newer was put back", []controller.ForceCandidate{left(1, 2, 0, 5), with(left(2, 4, 0, 9), reverted)}, -1,
			"None is surely the best"},
		{"the older was put back", []controller.ForceCandidate{with(left(1, 2, 0, 5), reverted), left(2, 4, 0, 9)}, 1,
			"node2"},
		{"a member and one that had left", []controller.ForceCandidate{with(left(1, 2, 0, 5),
			func(k *controller.ForceCandidate) { k.InSync = true }), left(2, 4, 0, 9)}, 0, "in sync"},
		{"nothing is there", []controller.ForceCandidate{away(1), away(2)}, -1, "None can be adopted now"},
		{"restored, alone", []controller.ForceCandidate{restored(1, as)}, 0, "no other"},
		{"restored, and nothing on record", []controller.ForceCandidate{restored(1, as), restored(2, as)}, -1,
			"None is surely the best"},
		{"restored, one is on record as behind", []controller.ForceCandidate{restored(1,
			func(k *controller.ForceCandidate) { k.DisputedBy = []catalog.Place{place(2)} }), restored(2, as)}, 1,
			"on record"},
		{"restored, in sync to the end", []controller.ForceCandidate{restored(1,
			func(k *controller.ForceCandidate) { k.InSyncWith = []catalog.Place{place(2)} }), restored(2, as)}, 0,
			"on record"},
		{"restored, one more is on record", []controller.ForceCandidate{restored(1,
			func(k *controller.ForceCandidate) { k.Missing = []catalog.Place{place(3)} })}, -1,
			"None can be recommended"},
	} {
		best, why := recommendReplica(c.all, func(p catalog.Place) string {
			return "node" +
				string('0'+rune(p.Node[15]))
		})
		if best != c.best || !strings.Contains(why, c.text) {
			t.Errorf("%s: %d, %s", c.what, best, why)
		}
	}
}

func TestPreviewPromisesOnlyRollbackThatCanResume(t *testing.T) {
	for _, c := range []struct {
		isForeign bool
		outcome   controller.RollbackOutcome
		want      string
	}{
		{true, controller.RollbackResumes, "is repeated"},
		{true, controller.RollbackDropped, "before the rollback began"},
		{true, controller.RollbackHalfDone, "a mixture of two states"},
		{false, controller.RollbackHalfDone, "a mixture of two states"},
	} {
		v := catalog.Volume{Foreign: c.isForeign, Rollback: &catalog.Rollback{}}

		got := describeOverwrite(v, controller.ForceCandidate{Rollback: c.outcome}, false)
		if !strings.Contains(got, c.want) {
			t.Errorf("outcome %d: expected %q, got %q", c.outcome, c.want, got)
		}
	}
}

func TestPreviewNamesUnfinishedResyncOnlyIfThereWasOne(t *testing.T) {
	left := time.Unix(1e9, 0)

	for _, isForeign := range []bool{false, true} {
		for _, isCopying := range []bool{false, true} {
			k := controller.ForceCandidate{Restored: isForeign, Rollback: controller.RollbackHalfDone,
				Behind: catalog.StaleReplica{Pool: ids.Pool{1}, Synced: true, Time: left, Copying: isCopying}}
			r := api.ForceReplica{Left: left, Incomplete: true}

			got := describeLoss(&catalog.State{}, catalog.Volume{Foreign: isForeign}, k, r)
			if strings.Contains(got, "A resync to it was begun and did not end") != isCopying {
				t.Errorf("forced quorum %v: expected that a resync is named: %v; got %q", isForeign, isCopying, got)
			}
		}
	}
}
