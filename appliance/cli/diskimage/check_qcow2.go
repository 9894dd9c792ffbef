package diskimage

import (
	"encoding/binary"
	"slices"

	"github.com/pmsapp/pmsapp/internal/diskprobe"
)

const (
	qcow2OffsetMask = 0x00ff_ffff_ffff_fe00 // of an entry of the L1 table
	qcow2Compressed = 1 << 62               // a bit of an entry of an L2 table
)

// openQCOW2 checks a qcow2 image, and opens its data file if it has one.
func (c *chain) openQCOW2(l *layer) (err error) {
	f, header := l.file, l.header.QCOW2

	switch {
	case f.size < diskprobe.SectorSize:
		return f.errCutOff()
	case !header.IsValid:
		return badImage("%s is damaged or cut off, or has an unknown version of qcow2", f)
	case l.header.IsEncrypted:
		return badImage("%s is encrypted: decrypt it with qemu-img convert first", f)
	}

	err = checkQCOW2Tables(f, header)
	if err == nil && header.HasDataFile {
		l.dataFile, _, err = c.openReference(f, "data file", header.DataFile)
	}

	return err
}

// checkQCOW2Tables returns an error if a table or a compressed cluster reaches beyond the end of the file. `qemu-img
// check` accepts that if less than a cluster is missing, and the image then reads as another disk.
func checkQCOW2Tables(f *file, header diskprobe.QCOW2Header) error {
	order, clusterBits := binary.BigEndian, header.ClusterBits

	l1, err := f.bytesAt(header.L1Offset, 8*header.L1Entries)
	if err != nil {
		return err
	}

	entrySize := 8
	if header.HasExtendedL2 {
		entrySize = 16
	}

	var tableBytes int64
	for pointer := range slices.Chunk(l1, 8) {
		offset := int64(order.Uint64(pointer) & qcow2OffsetMask)
		if offset == 0 {
			continue
		}

		// The tables cannot be larger than the file, unless the entries point to the same ones.
		tableBytes += 1 << clusterBits
		if tableBytes > f.size {
			return f.errCutOff()
		}

		l2, err := f.bytesAt(offset, 1<<clusterBits)
		if err != nil {
			return err
		}

		for entry := range slices.Chunk(l2, entrySize) {
			if lastCompressedSector(order.Uint64(entry), clusterBits) >= f.size {
				return f.errCutOff()
			}
		}
	}

	return nil
}

// lastCompressedSector returns the offset of the last sector of a compressed cluster, or 0 for other entries. Below its
// two flags, the entry has the number of further sectors, and then the offset of the first byte.
func lastCompressedSector(entry uint64, clusterBits uint32) int64 {
	if entry&qcow2Compressed == 0 {
		return 0
	}

	offsetBits := 62 - (clusterBits - 8)
	offset, further := entry&(1<<offsetBits-1), entry&(qcow2Compressed-1)>>offsetBits

	return int64((offset/diskprobe.SectorSize + further) * diskprobe.SectorSize)
}
