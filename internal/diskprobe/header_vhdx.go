package diskprobe

import (
	"cmp"
	"encoding/binary"
	"encoding/hex"
	"slices"
)

// These GUIDs name regions and items of metadata in the specification of VHDX. They are in the order of their bytes.
const (
	vhdxTableRegion    = "6677c22d23f600429d64115e9bfd4a08"
	vhdxMetadataRegion = "06a27c8b90479a4bb8fe575f050f886e"
	vhdxParameters     = "3767a1ca36fa434db3b633f0aa44e76b"
	vhdxDiskSize       = "2442a52f1bcd7648b2115dbed83bf4b8"
	vhdxLogicalSector  = "1dbf41816fa90947ba47f233a8faab5f"
	vhdxParentLocator  = "2d5fd3a80bb34d45abf7d3d84834ab0c"
)

const (
	vhdxRegionTable = 192 << 10
	vhdxEntrySize   = 32 // in the tables of regions and of metadata
	vhdxMaxEntries  = 2047
	vhdxHasParent   = 1 << 1 // a bit of the flags among the parameters
	vhdxMaxLocator  = 16 << 10
)

// VHDXHeader has the fields that only a VHDX has.
type VHDXHeader struct {
	BlockSize   int64
	TableOffset int64 // of the block allocation table
	TableLength int64
}

// vhdxEntries returns the entries of a table, without the GUIDs by which they are found.
func vhdxEntries(f File, off, count int64) map[string][]byte {
	entries := map[string][]byte{}
	for entry := range slices.Chunk(f.record(off, min(count, vhdxMaxEntries)*vhdxEntrySize), vhdxEntrySize) {
		entries[hex.EncodeToString(entry[:16])] = entry[16:]
	}

	return entries
}

func readVHDX(f File) Header {
	order := binary.LittleEndian

	regions := vhdxEntries(f, vhdxRegionTable+16, int64(order.Uint32(f.record(vhdxRegionTable+8, 4))))
	table, metadata := regions[vhdxTableRegion], regions[vhdxMetadataRegion]
	if table == nil || metadata == nil {
		return Header{}
	}

	start := int64(order.Uint64(metadata))
	items := vhdxEntries(f, start+vhdxEntrySize, int64(order.Uint16(f.record(start+10, 2))))
	item := func(guid string, length int64) []byte {
		if items[guid] == nil {
			return make([]byte, length)
		}

		return f.record(start+int64(order.Uint32(items[guid])), length)
	}

	parameters := item(vhdxParameters, 8)
	h := Header{Size: int64(order.Uint64(item(vhdxDiskSize, 8))), Sector: int(order.Uint32(item(vhdxLogicalSector, 4))),
		VHDX: VHDXHeader{BlockSize: int64(order.Uint32(parameters)), TableOffset: int64(order.Uint64(table)),
			TableLength: int64(order.Uint32(table[8:]))}}

	if order.Uint32(parameters[4:])&vhdxHasParent != 0 {
		h.MergeAdvice = mergeOnHyperV
	}

	if items[vhdxParentLocator] != nil {
		length := min(order.Uint32(items[vhdxParentLocator][4:]), vhdxMaxLocator)
		h.Parent = newReference(vhdxParentPath(item(vhdxParentLocator, int64(length))), "").ignoringCase()
	}

	return h
}

// vhdxParentPath returns a path from a parent locator. After a head, that has the offsets and lengths of keys and
// values in UTF-16.
func vhdxParentPath(locator []byte) string {
	const countOffset, headSize, entrySize, maxEntries = 18, 20, 12, 16

	if len(locator) < headSize {
		return ""
	}

	order := binary.LittleEndian
	text := func(offset, length []byte) string {
		rest := locator[min(uint64(order.Uint32(offset)), uint64(len(locator))):]
		return decodeUTF16(rest[:min(int(order.Uint16(length)), len(rest))], order)
	}

	values := map[string]string{}
	entries := locator[headSize:]
	for range min(int(order.Uint16(locator[countOffset:])), len(entries)/entrySize, maxEntries) {
		values[text(entries, entries[8:])] = text(entries[4:], entries[10:])
		entries = entries[entrySize:]
	}

	return cmp.Or(values["relative_path"], values["absolute_win32_path"], values["volume_path"])
}
