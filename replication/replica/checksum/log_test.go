package checksum

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"sync"
	"syscall"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/sim"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/record"
	"github.com/pmsapp/pmsapp/replication/replica/record/recordtest"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

var errPowerCut = errors.New("the power is off")

// powerSupply lets the files of a machine take a number of steps.
type powerSupply struct {
	mu    sync.Mutex // guards steps, and the files
	steps int
}

// simFile is a file that loses unflushed sectors at a power cut.
type simFile struct {
	vfs.File
	power *powerSupply
	f     *sim.File

	refusesWrites bool
	fullAt        int64 // writes beyond this offset find no space; 0: there is no limit
	written, read int64 // bytes
	flushes       int
	cutsAtFlush   int // the power fails just before this flush, counted from 1; 0: it does not
}

func (f *simFile) step(do func()) error {
	f.power.mu.Lock()
	defer f.power.mu.Unlock()

	f.power.steps--
	if f.power.steps < 0 {
		return errPowerCut
	}
	do()

	return nil
}

func (f *simFile) ReadAt(b []byte, off int64) error {
	f.power.mu.Lock()
	defer f.power.mu.Unlock()

	f.f.ReadInto(b, off)
	f.read += int64(len(b))

	return nil
}

func (f *simFile) WriteAt(b []byte, off int64) error {
	if f.refusesWrites || (f.fullAt > 0 && off+int64(len(b)) > f.fullAt) {
		return syscall.ENOSPC
	}

	return f.step(func() {
		f.f.Write(off, b)
		f.written += int64(len(b))
	})
}

func (f *simFile) Flush() error {
	f.power.mu.Lock()
	f.cutsAtFlush--
	if f.cutsAtFlush == 0 {
		f.power.steps = 0
	}
	f.power.mu.Unlock()

	return f.step(func() {
		f.f.Flush().Done()
		f.flushes++
	})
}

func (f *simFile) Zero(off, n int64) error { return f.step(func() { f.f.Zero(off, n) }) }
func (f *simFile) Size() (int64, error)    { return f.f.Size(), nil }
func (f *simFile) Close() error            { return nil }

func (f *simFile) Extents(off, end int64) (out []peer.Extent, err error) {
	f.f.Extents(off, end-off, func(off, n int64) { out = append(out, peer.Extent{Off: off, Len: n}) })

	return out, nil
}

// logMachine has the checksums of a replica whose regions are all active. Its blocks are numbers.
type logMachine struct {
	rnd        *sim.Rand
	power      powerSupply
	data, sums *simFile
	size       int64
	table      *Table
	isFixed    bool // logs are written as by 0.7.0

	first    int64 // rounds write no block before this one
	last     uint64
	versions map[int64][]uint64 // for each block, its last acknowledged version and the later ones
}

func newLogMachine(seed uint64, size int64) *logMachine {
	m := &logMachine{rnd: sim.NewRand(seed), size: size, versions: map[int64][]uint64{}}
	m.data = &simFile{power: &m.power, f: sim.NewFile(size)}
	m.sums = &simFile{power: &m.power, f: sim.NewFile(FileSize(size))}

	return m
}

func blockOf(version uint64) []byte {
	return binary.BigEndian.AppendUint64(make([]byte, BlockSize-8, BlockSize), version)
}

func (m *logMachine) boot(steps int, hasHints bool) error {
	m.power.steps = steps

	m.table = New(m.sums, peer.Spec{Volume: ids.Volume{1}, Size: m.size})
	m.table.MayHash, m.table.FlushData = func() bool { return true }, m.flush
	if hasHints {
		m.table.AddHints(0, m.size)
	}

	return m.table.OpenLog(LogHost{
		Data:    m.data,
		Extend:  func(size int64) error { return m.data.step(func() { m.data.f.Grow(size) }) },
		Wants:   func() bool { return true },
		Forbids: func() bool { return false },
		MayGrow: func() bool { return !m.isFixed },
	})
}

func (m *logMachine) cutPower() {
	m.table.Close()
	m.data.f.Crash(m.rnd, nil)
	m.sums.f.Crash(m.rnd, nil)
}

