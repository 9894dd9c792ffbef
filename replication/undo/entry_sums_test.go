package undo

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// superblock returns a version of a chunk that begins like ext4: bytes 1024 to 2047 end with their own CRC-32C. So all
// versions have the same CRCs.
func superblock(version byte) []byte {
	data := make([]byte, Chunk)
	fill(data, 77)

	record := data[1024:2048]
	record[52] = version
	binary.LittleEndian.PutUint32(record[1020:], ^crcOf(record[:1020]))

	return data
}

// newSuperblockBench returns a replica, and a snapshot of it with version 1 in chunk 0.
func newSuperblockBench(t *testing.T, hashes bool) (bench, ids.ID) {
	b := newBench(t)
	b.hashes = hashes
	b.putSuperblock(1)

	return b, b.snap()
}

func (b bench) putSuperblock(version byte) {
	b.Helper()
	b.must(b.l.Save(Range{Off: 0, Len: Chunk}))
	b.must(b.live.WriteAt(superblock(version), 0))
	b.must(b.live.Flush())
}

// replaceSaved changes what the log of a snapshot point has for the first block, as a torn run or a faulty disk does.
func (b bench) replaceSaved(id ids.ID, data []byte) {
	b.Helper()
	name, off := b.slotOf(id, 0)
	put(b.d.names[name], off, data[:blockSize])
}

// expectLostUntilRepair checks that version 1 cannot be read in a snapshot, and that only this version repairs it.
func (b bench) expectLostUntilRepair(id ids.ID) {
	b.Helper()

	got, err := b.reads(id, 0, Chunk)
	if !errors.Is(err, ErrMedium) {
		b.Fatalf("expected a medium error, got version %d and the error %v", got[1024+52], err)
	}

	err = b.l.RepairSnapshot(id, superblock(9), 0)
	if !errors.Is(err, ErrMismatch) {
		b.Fatalf("expected that a repair with another version is refused, got %v", err)
	}

	b.must(b.l.RepairSnapshot(id, superblock(1), 0))
	b.expectChunk(id, 0, superblock(1))
}

// saveTwice saves version 1 in the newest log, and version 2 in that of a new snapshot, which it returns.
func (b bench) saveTwice() ids.ID {
	b.Helper()
	b.putSuperblock(2)
	second := b.snap()
	b.putSuperblock(3)
	b.snap()
	b.put(5, 1)
	b.maintain()

	return second
}

