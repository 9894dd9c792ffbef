package diskprobe

import (
	"encoding/binary"
	"regexp"
)

// These are the offsets of fields in the header of a qcow2 image. Numbers are big endian.
const (
	qcow2Version      = 4
	qcow2ParentOffset = 8
	qcow2ParentLength = 16
	qcow2ClusterBits  = 20
	qcow2Size         = 24
	qcow2Encryption   = 32
	qcow2L1Entries    = 36
	qcow2L1Offset     = 40
	qcow2Snapshots    = 60
	qcow2Incompatible = 72 // from version 3 on, as are the next ones
	qcow2Autoclear    = 88
	qcow2HeaderLength = 100
)

const (
	qcow2ShortHeader    = 72 // the length of the header of version 2
	qcow2MinClusterBits = 9
	qcow2MaxClusterBits = 21
	qcow2MaxL1Entries   = 4 << 20

	qcow2HasDataFile   = 1 << 2 // a bit of the incompatible features
	qcow2ExtendedL2    = 1 << 4 // another one
	qcow2DataFileIsRaw = 1 << 1 // a bit of the autoclear features

	// These are types of header extensions.
	qcow2ParentFormat = 0xe2792aca
	qcow2DataFileName = 0x44415441
	// qcow2MaxExtensions bounds the search. The format defines five types, and each may appear once.
	qcow2MaxExtensions = 32
)

// QCOW2Header has the fields that only a qcow2 image has.
type QCOW2Header struct {
	IsValid     bool // The version is known, and the numbers are within their limits.
	ClusterBits uint32
	L1Offset    int64
	L1Entries   int64
	// HasExtendedL2 says that the entries of L2 tables have 16 bytes, and not 8.
	HasExtendedL2 bool

	HasDataFile   bool
	DataFile      Reference
	isDataFileRaw bool // The data file alone is the whole disk.
}

// jsonFileName finds the file in a parent that libvirt has described as "json:{...}".
var jsonFileName = regexp.MustCompile(`^json:.*"filename": *"([^"]+)"`)

func readQCOW2(f File) Header {
	head, order := f.firstSector(), binary.BigEndian
	version := order.Uint32(head[qcow2Version:])

	q := QCOW2Header{ClusterBits: order.Uint32(head[qcow2ClusterBits:]),
		L1Offset: int64(order.Uint64(head[qcow2L1Offset:])), L1Entries: int64(order.Uint32(head[qcow2L1Entries:]))}
	q.IsValid = (version == 2 || version == 3) && q.L1Entries <= qcow2MaxL1Entries &&
		q.ClusterBits >= qcow2MinClusterBits && q.ClusterBits <= qcow2MaxClusterBits

	h := Header{Size: int64(order.Uint64(head[qcow2Size:])),
		IsEncrypted: q.IsValid && order.Uint32(head[qcow2Encryption:]) != 0,
		Snapshots:   order.Uint32(head[qcow2Snapshots:])}

	nameOffset, nameLength := int64(order.Uint64(head[qcow2ParentOffset:])), order.Uint32(head[qcow2ParentLength:])
	if nameOffset != 0 {
		name := f.read(nameOffset, int64(min(nameLength, maxPath)))
		h.Parent = newReference(string(name), "")
		q.IsValid = q.IsValid && len(name) == int(nameLength)
	}

	match := jsonFileName.FindStringSubmatch(h.Parent.Decoded)
	if match != nil {
		h.Parent.Decoded = match[1]
	}

	start := int64(qcow2ShortHeader)
	if version == 3 {
		start = int64(order.Uint32(head[qcow2HeaderLength:]))
		features := order.Uint64(head[qcow2Incompatible:])
		q.HasDataFile, q.HasExtendedL2 = features&qcow2HasDataFile != 0, features&qcow2ExtendedL2 != 0
		q.isDataFileRaw = order.Uint64(head[qcow2Autoclear:])&qcow2DataFileIsRaw != 0
	}

	extensions := qcow2Extensions(f, start)
	if q.HasDataFile {
		q.DataFile = newReference(extensions[qcow2DataFileName], "")
	}

	h.QCOW2, h.ParentFormat = q, Format(extensions[qcow2ParentFormat])
	if h.ParentFormat == "vpc" { // QEMU's name for it
		h.ParentFormat = VHD
	}

	return h
}

// qcow2Extensions returns the header extensions that have names, by their types. Each extension has a type and a length
// of 4 bytes, and is padded to a multiple of 8 bytes. The type 0 ends them.
func qcow2Extensions(f File, off int64) map[uint32]string {
	all := map[uint32]string{}
	for range qcow2MaxExtensions {
		head := f.record(off, 8)
		kind, length := binary.BigEndian.Uint32(head), int64(binary.BigEndian.Uint32(head[4:]))
		if kind == 0 {
			break
		}

		if kind == qcow2ParentFormat || kind == qcow2DataFileName {
			all[kind] = string(f.read(off+8, min(length, maxPath)))
		}

		off += 8 + (length+7)/8*8
	}

	return all
}
