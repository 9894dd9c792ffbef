package catalog

import (
	"slices"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// purgeOthers purges more volumes than Deleted keeps. They had a replica in no pool.
func purgeOthers(s *State) *State {
	s = s.clone()
	for range MaxDeleted + 1 {
		s.recordPurge(&Volume{ID: ids.NewVolume()})
	}

	return s
}

func TestPurgeIsRememberedUntilEachPoolConfirmsOrIsRemoved(t *testing.T) {
	for name, end := range map[string]func(ids.Volume, Place) Body{
		"confirmed":    func(v ids.Volume, p Place) Body { return ConfirmPurges{[]PendingPurge{{v, p.Pool}}} },
		"pool removed": func(_ ids.Volume, p Place) Body { return ForgetPool{p.Pool} },
		"node removed": func(_ ids.Volume, p Place) Body { return RemoveNode{Node: p.Node} },
	} {
		m := newMachine(t)
		_, v := m.three()
		m.do(FinishUpgrade{To: PendingPurgesSince})
		m.do(DeleteVolume{1, v.ID, 1, 0})

		for _, p := range v.Replicas {
			if s := purgeOthers(m.s); !slices.Contains(s.Deleted, v.ID) || len(s.Deleted) != MaxDeleted+1 {
				t.Fatalf("%s: expected the volume beside the newest ones, got %d entries", name, len(s.Deleted))
			}

			m.do(end(v.ID, p))
		}

		if s := purgeOthers(m.s); slices.Contains(s.Deleted, v.ID) || len(s.PendingPurges) > 0 {
			t.Errorf("%s: expected that the purge is forgotten, got the pending ones %v", name, s.PendingPurges)
		}
	}
}

func TestPurgeBeforeTheFinishedUpgradeIsEvictedByCount(t *testing.T) {
	m := newMachine(t)
	_, v := m.three()
	m.do(FinishUpgrade{To: PendingPurgesSince - 1})
	m.do(DeleteVolume{1, v.ID, 1, 0})

	if s := purgeOthers(m.s); slices.Contains(s.Deleted, v.ID) || len(s.Deleted) != MaxDeleted ||
		s.PendingPurges != nil {
		t.Errorf("expected only the newest purges, got %d, and the pending ones %v", len(s.Deleted), s.PendingPurges)
	}
}

func TestPendingPurgesAreBounded(t *testing.T) {
	s := &State{Upgraded: PendingPurgesSince, PendingPurges: make([]PendingPurge, MaxPendingPurges)}
	s.recordPurge(&Volume{ID: ids.Volume{1}, Replicas: make([]Place, 1), Retired: make([]Place, 1)})

	if len(s.PendingPurges) != MaxPendingPurges || s.PendingPurges[MaxPendingPurges-2].Volume != (ids.Volume{1}) {
		t.Errorf("expected that both places displace the oldest entries, got %d", len(s.PendingPurges))
	}
}

func TestRestoredCatalogAwaitsNoPurge(t *testing.T) {
	m := newMachine(t)
	_, v := m.three()
	m.do(FinishUpgrade{To: PendingPurgesSince})
	m.do(DeleteVolume{1, v.ID, 1, 0})

	if s := RestoredState(m.s, ids.NewLineage(), nil, time.Time{}); s.Deleted != nil || s.PendingPurges != nil {
		t.Errorf("expected no purges, got %v and %v", s.Deleted, s.PendingPurges)
	}
}
