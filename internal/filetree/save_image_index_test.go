package filetree

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"slices"
	"testing"
)

// locateIn reads an index that fills a volume.
func locateIn(index []byte) (ImageParts, error) {
	return LocateImage(ImageParts{{Len: int64(len(index))}}, func(b []byte, off int64) error {
		copy(b, index[off:])
		return nil
	})
}

// indexOf builds an index of one block as FORMATS.md describes it.
func indexOf(list []byte) []byte {
	index := make([]byte, Block-16)
	list = list[:copy(index, list)]

	index = binary.BigEndian.AppendUint32(index, uint32(len(list)))
	index = binary.BigEndian.AppendUint32(index, crc32.Checksum(list, castagnoli()))

	return append(index, "PMSIDX\x00\x01"...)
}

func TestIndexOfVersion1IsRead(t *testing.T) {
	want := ImageParts{{File: 0, Vol: 128 * Block, Len: 2 * Block}, {File: 2 * Block, Vol: 3 * Block, Len: Block}}

	got, err := locateIn(indexOf([]byte{0x80, 1, 2, 3, 1}))
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v and %v, want %v", got, err, want)
	}
}

func TestIndexHoldsLargestTreeInSingleBlocks(t *testing.T) {
	var want ImageParts
	for off := int64(0); off < MaxMeta; off += Block {
		want = append(want, Span{File: off, Vol: 1<<46 - Block - 2*off, Len: Block})
	}

	index, err := want.EncodeIndex()
	if err != nil {
		t.Fatal(err)
	}

	got, err := locateIn(index)
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %d parts and %v, want the %d that were encoded", len(got), err, len(want))
	}
}

func TestDamagedIndexIsRefused(t *testing.T) {
	for _, at := range []int{0, 1, Block - 16, Block - 13, Block - 9} {
		index := indexOf([]byte{7, 2})
		index[at] ^= 1

		if parts, err := locateIn(index); !errors.Is(err, ErrImage) {
			t.Errorf("a flipped bit at %d: got %v and %v, want ErrImage", at, parts, err)
		}
	}
}

func FuzzImageIndex(f *testing.F) {
	f.Add([]byte{7, 2, 1, 1})
	f.Add([]byte{7, 0})
	f.Add([]byte{7, 0xff})

	f.Fuzz(func(t *testing.T, list []byte) {
		parts, _ := locateIn(indexOf(list))

		for i, x := range parts {
			if x.File != parts[:i].Size() || x.Vol < 0 || x.Len <= 0 {
				t.Fatalf("got the part %+v, want a range that follows the one before", x)
			}
		}
	})
}