func (m *logMachine) flush() error {
	if err := m.table.WriteLog(); err != nil {
		return err
	}

	mark := m.table.MarkLog()
	if err := m.data.Flush(); err != nil {
		return err
	}
	m.table.LogFlushed(mark)

	return nil
}

// round writes to n random blocks, and acknowledges that after one flush.
func (m *logMachine) round(n int) error {
	written := map[int64]uint64{}

	for range n {
		index := m.first + int64(m.rnd.Intn(int(m.size/BlockSize-m.first)))
		m.last++
		m.versions[index], written[index] = append(m.versions[index], m.last), m.last
		m.table.Put(index, blockOf(m.last))
	}

	if err := m.flush(); err != nil {
		return err
	}
	m.table.log.checkpoints.Wait() // So the seed decides everything.

	for index, version := range written {
		m.versions[index] = append([]uint64{0}, version) // The 0 says that a version was acknowledged.
	}

	return nil
}

// check returns an error if the hints are durable, and one is older than the last acknowledged write of its block.
func (m *logMachine) check() error {
	for index, versions := range m.versions {
		if !m.table.AreHintsDurable() || versions[0] != 0 {
			continue
		}

		stored := m.table.Describe(index, blockOf(0))[0].Stored
		if !slices.ContainsFunc(versions[1:], func(v uint64) bool { return peer.BlockHash(blockOf(v)) == stored }) {
			return fmt.Errorf("block %d should have the checksum of one of the versions %v", index, versions[1:])
		}
	}

	return nil
}

// TestAcknowledgedChecksumsSurviveEachPowerCut has rounds that fill no block of the log, several, and more than all.
func TestAcknowledgedChecksumsSurviveEachPowerCut(t *testing.T) {
	seeds := uint64(24)
	if testing.Short() {
		seeds = 2
	}

	for seed := range seeds {
		m := newLogMachine(seed, 8<<20)
		m.isFixed = seed%2 == 0
		if err := errors.Join(m.boot(1<<30, false), m.round(1)); err != nil {
			t.Fatal(err)
		}

		for life := range 8 {
			m.power.steps = m.rnd.Intn(6000)
			for m.round([]int{1, 30, 300, 900, 3500}[m.rnd.Weighted([]int{30, 30, 10, 3, 1})]) == nil {
			}

			m.cutPower()
			if err := errors.Join(m.boot(1<<30, true), m.check()); err != nil {
				t.Fatalf("seed %d, life %d: %v", seed, life, err)
			}
			if !m.table.AreHintsDurable() {
				t.Fatalf("seed %d, life %d: a power cut should leave the log intact", seed, life)
			}
		}
	}
}

// TestPowerCutWithinTheLogsWriteLosesNoChecksum ends each life between the write of the log and its flush.
func TestPowerCutWithinTheLogsWriteLosesNoChecksum(t *testing.T) {
	m := newLogMachine(1, 8<<20)
	if err := m.boot(1<<30, false); err != nil {
		t.Fatal(err)
	}

	for life := range 100 {
		for range 1 + m.rnd.Intn(12) {
			if err := m.round(1 + m.rnd.Intn(100)); err != nil {
				t.Fatal(err)
			}
		}

		m.last++
		m.versions[0] = append(m.versions[0], m.last)
		m.table.Put(0, blockOf(m.last))

		err := m.table.WriteLog()
		m.cutPower()

		if err = errors.Join(err, m.boot(1<<30, true), m.check()); err != nil {
			t.Fatalf("life %d: %v", life, err)
		}
	}
}

