package checksum

import (
	"errors"
	"fmt"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

const (
	manySteps = 1 << 30
	// growingSize is that of a replica whose log can double twice.
	growingSize = 64 << 20
)

func noError(t *testing.T, errs ...error) {
	t.Helper()

	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// restartInOrder makes all checksums durable, and starts without hints.
func (m *logMachine) restartInOrder(steps int) error {
	err := m.table.Sync()
	m.cutPower()

	return errors.Join(err, m.boot(steps, false))
}

// survivePowerCut returns an error unless a power cut leaves durable hints that are right.
func (m *logMachine) survivePowerCut() error {
	m.cutPower()

	if err := errors.Join(m.boot(manySteps, true), m.check()); err != nil {
		return err
	}
	if !m.table.AreHintsDurable() {
		return errors.New("the log should be intact, but is not")
	}

	return nil
}

func (m *logMachine) rounds(count, writes int) (err error) {
	for ; count > 0 && err == nil; count-- {
		err = m.round(writes)
	}

	return err
}

func TestFirstBlocksOfManyThinVolumesWriteLittle(t *testing.T) {
	const volumes, target = 200, 30 << 20

	m := newLogMachine(1, 32<<30)
	noError(t, m.boot(manySteps, false), m.round(1))

	if got := volumes * (BlockSize + m.data.written + m.sums.written); got > target {
		t.Errorf("%d first blocks should write at most %d bytes, but write %d", volumes, target, got)
	}

	m.cutPower()
	noError(t, m.boot(manySteps, true), m.check())

	if m.data.read > firstLogSize+vfs.BlockSize || m.table.LogBytes() != firstLogSize {
		t.Errorf("the log should have %d bytes after a crash, but has %d, and %d were read", firstLogSize,
			m.table.LogBytes(), m.data.read)
	}

	if got, err := SizeWithoutLog(m.data, ids.Volume{1}); err != nil || got != m.size {
		t.Errorf("the replica should have %d bytes without its log, but has %d (%v)", m.size, got, err)
	}
}

func TestOrderlyStartReadsOnlyTheHeader(t *testing.T) {
	for _, wasFixed := range []bool{false, true} {
		m := newLogMachine(1, growingSize)
		m.isFixed = wasFixed
		noError(t, m.boot(manySteps, false), m.rounds(40, 300))

		m.isFixed, m.data.read = false, 0
		noError(t, m.restartInOrder(manySteps))

		if m.data.read != 0 || m.table.LogBytes() != logSize(m.size) {
			t.Errorf("the start should read nothing and know the log's space, but reads %d bytes and counts %d",
				m.data.read, m.table.LogBytes())
		}

		noError(t, m.round(1))

		if m.data.read != vfs.BlockSize {
			t.Errorf("the first write should read one block, but reads %d bytes", m.data.read)
		}

		noError(t, m.survivePowerCut())
	}
}

func TestLogOfAQuietVolumeStaysSmall(t *testing.T) {
	m := newLogMachine(1, growingSize)
	noError(t, m.boot(manySteps, false))

	for range 20 {
		noError(t, m.rounds(4, 300), m.table.Sync()) // Clearing write-intent bits is a checkpoint.
	}

	if got := m.table.LogBytes(); got != firstLogSize {
		t.Errorf("the log should keep its %d bytes, but has %d", firstLogSize, got)
	}
}

func TestLogThatCannotGrowTakesCheckpoints(t *testing.T) {
	for _, writes := range []int{300, 7000} { // The latter do not fit into the log at once.
		m := newLogMachine(1, growingSize)
		m.data.fullAt = growingSize + firstLogSize
		noError(t, m.boot(manySteps, false), m.round(1), m.rounds(15000/writes, writes))

		if got := m.table.LogBytes(); got != firstLogSize || m.sums.flushes < 2 {
			t.Errorf("the log should keep its size by checkpoints, but has %d bytes after %d", got, m.sums.flushes)
		}
		noError(t, m.survivePowerCut())

		m.data.fullAt = 0
		noError(t, m.rounds(15000/writes, writes))

		if got := m.table.LogBytes(); got == firstLogSize {
			t.Errorf("the log should grow when there is space again, but has %d bytes", got)
		}
	}
}

func TestSteadyWritesCostAsMuchAsWithAFixedLog(t *testing.T) {
	const rounds, writes = 300, 64

	var flushes [2]int
	var written [2]int64

	for i, isFixed := range []bool{true, false} {
		m := newLogMachine(1, growingSize)
		m.isFixed = isFixed
		noError(t, m.boot(manySteps, false), m.rounds(rounds, writes), m.table.Sync())

		m.data.written, m.data.flushes, m.sums.flushes = 0, 0, 0
		noError(t, m.rounds(rounds, writes))

		flushes[i], written[i] = m.data.flushes+m.sums.flushes, m.data.written
	}

	if flushes[1] > flushes[0] || written[1] > written[0] {
		t.Errorf("a grown log should cost %d flushes and %d bytes like a fixed one, but costs %d and %d", flushes[0],
			written[0], flushes[1], written[1])
	}
}

// TestPowerCutAtEachStepOfAHeaderLosesNoChecksum cuts the power while a log gets a new generation, and while it grows.
// The next generation must not bring back what that has left.
func TestPowerCutAtEachStepOfAHeaderLosesNoChecksum(t *testing.T) {
	for name, test := range map[string]struct {
		isFixed bool
		writes  int // in the round that is interrupted
	}{
		"a new generation": {writes: 500},
		"a first header":   {writes: 500, isFixed: true},
		"two growths":      {writes: 12000},
	} {
		seeds := 48
		if testing.Short() || test.writes > 1000 {
			seeds = 12
		}

		for seed := range seeds {
			m := newLogMachine(uint64(seed), growingSize)
			m.isFixed, m.first = test.isFixed, growingSize/BlockSize-200 // The blocks have many versions.
			noError(t, m.boot(manySteps, false), m.rounds(3, 300))

			m.isFixed = false
			noError(t, m.restartInOrder(manySteps))

			m.data.cutsAtFlush = 1 + seed%4
			for m.round(test.writes) == nil {
			}

			err := errors.Join(m.survivePowerCut(), m.restartInOrder(manySteps), m.round(100), m.survivePowerCut())
			if err != nil {
				t.Fatalf("%s, seed %d: %v", name, seed, err)
			}
		}
	}
}

func TestDamageAnywhereInAGrownLogIsNoticed(t *testing.T) {
	for _, slot := range []int64{0, 1, 16, 63} {
		t.Run(fmt.Sprint("slot ", slot), func(t *testing.T) {
			m := newLogMachine(1, growingSize)
			noError(t, m.boot(manySteps, false), m.rounds(30, 300))
			m.cutPower()

			m.data.f.CorruptMedia(growingSize+slot*vfs.BlockSize, make([]byte, vfs.BlockSize), true)
			noError(t, m.boot(manySteps, true))

			if m.table.AreHintsDurable() {
				t.Error("the hints should not count as durable")
			}
		})
	}
}

func TestNewGenerationIsDurableBeforeItsFirstRecord(t *testing.T) {
	m := newLogMachine(1, growingSize)
	noError(t, m.boot(manySteps, false), m.round(1), m.restartInOrder(manySteps))

	m.data.written, m.data.cutsAtFlush = 0, 1
	err := m.round(1)

	if !errors.Is(err, errPowerCut) || m.data.written != vfs.BlockSize {
		t.Errorf("only the header should precede the first flush, but %d bytes do (%v)", m.data.written, err)
	}
}
