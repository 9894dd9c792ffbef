package pools

import (
	"golang.org/x/sys/cpu"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// SetCatalog gives the pools access to the catalog, which is opened after them.
func (p *Pools) SetCatalog(state func() *catalog.State) { p.state.Store(&state) }

// MayGrow reports whether pools on block devices may grow. They may once the cluster has finished its upgrade to
// catalog.PoolGrowthSince. Until then a node could be downgraded to a release that cannot open a grown pool.
func (p *Pools) MayGrow() bool { return p.mayWrite(catalog.PoolGrowthSince) }

// MayPartition reports whether pools on whole disks may write their partition tables. They may once the cluster has
// finished its upgrade to catalog.PoolPartitionSince.
func (p *Pools) MayPartition() bool { return p.mayWrite(catalog.PoolPartitionSince) }

// MayRecordGrains reports whether replicas may store which blocks of a region were written or missed. They may once the
// cluster has finished its upgrade to catalog.DigestsSince.
func (p *Pools) MayRecordGrains() bool { return p.mayWrite(catalog.DigestsSince) }

// MayMarkCorruption reports whether the checksums of replicas may have corruption marks.
func (p *Pools) MayMarkCorruption() bool { return p.mayWrite(catalog.CorruptionMarksSince) }

// MayScrambleLogs reports whether new undo logs may be scrambled. Without instructions for AES that would take longer
// than the zeros that it saves.
func (p *Pools) MayScrambleLogs() bool {
	return (cpu.X86.HasAES || cpu.ARM64.HasAES) && p.mayWrite(catalog.ScrambledLogsSince)
}

// MayWriteCopies reports whether pools may keep second copies of their superblocks and epochs.
func (p *Pools) MayWriteCopies() bool { return p.mayWrite(catalog.PoolCopiesSince) }

func (p *Pools) mayWrite(version int) bool {
	state := p.state.Load()
	return state != nil && (*state)().MayWrite(version) == nil
}
