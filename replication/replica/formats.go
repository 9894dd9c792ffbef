package replica

import (
	"golang.org/x/sys/cpu"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// This file has the formats that pools and replicas write only after the cluster's upgrade is finished. Until then a
// node may go back to an older program. A new format needs a function here, and no new field in Config.

// hasAES says that the processor has instructions for AES.
var hasAES = cpu.X86.HasAES || cpu.ARM64.HasAES

// allowedFormats is Config.MayWrite. nil allows no format.
type allowedFormats func(version int) bool

func (f allowedFormats) mayWrite(version int) bool { return f != nil && f(version) }

// mayGrow reports whether a pool may grow with its block device, after which older programs cannot open it.
func (f allowedFormats) mayGrow() bool { return f.mayWrite(catalog.PoolGrowthSince) }

// mayPartition reports whether a pool on a whole disk may write its partition table.
func (f allowedFormats) mayPartition() bool { return f.mayWrite(catalog.PoolPartitionSince) }

// mayRecordGrains reports whether replicas may store which blocks of a region were written or missed. Older programs
// do not keep such records up to date. It also allows Close to pause a pool move, whose copies older programs would
// never free, and checkpoints in undo logs.
func (f allowedFormats) mayRecordGrains() bool { return f.mayWrite(catalog.DigestsSince) }

// mayWriteCopies reports whether pools may keep second copies of their superblocks and epochs, which older programs do
// not keep up to date.
func (f allowedFormats) mayWriteCopies() bool { return f.mayWrite(catalog.PoolCopiesSince) }

// mayMarkCorruption reports whether checksum files may have corruption marks, which older programs would not remove
// durably.
func (f allowedFormats) mayMarkCorruption() bool { return f.mayWrite(catalog.CorruptionMarksSince) }

// mayScrambleLogs reports whether new undo logs may be scrambled, which older programs cannot read. Without
// instructions for AES that would take longer than the zeros that it saves.
func (f allowedFormats) mayScrambleLogs() bool {
	return hasAES && f.mayWrite(catalog.ScrambledLogsSince)
}

// mayHashBlocks reports whether blocks may get hashes as their checksums, which older programs take for mismatches. It
// also allows the checksum log, which they would not keep up to date.
func (f allowedFormats) mayHashBlocks() bool { return f.mayWrite(catalog.DurableChecksumsSince) }

// mayGrowChecksumLogs reports whether a checksum log may have a header, which older programs take for damage.
func (f allowedFormats) mayGrowChecksumLogs() bool {
	return f.mayWrite(catalog.GrowingChecksumLogsSince)
}

// mayRecordSectorSize reports whether superblocks may have the logical block size, which older programs would drop.
func (f allowedFormats) mayRecordSectorSize() bool { return f.mayWrite(catalog.SectorSizeSince) }

// mayStoreBounds reports whether a pool may store a size and a reserve, which older programs would ignore.
func (f allowedFormats) mayStoreBounds() bool { return f.mayWrite(catalog.PoolBoundsSince) }

// mayCompareDisks reports whether all nodes say how fast their disks are. An older one would pass for a fast one.
func (f allowedFormats) mayCompareDisks() bool { return f.mayWrite(catalog.DiskSpeedsSince) }

// maySizeItself reports whether a pool may have an automatic size, and a thin volume bounds. Older programs would
// ignore both.
func (f allowedFormats) maySizeItself() bool { return f.mayWrite(catalog.AutomaticSizesSince) }

// formats returns what the replica may write. A replica that belongs to no pool may write none of these formats.
func (r *replica) formats() allowedFormats {
	if p := r.snapshots.maintainer.pool; p != nil {
		return p.formats
	}

	return nil
}
