package pools

import "github.com/pmsapp/pmsapp/internal/catalog"

// GrowthSince is the first catalog version whose releases can open a pool that has grown with its block device.
const GrowthSince = 11

// PartitionSince is the first catalog version whose releases can open a pool that has written a partition table.
const PartitionSince = 15

// SetCatalog gives the pools access to the catalog, which is opened after them.
func (p *Pools) SetCatalog(state func() *catalog.State) { p.state.Store(&state) }

// MayGrow reports whether pools on block devices may grow. They may once the cluster has finished its upgrade to
// GrowthSince. Until then a node could be downgraded to a release that cannot open a grown pool.
func (p *Pools) MayGrow() bool { return p.mayWrite(GrowthSince) }

// MayPartition reports whether pools on whole disks may write their partition tables. They may once the cluster has
// finished its upgrade to PartitionSince.
func (p *Pools) MayPartition() bool { return p.mayWrite(PartitionSince) }

// MayRecordGrains reports whether replicas may store which blocks of a region were written or missed. They may once the
// cluster has finished its upgrade to catalog.DigestsSince.
func (p *Pools) MayRecordGrains() bool { return p.mayWrite(catalog.DigestsSince) }

func (p *Pools) mayWrite(version int) bool {
	state := p.state.Load()
	return state != nil && (*state)().MayWrite(version) == nil
}
