package checksum

import (
	"errors"
	"testing"

	"github.com/pmsapp/pmsapp/internal/sim"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// These tests have a log whose records outlive what the checksum file knows of their blocks.

func TestZeroOutlastsTheRecordsOfALostChecksumFile(t *testing.T) {
	m := newLogMachine(1, 8<<20)
	m.first = leafSums
	err := errors.Join(m.boot(1<<30, false), m.round(1))

	m.table.Put(0, blockOf(7))
	err = errors.Join(err, m.flush(), m.table.Sync())
	m.cutPower()

	m.sums.f = sim.NewFile(FileSize(m.size)) // Open recreates a corrupt file.
	err = errors.Join(err, m.boot(1<<30, false))

	m.table.PutZeros(0, 1)
	if err = errors.Join(err, m.round(1)); err != nil {
		t.Fatal(err)
	}

	m.wantNoHint(t, 7)
}

func TestSuspectBlockThatWasReadOutlastsALeafThatCannotBeWritten(t *testing.T) {
	m := newLogMachine(1, 8<<20)
	m.first = leafSums
	err := errors.Join(m.boot(1<<30, false), m.round(1))

	m.table.Put(0, blockOf(7))
	err = errors.Join(err, m.flush())
	m.cutPower()

	m.sums.refusesWrites = true
	err = errors.Join(err, m.boot(1<<30, true))

	isReported := false
	m.table.ReportUnverified = func([]peer.Extent) { isReported = true }
	if err = errors.Join(err, m.table.Verify(0, blockOf(8), Accept), m.round(1)); err != nil {
		t.Fatal(err)
	}
	if !isReported {
		t.Error("the bytes of the unfinished write should be reported")
	}

	m.sums.refusesWrites = false
	m.wantNoHint(t, 7)
}

func TestZeroOutlastsTheRecordOfALeafThatWasNeverStored(t *testing.T) {
	m := newLogMachine(1, 8<<20)
	m.first = leafSums
	err := errors.Join(m.boot(1<<30, false), m.round(1))

	m.sums.refusesWrites = true
	m.table.Put(0, blockOf(7))
	err = errors.Join(err, m.flush())

	m.table.PutZeros(0, 1)
	if err = errors.Join(err, m.flush()); err != nil {
		t.Fatal(err)
	}

	m.sums.refusesWrites = false
	m.wantNoHint(t, 7)
}
