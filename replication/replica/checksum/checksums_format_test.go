package checksum

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/replica/record"
	"github.com/pmsapp/pmsapp/replication/replica/record/recordtest"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// TestFormatsOfChecksums compares docs/dev/FORMATS.md with the code, byte by byte. The bytes are written out here by
// hand.
func TestFormatsOfChecksums(t *testing.T) {
	recordtest.Compare(t, "sums", encodeSumsHead(ids.Volume{7}), 4096,
		map[int]string{0: "504d5353554d530a00000001", 16: recordtest.ID(7)})
	l := &leaf{sums: [leafSums]uint32{0: 0x01020304, 111: 0x0a0b0c0d}}
	b := make([]byte, leafSize)
	encodeLeaf(b, ids.Volume{7}, 0x0102, l)
	recordtest.Compare(t, "leaf", b, 512, map[int]string{0: "504d53435243530a00000001" + "00000102",
		16: recordtest.ID(7), 60: "01020304",
		504: "0a0b0c0d"})
	if leafAt(3) != 4096+1536 || FileSize(448<<10) != 8192 || FileSize(8*448<<10+512) != 12288 {
		t.Fatal("the places of the sums")
	}
}

func FuzzSumsHead(f *testing.F) {
	recordtest.Fuzz(f, magicSums, func(b []byte) ([]byte, error) {
		v, err := DecodeHead(b)
		return encodeSumsHead(v), err
	}, encodeSumsHead(ids.Volume{1}))
}

func FuzzLeaf(f *testing.F) {
	l := leaf{sums: [leafSums]uint32{1: 1, 2: Unknown, 111: 5}}
	b := make([]byte, leafSize)
	encodeLeaf(b, ids.Volume{1}, 3, &l)
	f.Add(b)
	f.Add(make([]byte, leafSize))
	f.Add(b[:100])
	f.Fuzz(func(t *testing.T, b []byte) {
		raw := make([]byte, leafSize)
		copy(raw, b)
		sealed := bytes.Clone(raw)
		copy(sealed, magicLeaf)
		binary.BigEndian.PutUint32(sealed[leafSize-4:], crc32.Checksum(sealed[:leafSize-4], record.Castagnoli()))
		for _, raw := range [][]byte{raw, sealed} {
			var l, again leaf
			blank, err := decodeLeaf(raw, ids.Volume{1}, 3, &l)
			if err != nil && !errors.Is(err, vfs.ErrCorrupt) && !errors.Is(err, vfs.ErrVersion) {
				t.Fatal(err)
			}
			if blank || err != nil {
				for _, s := range l.sums {
					if s != Unknown {
						t.Fatal("something is known of a leaf that cannot be read")
					}
				}
				continue
			}
			out := make([]byte, leafSize)
			encodeLeaf(out, ids.Volume{1}, 3, &l)
			if _, err := decodeLeaf(out, ids.Volume{1}, 3, &again); err != nil || again != l {
				t.Fatal("it reads otherwise than it was written:", err)
			}
		}
	})
}
