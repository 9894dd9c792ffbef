package diskimage

import (
	"bytes"
	"encoding/binary"

	"github.com/pmsapp/pmsapp/internal/diskprobe"
)

// These are the offsets of fields in the footer of a VHD. Numbers are big endian.
const (
	vhdSize = 48
	vhdType = 60
)

// vhdFixed is the type of a VHD that has all bytes of its disk, followed by the footer.
const vhdFixed = 2

// checkVHD refuses a VHD that is cut off. QEMU would read zeros.
func checkVHD(f *file) error {
	footer := f.tail
	if f.isDevice { // The image may be shorter than the device. A dynamic one begins with a copy of its footer.
		footer = f.head
	}

	if len(footer) < diskprobe.SectorSize || !bytes.HasPrefix(footer, []byte(diskprobe.VHDMagic)) {
		return f.errCutOff()
	}

	isFixed := binary.BigEndian.Uint32(footer[vhdType:]) == vhdFixed
	if isFixed && uint64(f.size-diskprobe.SectorSize) < binary.BigEndian.Uint64(footer[vhdSize:]) {
		return f.errCutOff()
	}

	return nil
}
