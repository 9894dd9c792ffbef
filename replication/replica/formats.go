package replica

import (
	"golang.org/x/sys/cpu"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// This file has the formats that pools and replicas write only after the cluster's upgrade is finished. Until then a
// node may go back to an older program. A new format needs a function here, and no new field in Config.
//
// A node below catalog.Floor accepts no session, but its pools are open. So a format up to the floor keeps its function
// only if a pool may write it by itself: in the background, or when it is closed.

// hasAES says that the processor has instructions for AES.
var hasAES = cpu.X86.HasAES || cpu.ARM64.HasAES

// allowedFormats is Config.MayWrite. nil allows no format.
type allowedFormats func(version int) bool

func (f allowedFormats) mayWrite(version int) bool { return f != nil && f(version) }

// mayChangeDevice reports whether a pool may grow with its block device, and write a partition table on a whole disk.
func (f allowedFormats) mayChangeDevice() bool { return f.mayWrite(catalog.Floor) }

// mayRecordGrains reports whether replicas may write stop records, the progress of pool moves, and checkpoints in undo
// logs. Older programs do not keep such records up to date.
func (f allowedFormats) mayRecordGrains() bool { return f.mayWrite(catalog.DigestsSince) }

// mayWriteCopies reports whether pools may keep second copies of their superblocks and epochs, which older programs do
// not keep up to date.
func (f allowedFormats) mayWriteCopies() bool { return f.mayWrite(catalog.PoolCopiesSince) }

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
