package health

import (
	"slices"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

func TestWarnsOfDataInMemoryThatNoDiskHas(t *testing.T) {
	snapshotOnlyIn := func(pool int, lock time.Duration) func(*site) {
		return func(s *site) {
			s.volume("vm1", InSync, InSync)
			v, _ := s.State.VolumeNamed("vm1")
			s.State.Snapshots = map[ids.Volume][]catalog.Snapshot{v.ID: {
				{Name: "monday", CompleteIn: []ids.Pool{s.pool(pool).ID}, LockedUntil: s.Now.Add(lock)}}}
		}
	}

	for name, c := range map[string]struct {
		prepare func(*site)
		want    []string
	}{
		"the only replica":          {func(s *site) { s.volume("vm1", InSync) }, []string{"vm1"}},
		"one of two replicas":       {func(s *site) { s.volume("vm1", InSync, InSync) }, nil},
		"an empty pool":             {func(*site) {}, nil},
		"a locked snapshot":         {snapshotOnlyIn(0, time.Hour), []string{"vm1@monday"}},
		"a lock that has ended":     {snapshotOnlyIn(0, -time.Hour), nil},
		"a locked snapshot on disk": {snapshotOnlyIn(1, time.Hour), nil},
	} {
		s := newSite()
		s.pool(0).IsInMemory = true
		c.prepare(s)

		var got []string
		for _, w := range copiesOnlyInMemory(s.Facts) {
			got = append(got, w.Args.(warning.Volumes).First...)
		}

		if !slices.Equal(got, c.want) {
			t.Errorf("%s: expected a warning of %q, got %q", name, c.want, got)
		}
	}
}
