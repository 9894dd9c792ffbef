package daemons

import (
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

func TestStorageKeepsItsSizeWhileANodeIsAway(t *testing.T) {
	t.Parallel()

	s := testsite.New(t, testsite.Options{Nodes: 3, Witness: true})
	s.Must(s.Kill(1 - s.Index(s.AwaitHealthy().Leader)))
	s.AwaitStatus("the node's absence", func(st api.Status) bool { return testsite.HasAlert(st, "node-away") })

	for replicas, hasSize := range map[int]bool{2: true, 3: false} {
		got, err := s.Client().Capacity(s.Ctx, replicas)
		s.Must(err)

		if (got.Size > 0) != hasSize || got.Replicas != replicas {
			t.Errorf("%d replicas: expected a size: %v, got %+v", replicas, hasSize, got)
		}
	}
}

func TestDegradedVolumeMustFitIntoThePoolThatIsAway(t *testing.T) {
	t.Parallel()

	s := testsite.New(t, testsite.Options{Nodes: 3, Witness: true})
	away := 1 - s.Index(s.AwaitHealthy().Leader)
	s.Run("pool set "+s.Nodes[away].Config.Name+" --size 400M", s.Nodes[away].Config.Pools[0])
	s.Insist("volume create first --size 16M")

	s.Must(s.Kill(away))
	s.AwaitStatus("the node's absence", func(st api.Status) bool { return testsite.HasAlert(st, "node-away") })

	s.Refuses("cannot provision so much", "volume create large --size 4G")
	s.Insist("volume create small --size 16M")
	s.Insist("volume create large --size 4G --over-subscribe")
}
