package block

import (
	"hash/crc32"
	"math/rand/v2"
	"testing"
)

// TestSums: the sums of any range of whole blocks yield the CRC-32C of that range. Other ranges have no sums.
func TestSums(t *testing.T) {
	data := make([]byte, 9*SumBlock)
	rand.NewChaCha8([32]byte{}).Read(data[SumBlock:]) // The first block has zeros.
	sums := Sums(nil).Append(data[:2*SumBlock]).Append(data[2*SumBlock : 8*SumBlock])
	for off := int64(0); off < 9*SumBlock; off += SumBlock / 2 {
		for n := int64(0); off+n <= 9*SumBlock; n += SumBlock / 2 {
			got := sums.Range(off, n)
			if isCovered := n > 0 && off%SumBlock == 0 && n%SumBlock == 0 && off+n <= 8*SumBlock; !isCovered {
				if got != nil {
					t.Errorf("%d bytes at %d have sums", n, off)
				}
			} else if got.Join() != crc32.Checksum(data[off:off+n], crc32.MakeTable(crc32.Castagnoli)) {
				t.Errorf("%d bytes at %d have a wrong CRC", n, off)
			}
		}
	}
}
