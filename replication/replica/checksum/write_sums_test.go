package checksum

import (
	"errors"
	"testing"

	"github.com/pmsapp/pmsapp/replication/peer"
)

func TestWriteAcrossLeavesKeepsEachChecksumOverAPowerCut(t *testing.T) {
	const first, blocks = leafSums - 3, leafSums + 5

	var data []byte
	for version := range uint64(blocks) {
		data = append(data, blockOf(1+version)...)
	}

	for _, isRecordedAhead := range []bool{false, true} {
		m := newLogMachine(1, 8<<20)
		if err := errors.Join(m.boot(1<<30, false), m.round(1)); err != nil {
			t.Fatal(err)
		}

		sums := m.table.Sum(first, data, make([]uint32, blocks))
		if isRecordedAhead && !m.table.RecordAhead(&sums) {
			t.Fatal("expected a log for the records")
		}
		m.table.PutSums(&sums)

		err := m.flush()
		m.cutPower()
		if err = errors.Join(err, m.boot(1<<30, true)); err != nil {
			t.Fatal(err)
		}

		for i, got := range m.table.Describe(first, data) {
			if want := peer.BlockHash(data[i*BlockSize:][:BlockSize]); got.Stored != want {
				t.Fatalf("recorded ahead %v: block %d has the hint %x, want %x", isRecordedAhead, i, got.Stored, want)
			}
		}
	}
}
