package sim

import (
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// TestMostRunsBeginAtTheNewestVersion counts the catalog versions in the first logs of all kinds of runs.
func TestMostRunsBeginAtTheNewestVersion(t *testing.T) {
	kinds := []Options{{}, {Spread: true}, {Following: true}, {Forcing: true}, {Idle: true}, {Rot: true},
		{ParallelAppends: true}, {PartialScans: true}, {Break: BreakAcknowledge}}

	for _, kind := range kinds {
		for _, seeds := range []uint64{24, 200} {
			runs := map[int]uint64{}
			for seed := uint64(1); seed <= seeds; seed++ {
				runs[versionInFirstLog(t, kind.with(seed))]++
			}

			if 10*runs[catalog.Version] <= 9*seeds {
				t.Errorf("%+v: expected over 90 %% of %d runs at version %d, got by version %v", kind, seeds,
					catalog.Version, runs)
			}

			for version := catalog.ScrambledLogsSince; version < catalog.Version && seeds == 200; version++ {
				if runs[version] == 0 {
					t.Errorf("%+v: expected runs that upgrade from version %d, got by version %v", kind, version, runs)
				}
			}
		}
	}
}

// versionInFirstLog returns the catalog version that a run's cluster has before it creates volumes.
func versionInFirstLog(t *testing.T, o Options) int {
	t.Helper()

	c := newCluster(o)
	for i, e := range c.nodes[0].disk.log {
		if e.cmd == nil {
			continue
		}

		_, err := c.committed.apply(uint64(i+1), e.cmd)
		if err != nil {
			t.Fatal(err)
		}
	}

	return c.committed.state.Upgraded
}
