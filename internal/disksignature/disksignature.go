// Package disksignature recognizes file systems and volume managers by their magic numbers, as blkid does. It needs
// only a reader, so it also works on a disk inside an image, and on parts of a file that a browser has sent.
package disksignature

import (
	"io"
	"slices"
)

// These are the names of contents that are encrypted.
const (
	LUKS      = "LUKS"
	BitLocker = "BitLocker"
)

// Signature is a magic number.
type Signature struct {
	Name string
	At   int // its offset from the beginning of the disk or partition
	Text string
}

// Systems lists the signatures that keep a disk from becoming a pool.
var Systems = []Signature{
	{"XFS", 0, "XFSB"},
	{"ext2, ext3 or ext4", 1080, "\x53\xef"},
	{"btrfs", 0x10040, "_BHRfS_M"},
	{LUKS, 0, "LUKS\xba\xbe"},
	{"LVM", 512, "LABELONE"},
	{"swap", 4086, "SWAPSPACE2"},
	{"NTFS", 3, "NTFS    "},
	{"Linux RAID", 4096, "\xfc\x4e\x2b\xa9"},
	{"Linux RAID", 0, "\xfc\x4e\x2b\xa9"},
	{"VMFS", 0, "\x0d\xd0\x01\xc0"},
	{"bcache", 4120, "\xc6\x85\x73\xf6\x4e\x1a\x45\xca"},
	{"ZFS", 128 << 10, "\x0c\xb1\xba\x00\x00\x00\x00\x00"},
	{"ZFS", 128 << 10, "\x00\x00\x00\x00\x00\xba\xb1\x0c"},
	{"FAT", 54, "FAT1"},
	{"FAT", 82, "FAT32"},
}

// ofGuests lists further signatures, which only serve to describe the disk of a guest.
var ofGuests = []Signature{
	{BitLocker, 3, "-FVE-FS-"},
	{"exFAT", 3, "EXFAT   "},
	{"ReFS", 3, "ReFS\x00\x00\x00\x00"},
	{"VMFS", 1 << 20, "\x0d\xd0\x01\xc0"},
	{"ISO 9660", 32769, "CD001"},
	{"UDF", 32769, "BEA01"},
}

// Find returns the name of the first signature that a disk or partition has, or "".
func Find(disk io.ReaderAt) string {
	for _, s := range slices.Concat(ofGuests, Systems) { // BitLocker also has the signature of FAT.
		found := make([]byte, len(s.Text))

		n, _ := disk.ReadAt(found, int64(s.At)) // What cannot be read has no signature.
		if string(found[:n]) == s.Text {
			return s.Name
		}
	}

	return ""
}