func TestSnapshotNeverGetsAnotherVersionOfABlockWithItsOwnCRC(t *testing.T) {
	garbage := bytes.Repeat([]byte{0xee}, blockSize)

	for name, scenario := range map[string]func(b bench, id ids.ID){
		"a torn run leaves the version that a reused file had": func(b bench, id ids.ID) {
			b.must(b.l.Save(Range{Off: 0, Len: Chunk}))
			b.replaceSaved(id, superblock(0))
			b.again()
			b.expectChunk(id, 0, superblock(1))
		},
		"a merge keeps the duplicate of such a run": func(b bench, id ids.ID) {
			b.must(b.l.Save(Range{Off: 0, Len: Chunk}))
			b.replaceSaved(id, superblock(0))
			b.again()
			b.saveTwice()
			b.expectChunk(id, 0, superblock(1))
		},
		"a damaged block is not read from the live bytes": func(b bench, id ids.ID) {
			b.putSuperblock(2)
			b.replaceSaved(id, garbage)
			b.expectLostUntilRepair(id)
		},
		"a damaged block is not read from a later log": func(b bench, id ids.ID) {
			b.saveTwice()
			b.put(6, 0)
			b.replaceSaved(id, garbage)
			b.expectLostUntilRepair(id)
		},
		"a merge does not repair it from the second log": func(b bench, id ids.ID) {
			b.forget(b.saveTwice())
			b.put(6, 0)
			b.replaceSaved(id, garbage)
			b.maintain()
			b.expectLostUntilRepair(id)
		},
		"Free does not repair it from the second log": func(b bench, id ids.ID) {
			second := b.saveTwice()
			b.put(6, 0)
			b.replaceSaved(id, garbage)

			_, err := b.l.Free(b.Context(), second)
			b.must(err)
			b.expectLostUntilRepair(id)
		},
		"pruning does not take the live bytes for it": func(b bench, id ids.ID) {
			b.putSuperblock(2)
			b.replaceSaved(id, garbage)
			b.must(b.prune(id, b.pruneRequest(false)))
			b.expectLostUntilRepair(id)
		},
		"a full pool does not rely on a torn run": func(b bench, id ids.ID) {
			b.must(b.l.Save(Range{Off: 0, Len: Chunk}))
			b.replaceSaved(id, superblock(0))
			b.again()

			b.l.RecoverSaved(Range{Off: 0, Len: Chunk})
			if b.l.IsSaved(0, Chunk) {
				b.Error("expected that the chunk has to be saved again, but it counts as saved")
			}
		},
		"a copied log has hashes": func(b bench, _ ids.ID) {
			b.putSuperblock(2)
			base, missed := b.snap(), b.id()

			_, err := b.l.BeginCopy(missed, base, liveSize)
			b.must(errors.Join(err, b.l.FillCopy(missed, superblock(1), 0), b.l.EndCopy(missed)))
			b.replaceSaved(missed, garbage)
			b.expectLostUntilRepair(missed)
		},
		"a block that was unreadable gets a hash by its repair": func(b bench, id ids.ID) {
			b.l.opt.Live = badLive{b.live, 0}
			b.must(b.l.Save(Range{Off: 0, Len: Chunk}))
			b.l.opt.Live = b.live
			b.saveTwice()

			b.must(b.l.RepairSnapshot(id, superblock(1), 0))
			b.replaceSaved(id, garbage)
			b.expectLostUntilRepair(id)
		},
		"a file that was made before hashes were allowed gets them": func(b bench, _ ids.ID) {
			b.hashes = false
			b.must(b.l.Prepare())
			b.hashes = true

			id := b.snap()
			b.putSuperblock(2)
			b.replaceSaved(id, garbage)
			b.expectLostUntilRepair(id)
		},
	} {
		t.Run(name, func(t *testing.T) { scenario(newSuperblockBench(t, true)) })
	}
}

// The entry and its duplicate describe the same bytes by different checksums.
func TestTornEntryKeepsADuplicateWithTheOtherKindOfChecksum(t *testing.T) {
	for name, work := range map[string]func(b bench, id ids.ID){
		"merge": func(b bench, _ ids.ID) {
			b.snap()
			b.put(5, 1)
			b.maintain()
		},
		"pruning": func(b bench, id ids.ID) { b.must(b.prune(id, b.pruneRequest(false))) },
	} {
		for _, isFirstHashed := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, first log hashed: %v", name, isFirstHashed), func(t *testing.T) {
				b, id := newSuperblockBench(t, isFirstHashed)
				b.must(b.l.Save(Range{Off: 0, Len: Chunk}))
				b.replaceSaved(id, zeros())

				b.hashes = !isFirstHashed
				b.again()
				b.put(1, 0)

				work(b, id)
				b.expectChunk(id, 0, superblock(1))
			})
		}
	}
}

func TestEarlierReleasesRefuseExactlyTheLogsThatMayHaveHashes(t *testing.T) {
	b := newBench(t)
	expectRefused := func(id ids.ID, want bool) {
		t.Helper()
		stored := b.d.names[nameOf(b.l.logs[id].number)].Read(0, blockSize)

		err := check(stored, magicHead, scrambledVersion)
		if errors.Is(err, ErrVersion) != want {
			t.Errorf("a reader of version 2 gets %v, want a refusal: %v", err, want)
		}
	}

	first := b.snap()
	b.put(1, 0)
	b.maintain()

	b.hashes = true
	second := b.snap()
	b.put(2, 1)
	expectRefused(second, true)

	b.snap()
	b.put(3, 2)
	b.maintain()
	expectRefused(first, false)

	b.forget(second)
	b.maintain()
	expectRefused(first, true)
	b.again()
}

func TestChecksumWithAHashHasTheDocumentedValue(t *testing.T) {
	const crc, hash = 0x978678a9, 0x700c27
	h := header{hasHashes: true}

	if got := h.sumOf(bytes.Repeat([]byte{7}, blockSize)); got != crc^hash {
		t.Errorf("expected the checksum %08x, got %08x", crc^hash, got)
	}
	if got := h.sumOf(zeros()[:blockSize]); got != 0x98f94189 {
		t.Errorf("expected the plain CRC for zeros, got %08x", got)
	}
}
