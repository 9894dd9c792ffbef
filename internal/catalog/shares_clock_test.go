package catalog

import (
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

func TestShareClockIsResetOnlyWithoutAnExport(t *testing.T) {
	m := newMachine(t)
	nodes, _ := m.three()
	right := m.at
	m.at = right.AddDate(10, 0, 0)
	v := m.share(nodes)
	reset := ResetShareClock{Epoch: 1, Volume: v.ID, To: right}

	m.fails(ErrUnfinished, reset)
	m.do(FinishUpgrade{To: Version})
	m.s.Shares = map[ids.Volume]ShareExport{v.ID: {Volume: v.ID}}
	m.fails(ErrInUse, reset)

	m.do(UnexportShare{Epoch: 1, Volume: v.ID})
	earlier := Snapshot{Volume: v.ID, Lineage: m.s.Lineage, Index: m.s.Index,
		Files: &TreeImageLocation{Clock: m.at.UnixNano()}}
	m.do(reset)

	if got := time.Unix(0, m.s.Trees[v.ID].Clock()); got.Sub(right).Abs() > time.Second {
		t.Errorf("expected the share's clock at %v, got %v", right, got)
	}
	if !m.s.WasForcedSince(earlier) {
		t.Error("expected the times in an earlier snapshot to count for nothing, but they count")
	}

	m.s.Snapshots = map[ids.Volume][]Snapshot{v.ID: {earlier}}
	if got := m.s.newestTreeImageTime(v.ID); got != 0 {
		t.Errorf("expected a rollback not to return to the time of an earlier snapshot, got %v", time.Unix(0, got))
	}
}