// TestRecordAheadOfItsWriteIsNotLost has what can happen between the record of a write and the storing of its leaf.
func TestRecordAheadOfItsWriteIsNotLost(t *testing.T) {
	for name, between := range map[string]func(m *logMachine) error{
		"nothing":      func(*logMachine) error { return nil },
		"other writes": func(m *logMachine) error { return m.round(600) },
		"a checkpoint": func(m *logMachine) error { return errors.Join(m.round(600), m.table.Sync()) },
		"a new log":    func(m *logMachine) error { return m.round(3500) },
		"a reader's record": func(m *logMachine) error {
			m.table.ForgetHints(0, BlockSize)

			return nil
		},
	} {
		for seed := range uint64(8) {
			m := newLogMachine(seed, 8<<20)
			m.first = 1
			err := errors.Join(m.boot(1<<30, false), m.round(1))

			m.table.Put(0, blockOf(1<<40))
			err = errors.Join(err, m.flush(), m.table.Sync())
			m.table.AddHints(0, BlockSize)

			const version = 1<<40 + 1
			sums := m.table.Sum(0, blockOf(version), make([]uint32, 1))
			m.table.RecordAhead(&sums)
			err = errors.Join(err, between(m))
			m.table.PutSums(&sums)

			err = errors.Join(err, m.round(1))
			m.versions[0] = []uint64{0, version}
			m.cutPower()

			if err = errors.Join(err, m.boot(1<<30, true), m.check()); err != nil || !m.table.AreHintsDurable() {
				t.Fatalf("after %s, with seed %d, the log should have the write's checksum: %v", name, seed, err)
			}
		}
	}
}

// wantNoHint cuts the power, and fails if the durable hint of block 0 is then that of a version.
func (m *logMachine) wantNoHint(t *testing.T, version uint64) {
	t.Helper()

	m.cutPower()
	if err := m.boot(1<<30, true); err != nil {
		t.Fatal(err)
	}

	stored := m.table.Describe(0, make([]byte, BlockSize))[0].Stored
	if m.table.AreHintsDurable() && stored == peer.BlockHash(blockOf(version)) {
		t.Errorf("version %d should not be the durable hint, because it would win against a newer one", version)
	}
}

func TestZeroOutlastsTheRecordOfAFailedWrite(t *testing.T) {
	m := newLogMachine(1, 8<<20)
	m.first = leafSums
	if err := errors.Join(m.boot(1<<30, false), m.round(1)); err != nil {
		t.Fatal(err)
	}

	sums := m.table.Sum(0, blockOf(7), make([]uint32, 1))
	m.table.RecordAhead(&sums)
	m.table.Forget(0, 1)
	err := m.flush()

	m.table.PutZeros(0, 1)
	if err = errors.Join(err, m.round(1)); err != nil {
		t.Fatal(err)
	}

	m.wantNoHint(t, 7)
}

func TestFlushWaitsForTheFirstWriteOfAnUnreadLog(t *testing.T) {
	m := newLogMachine(1, 8<<20)
	err := errors.Join(m.boot(1<<30, false), m.round(1), m.table.Sync())
	m.cutPower()
	err = errors.Join(err, m.boot(1<<30, false))

	m.table.Put(0, blockOf(7))
	end := m.table.LogEnd()

	// Another goroutine has come this far in WriteLog.
	if err = errors.Join(err, m.table.openOrMakeLog()); err != nil {
		t.Fatal(err)
	}

	if m.table.IsLogWritten(end) {
		t.Error("the flush should wait, because the record is not written yet")
	}
}

func TestLogThatCannotBeWrittenIsRemovedAndFailsNoWrite(t *testing.T) {
	m := newLogMachine(1, 8<<20)
	if err := errors.Join(m.boot(1<<30, false), m.round(10)); err != nil {
		t.Fatal(err)
	}

	m.data.refusesWrites = true
	if err := m.round(10); err != nil {
		t.Fatalf("the write should succeed without a log, but ends with: %v", err)
	}

	m.cutPower()
	if err := m.boot(1<<30, true); err != nil || m.table.AreHintsDurable() {
		t.Errorf("the next process should find no log, but takes its hints for durable (%v)", err)
	}
}

func TestNoCheckpointPassesALeafThatWasNotWritten(t *testing.T) {
	m := newLogMachine(1, 8<<20)
	if err := errors.Join(m.boot(1<<30, false), m.round(2000), m.table.Sync()); err != nil {
		t.Fatal(err)
	}

	m.sums.refusesWrites = true
	for range 20 {
		if err := errors.Join(m.round(300), m.table.Sync()); err != nil {
			t.Fatal(err)
		}
	}

	m.cutPower()
	m.sums.refusesWrites = false

	if err := errors.Join(m.boot(1<<30, true), m.check()); err != nil {
		t.Error(err)
	}
}

