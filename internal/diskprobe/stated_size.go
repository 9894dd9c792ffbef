package diskprobe

import "encoding/binary"

// sizeStatedByContent returns how long a disk without partitions is according to the file system or the physical volume
// that begins it, or 0.
func sizeStatedByContent(disk File) int64 {
	little, big := binary.LittleEndian, binary.BigEndian
	boot, ext := disk.firstSector(), disk.record(1024, SectorSize)
	bytesPerSector := uint64(little.Uint16(boot[11:])) // of FAT and NTFS

	var size uint64

	switch contentAt(disk, 0) {
	case "XFS":
		size = big.Uint64(boot[8:]) * uint64(big.Uint32(boot[4:]))
	case "ext2, ext3 or ext4":
		const blocks, blockShift, incompatible, blocksHigh, is64Bit = 4, 24, 96, 336, 0x80

		size = uint64(little.Uint32(ext[blocks:]))
		if ext[incompatible]&is64Bit != 0 {
			size |= uint64(little.Uint32(ext[blocksHigh:])) << 32
		}

		size <<= 10 + little.Uint32(ext[blockShift:])
	case "btrfs":
		const deviceSize = 0x100d1 // The size of the file system may include other devices.

		size = little.Uint64(disk.record(deviceSize, 8))
	case "NTFS":
		size = little.Uint64(boot[40:]) * bytesPerSector
	case "FAT": // Only one of its two counts of sectors is in use.
		size = max(uint64(little.Uint16(boot[19:])), uint64(little.Uint32(boot[32:]))) * bytesPerSector
	case "exFAT":
		size = little.Uint64(boot[72:]) << boot[108]
	case "LVM":
		const headerOffset, deviceSize = 20, 32 // in the label, and in that header

		header := SectorSize + int64(little.Uint32(disk.record(SectorSize+headerOffset, 4)))
		size = little.Uint64(disk.record(header+deviceSize, 8))
	case "ISO 9660":
		const descriptor, isPrimary, blocks, blockSize = 32768, 1, 80, 128

		if b := disk.record(descriptor, SectorSize); b[0] == isPrimary {
			size = uint64(little.Uint32(b[blocks:])) * uint64(little.Uint16(b[blockSize:]))
		}
	}

	return int64(size)
}
