package peer

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"testing"
)

func TestZerosHaveTheChecksumZero(t *testing.T) {
	for _, n := range []int{512, 3584, CheckedBlock} {
		zeros := make([]byte, n)
		if crc, hash := BlockCRC(zeros), BlockHash(zeros); crc != 0 || hash != 0 {
			t.Errorf("%d zeros should have the checksums 0, but have the CRC %#x and the hash %#x", n, crc, hash)
		}
	}
}

// TestChecksumsNeverChange pins both functions, because replicas store their results.
func TestChecksumsNeverChange(t *testing.T) {
	b := bytes.Repeat([]byte("pmsApp\n\x00"), CheckedBlock/8)

	const wantCRC, wantHash = 0x1eb0b42f, 0xaf5f9130
	if crc, hash := BlockCRC(b), BlockHash(b); crc != wantCRC || hash != wantHash {
		t.Errorf("the checksums should be %#x and %#x, but are %#x and %#x", wantCRC, wantHash, crc, hash)
	}
}

func TestHashDistinguishesBlocksThatEndWithTheirOwnCRC(t *testing.T) {
	var versions [2][]byte
	for i := range versions {
		b := bytes.Repeat([]byte{byte(i + 1)}, CheckedBlock-4)
		versions[i] = binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)))
	}

	if BlockCRC(versions[0]) != BlockCRC(versions[1]) {
		t.Fatal("the two blocks should have the same CRC, or this test shows nothing")
	}
	if BlockHash(versions[0]) == BlockHash(versions[1]) {
		t.Error("the two blocks should have different hashes")
	}
}
