package fullpool

import (
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/agedsite"
)

// powerOff cuts the power of a node, and waits until the other one serves a volume alone.
func (s *site) powerOff(node int, volume string) {
	s.CutPower(node)
	s.WaitStatus(volume+" to be served by one replica", func(status api.Status) bool {
		return slices.ContainsFunc(status.Volumes, func(v api.Volume) bool {
			return v.Name == volume && v.Served && agedsite.IsDegraded(v)
		})
	})
}

// The deleted data takes space twice until the replica is pruned. After the restart, its pool has only the reserve for
// hosts left.
func TestReplicaThatMissedRollbackCatchesUpInAlmostFullPool(t *testing.T) {
	t.Parallel()
	s := newSite(t, agedsite.Options{})

	const size = 24 * mib
	s.CreateVolume("vm", size)
	s.Must(s.Write("vm", 0, size))
	s.Snapshot("vm", "monday", "")
	s.Must(s.Discard("vm", 0, size))

	s.CreateVolume("filler", 128*mib)
	for offset := int64(0); s.percent() < 91; offset += mib {
		s.Must(s.Write("filler", offset, mib))
	}

	s.powerOff(agedsite.Node1, "vm")
	s.Run("snapshot rollback vm monday --discard-current --yes")
	s.waitRollback("vm")
	s.Expect("vm", s.Content("vm@monday"))

	s.Start(agedsite.Node1)
	s.WaitHealthy()

	s.forgetMissing()
	s.powerOff(agedsite.Node2, "vm")
	s.Verify()
	s.Start(agedsite.Node2)
}