func TestRoundOfScatteredWritesCostsOneFlushAndFewBytes(t *testing.T) {
	const rounds, writes = 200, 32

	m := newLogMachine(1, 1<<30)

	// The first rounds let the log grow.
	if err := errors.Join(m.boot(1<<30, false), m.round(1), m.round(12000), m.round(1), m.table.Sync()); err != nil {
		t.Fatal(err)
	}

	m.data.written, m.data.flushes, m.sums.flushes = 0, 0, 0
	for range rounds {
		if err := m.round(writes); err != nil {
			t.Fatal(err)
		}
	}

	if got := m.data.flushes + m.sums.flushes; got != rounds {
		t.Errorf("%d rounds should take as many flushes, but take %d", rounds, got)
	}
	if share := float64(m.data.written) / (rounds * writes * BlockSize); share > 0.04 {
		t.Errorf("the log should add at most 4 %% to the bytes, but adds %.1f %%", 100*share)
	}
}

// TestFormatOfTheLog compares docs/dev/FORMATS.md with the code, byte by byte.
func TestFormatOfTheLog(t *testing.T) {
	b := make([]byte, logSectorSize)
	encodeLogSector(b, ids.Volume{7},
		logSector{number: 0x0102, base: 3, records: []logRecord{{0x0a0b, 4, 6, 0x0c0d0e0f}}})

	recordtest.Compare(t, "a sector", b, 512, map[int]string{0: "504d53434c4f470a" + "00000001" + "00000001",
		16: recordtest.ID(7), 32: "0000000000000102" + "0000000000000003", 48: "00000a0b" + "0406" + "0c0d0e0f"})

	encodeLogSector(b, ids.Volume{7}, logSector{logHeader: logHeader{generation: 0x010203, slots: 16}})

	recordtest.Compare(t, "a sector of a header", b, 512, map[int]string{
		0: "504d53434c4f470a" + "00000002" + "010203" + "00", 16: recordtest.ID(7), 48: "00000010"})

	for size, want := range map[int64][2]int64{
		512: {4096, 16 << 10}, 256 << 20: {256 << 20, 1 << 20}, 256<<20 + 512: {256<<20 + 4096, 2 << 20},
		1 << 40: {1 << 40, 4 << 20},
	} {
		if got := [2]int64{logStart(size), logSize(size)}; got != want {
			t.Errorf("the log behind %d bytes should have the start and length %v, but has %v", size, want, got)
		}
	}
}

func FuzzLogSector(f *testing.F) {
	valid := make([]byte, logSectorSize)
	encodeLogSector(valid, ids.Volume{1}, logSector{logHeader{}, 9, 1, []logRecord{{1, 2, 3, 4}, {5, 0, leafSums, 0}}})
	f.Add(slices.Clone(valid))
	encodeLogSector(valid, ids.Volume{1}, logSector{logHeader: logHeader{2, 16}})
	f.Add(valid)

	f.Fuzz(func(t *testing.T, b []byte) {
		raw := make([]byte, logSectorSize)
		copy(raw, b)
		binary.BigEndian.PutUint32(raw[logSectorSize-4:], crc32.Checksum(raw[:logSectorSize-4], record.Castagnoli()))

		sector, err := decodeLogSector(raw, ids.Volume{1})
		if err != nil {
			return
		}
		new(leaf).apply(sector.records, allBlocks)

		h, _ := decodeLogHeader(bytes.Repeat(raw, sectorsPerBlock), ids.Volume{1}, 1<<30)
		if h.size() < minLogSize || h.size() > maxLogSize {
			t.Errorf("a header should give a length that a log can have, but gives %d", h.size())
		}

		again := make([]byte, logSectorSize)
		encodeLogSector(again, ids.Volume{1}, sector)

		if used := logSectorHead + len(sector.records)*logRecordSize; !bytes.Equal(again[:used], raw[:used]) {
			t.Errorf("%x should be encoded as it was, but becomes %x", raw[:used], again[:used])
		}
	})
}
