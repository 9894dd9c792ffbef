package diskprobe

import (
	"encoding/binary"
	"encoding/hex"
	"strings"
	"unicode/utf16"
)

// maxPath bounds the length of a path in a header, in bytes.
const maxPath = 1023

// Header is what an image says about itself and about other files. Its fields are zero where the format lacks them.
type Header struct {
	Size        int64 // of the disk, in bytes
	Sector      int   // the logical sector size
	IsEncrypted bool
	Snapshots   uint32 // how many earlier states the file contains beside the present one

	Parent       Reference
	ParentFormat Format
	// ID and ParentID are the UUIDs by which VHDs and the images of VirtualBox find their parents.
	ID, ParentID string
	// MergeAdvice is set for a snapshot that cannot be read together with its parent. It says how to get a whole disk.
	MergeAdvice string

	QCOW2 QCOW2Header
	VMDK  *Descriptor // nil also for a sparse extent without one
	VHDX  VHDXHeader
}

// These sentences say how to get a whole disk from a differencing one.
const (
	mergeOnHyperV = "merge it with its parent first, by deleting the guest's checkpoints or with Convert-VHD; on " +
		"XCP-ng use xe vdi-export format=raw"
	mergeOnVirtualBox = "merge it with its parent first, where VirtualBox knows the guest: " +
		"VBoxManage clonemedium disk FILE merged.raw --format RAW"
)

// ReadHeader reads the header of an image in a format. It returns what it understands of a damaged one.
func ReadHeader(f File, format Format) Header {
	switch format {
	case QCOW2:
		return readQCOW2(f)
	case VMDK:
		return readVMDK(f)
	case VHD:
		return readVHD(f)
	case VHDX:
		return readVHDX(f)
	}

	return Header{Size: f.Size}
}

// readAnyHeader also knows the formats that cannot be imported, but can be snapshots or have some.
func readAnyHeader(f File, format Format) Header {
	head := f.firstSector()

	switch {
	case format == Raw && hasAt(head, vdiMagicOffset, vdiMagic):
		return readVDI(head)
	case format == Raw && hasAt(head, 0, qedMagic):
		return readQED(f, head)
	}

	return ReadHeader(f, format)
}

func readVDI(head []byte) Header {
	const id, parentID = 392, 424

	h := Header{ID: uuidAt(head, id), ParentID: uuidAt(head, parentID)}
	if h.ParentID != "" {
		h.MergeAdvice = mergeOnVirtualBox
	}

	return h
}

func readQED(f File, head []byte) Header {
	const parentOffset, parentLength = 56, 60

	order := binary.LittleEndian
	name := f.read(int64(order.Uint32(head[parentOffset:])), int64(min(order.Uint32(head[parentLength:]), maxPath)))

	return Header{Parent: newReference(string(name), "")}
}

// readVHD reads the footer, of which a dynamic or differencing disk has a copy at its beginning.
func readVHD(f File) Header {
	const (
		headerOffset, size, kind, id = 16, 48, 60, 68 // in the footer
		parentID, parentName         = 40, 64         // in the header of a differencing disk
		differencing                 = 4
	)

	footer, order := f.firstSector(), binary.BigEndian
	if !hasAt(footer, 0, VHDMagic) {
		footer = f.lastSector()
	}

	h := Header{Size: int64(order.Uint64(footer[size:])), ID: uuidAt(footer, id)}
	if order.Uint32(footer[kind:]) != differencing {
		return h
	}

	header := f.record(int64(order.Uint64(footer[headerOffset:])), parentName+SectorSize)
	h.ParentID, h.MergeAdvice = uuidAt(header, parentID), mergeOnHyperV
	h.Parent = newReference(decodeUTF16(header[parentName:], order), "").ignoringCase()

	return h
}

// uuidAt returns 16 bytes as a text, or "" if they are zeros.
func uuidAt(b []byte, off int) string { return nonzeroUUID(hex.EncodeToString(b[off : off+16])) }

func nonzeroUUID(text string) string {
	if strings.Trim(text, "0-") == "" {
		return ""
	}

	return strings.ToLower(text)
}

// decodeUTF16 returns a text that ends with its bytes, or at the first zero.
func decodeUTF16(b []byte, order binary.ByteOrder) string {
	var units []uint16
	for ; len(b) >= 2 && order.Uint16(b) != 0; b = b[2:] {
		units = append(units, order.Uint16(b))
	}

	return string(utf16.Decode(units))
}
