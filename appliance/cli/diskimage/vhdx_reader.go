package diskimage

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/diskprobe"
)

// These numbers are from the specification of VHDX.
const (
	vhdxMinBlock        = 1 << 20
	vhdxMaxBlock        = 256 << 20
	vhdxMaxSize         = 64 << 40
	vhdxSectorsPerChunk = 1 << 23 // The table has an entry for a sector bitmap after the blocks of each chunk.

	// An entry of the block allocation table has the state of a block in its low bits, and its offset in the rest.
	vhdxStateMask        = 7
	vhdxOffsetMask       = ^uint64(vhdxMinBlock - 1)
	vhdxFullyPresent     = 6
	vhdxPartiallyPresent = 7 // only in a differencing disk
)

// vhdxDisk reads a VHDX that has no parent.
type vhdxDisk struct {
	file            *file
	size, blockSize int64
	blocksPerChunk  int64
	table           []byte // the block allocation table
}

// openVHDX reads the table of an image, and checks that the file has all its blocks.
func openVHDX(f *file, h diskprobe.Header) (*vhdxDisk, error) {
	block := h.VHDX.BlockSize
	if block < vhdxMinBlock || block > vhdxMaxBlock || block&(block-1) != 0 || h.Size <= 0 || h.Size > vhdxMaxSize {
		return nil, badImage("%s is damaged: its size or the size of its blocks is not valid", f)
	}

	err := checkVHDXLog(f)
	if err != nil {
		return nil, err
	}

	d := &vhdxDisk{file: f, size: h.Size, blockSize: block,
		blocksPerChunk: vhdxSectorsPerChunk * int64(h.Sector) / block}

	length := d.entryOffset(h.Size-1) + 8
	if length > h.VHDX.TableLength {
		return nil, badImage("%s is damaged: its block allocation table is too short", f)
	}

	d.table, err = f.bytesAt(h.VHDX.TableOffset, length)
	if err != nil {
		return nil, err
	}

	for off := int64(0); off < d.size; off += block {
		at, state := d.locate(off)

		switch {
		case state == vhdxPartiallyPresent, state == vhdxFullyPresent && at <= 0:
			return nil, badImage("%s is damaged: its block allocation table is not valid", f)
		case state == vhdxFullyPresent && at > f.size-min(block, d.size-off):
			return nil, f.errCutOff()
		}
	}

	return d, nil
}

// checkVHDXLog refuses an image whose log has to be replayed. The newer of its two valid headers tells that.
func checkVHDXLog(f *file) error {
	const headerSize, checksum, sequence, logGUID = 4096, 4, 8, 48

	var newest []byte

	order := binary.LittleEndian
	for _, off := range []int64{64 << 10, 128 << 10} {
		header, err := f.bytesAt(off, headerSize)
		if err != nil {
			return err
		}

		recorded := order.Uint32(header[checksum:])
		order.PutUint32(header[checksum:], 0)
		isValid := bytes.HasPrefix(header, []byte("head")) &&
			crc32.Checksum(header, crc32.MakeTable(crc32.Castagnoli)) == recorded

		if isValid && (newest == nil || order.Uint64(header[sequence:]) > order.Uint64(newest[sequence:])) {
			newest = header
		}
	}

	switch {
	case newest == nil:
		return badImage("%s is damaged: it has no valid header", f)
	case !block.IsZero(newest[logGUID:][:16]):
		return badImage("%s was not closed cleanly: run Mount-VHD and Dismount-VHD on it, and copy it again", f)
	}

	return nil
}

// entryOffset returns where the table has the entry for an offset of the disk.
func (d *vhdxDisk) entryOffset(off int64) int64 {
	block := off / d.blockSize
	return 8 * (block + block/d.blocksPerChunk)
}

// locate returns the state of the block at an offset of the disk, and where that block begins in the file.
func (d *vhdxDisk) locate(off int64) (at int64, state uint64) {
	entry := binary.LittleEndian.Uint64(d.table[d.entryOffset(off):])
	return int64(entry & vhdxOffsetMask), entry & vhdxStateMask
}

// ReadAt reads a range that lies within the disk.
func (d *vhdxDisk) ReadAt(b []byte, off int64) (int, error) {
	for done := 0; done < len(b); {
		within := off % d.blockSize
		piece := b[done:][:min(int64(len(b)-done), d.blockSize-within)]
		clear(piece)

		at, state := d.locate(off)
		if state == vhdxFullyPresent {
			_, err := d.file.ReadAt(piece, at+within)
			if err != nil {
				return done, err
			}
		}

		done, off = done+len(piece), off+int64(len(piece))
	}

	return len(b), nil
}

// eachExtent calls fn, in ascending order, for the blocks from the offset `from` on that the file has.
func (d *vhdxDisk) eachExtent(from int64, fn func(start, end int64) error) error {
	for off := from / d.blockSize * d.blockSize; off < d.size; off += d.blockSize {
		_, state := d.locate(off)
		if state != vhdxFullyPresent {
			continue
		}

		err := fn(max(off, from), min(off+d.blockSize, d.size))
		if err != nil {
			return err
		}
	}

	return nil
}
