package undo

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/sim"
)

// machine is a replica with its logs, and a record of what its snapshots must contain. It lives several times. Each
// life ends at some step of the disk, because the process dies or the power fails.
type machine struct {
	d     *memDisk
	rnd   *sim.Rand
	l     *Logs
	live  memLive
	value uint64
	names map[ids.ID][]uint64 // what each sector has in each snapshot
	begun ids.ID              // a snapshot point that is no snapshot yet; zero: there is none
	then  []uint64            // what each sector has in that snapshot point
	woken atomic.Bool         // Wake was called
	// keep and loose plant bugs. keep is called instead of Logs.Save. With loose, a snapshot point gets its name before
	// the bytes from before it are flushed. With hasty, logs count as indexed whose tables were not read.
	keep  func(...Range) error
	loose bool
	hasty bool
	// forgetful plants the bug that the capacity of a file is preallocated again, although it has old bytes.
	forgetful bool
	// held has the snapshots that clones read. gone has those of them that were deleted: they must stay as they are.
	held, gone map[ids.ID]bool
	hurt       bool        // a log was corrupted: snapshots may be lost, but never wrong
	sick       bool        // the disk fails to read some blocks
	ampleSpace atomic.Bool // files are reused
	watch      lockWatch
	// These vary the work. firstCapacity and mergeWaits are those of Options.
	firstCapacity uint32
	mergeWaits    func(first, second table) bool
	tables        *TableCache
	stride        int64  // copies and merges have a checkpoint after so many bytes; 0: they may have none
	loan          int64  // how much space a merge gets at most; 0: all that it wants
	copying       ids.ID // a snapshot point whose unfinished copy is wanted after a restart
	scrambles     bool   // new logs are scrambled
	hashes        bool   // the checksums in new logs include a hash
}

const liveSize = 24 * Chunk

func newMachine(seed uint64) *machine {
	d := newMemDisk(seed, liveSize)
	return &machine{d: d, rnd: sim.NewRand(seed + 1), live: d.replica(), names: map[ids.ID][]uint64{},
		held: map[ids.ID]bool{}, gone: map[ids.ID]bool{}}
}

// vary makes some machines do with their small logs what the program does only with large ones: the first step grows,
// merges wait, space comes in units, work has checkpoints, and logs are scrambled. Most of them cache tables.
func (m *machine) vary(n int) {
	if n%3 != 0 {
		m.firstCapacity, m.tables = 1, &TableCache{}
	}
	if n%5 < 2 {
		m.mergeWaits = func(first, second table) bool { return first.entries > second.entries }
	}
	if n%7 < 2 {
		m.d.unit = 3 * Chunk
	}
	if n%11 < 6 {
		m.stride = 2 * Chunk
	}
	if n%13 < 5 {
		m.loan = testLoan
	}
	if n%17 < 6 {
		m.scrambles, m.d.unit = true, 3*Chunk
	}
}

func (m *machine) id() ids.ID {
	return ids.ID(m.rnd.ID())
}

// open begins a life. It drops all snapshot points that are not snapshots.
func (m *machine) open() error {
	var err error
	m.begun = ids.ID{}
	m.l, err = Open(m.d, Options{Live: m.live, Wake: func() { m.woken.Store(true) }, NewID: m.id,
		HasAmpleSpace: m.ampleSpace.Load, MayScramble: func() bool { return m.scrambles },
		MayHash:       func() bool { return m.hashes },
		TableCache:    func() *TableCache { return m.tables },
		MayCheckpoint: func() bool { return m.stride > 0 },
		BorrowSpace:   func(want int64) (int64, func()) { return min(want, cmp.Or(m.loan, want)), func() {} },
		geo:           geometry{step: 8, entries: 1},
		records:       30,
		long:          5,
		watch:         m.watch,
		firstCapacity: m.firstCapacity,
		mergeWaits:    m.mergeWaits,
		copyStride:    m.stride,
		mergeStride:   func(int64) int64 { return m.stride }})
	if err != nil {
		return err
	}
	for id := range m.held {
		if err := m.l.Hold(id); err != nil && !m.hurt {
			return err
		}
	}
	for _, c := range m.l.Points() {
		if m.names[c.ID] == nil && c.ID != m.copying || m.gone[c.ID] {
			m.l.Drop(c.ID)
		}
	}
	return m.checkAll()
}

// all returns the ids of the snapshots, in the same order in each run.
func (m *machine) all() []ids.ID {
	return slices.SortedFunc(maps.Keys(m.names), func(a, b ids.ID) int { return slices.Compare(a[:], b[:]) })
}

func (m *machine) checkAll() error {
	for _, id := range m.all() {
		if err := m.check(id); err != nil {
			return err
		}
	}
	return nil
}

// check reads some parts of a snapshot, and compares them with what they must contain.
func (m *machine) check(id ids.ID) error {
	want := m.names[id]
	s, err := m.l.Snapshot(id)
	if m.hurt && errors.Is(err, ErrNoPoint) {
		return nil
	}
	if err != nil {
		return err
	}
	defer s.Close()
	if s.Size() != int64(len(want))*sectorSize {
		return fmt.Errorf("cut %s has %d bytes, not %d sectors", id, s.Size(), len(want))
	}
	from, n := 0, len(want)
	if m.rnd.Chance(0.5) {
		from = m.rnd.Intn(n)
		n = 1 + m.rnd.Intn(n-from)
	}
	b := make([]byte, n*sectorSize)
	if err := s.ReadAt(b, int64(from)*sectorSize); m.hurt && errors.Is(err, ErrMedium) {
		return nil
	} else if err != nil {
		return err
	}
	for i := range n {
		if got := binary.BigEndian.Uint64(b[i*sectorSize:]); got != want[from+i] {
			return fmt.Errorf("cut %s: sector %d has %d, not %d", id, from+i, got, want[from+i])
		}
	}
	if err := m.checkRanges(s, want, from, from+n); err != nil && !(m.hurt && errors.Is(err, ErrMedium)) {
		return fmt.Errorf("cut %s: %w", id, err)
	}
	return nil
}

// now returns the current value of each sector.
func (m *machine) now() []uint64 {
	list := make([]uint64, m.d.live.Size()/sectorSize)
	b := m.d.live.Read(0, m.d.live.Size())
	for i := range list {
		list[i] = binary.BigEndian.Uint64(b[i*sectorSize:])
	}
	return list
}

func fill(b []byte, v uint64) {
	for i := 0; i < len(b); i += sectorSize {
		binary.BigEndian.PutUint64(b[i:], v)
	}
}

func (m *machine) write() error {
	blocks := int(m.d.live.Size() / blockSize)
	var list []Range
	for range 1 + m.rnd.Intn(3) {
		from := m.rnd.Intn(blocks)
		count := 1 + m.rnd.Intn(min(blocks-from, 20))
		list = append(list, Range{Off: int64(from) * blockSize, Len: int64(count) * blockSize})
	}
	keep := m.l.Save
	if m.keep != nil {
		keep = m.keep
	}
	if err := keep(list...); err != nil {
		return err
	}
	for _, r := range list {
		if !m.l.IsSaved(r.Off, r.Len) && m.keep == nil {
			return errors.New("what was kept is not")
		}
		m.value++
		b := make([]byte, r.Len)
		if m.rnd.Chance(0.8) {
			fill(b, m.value)
		}
		if err := m.live.WriteAt(b, r.Off); err != nil {
			return err
		}
	}
	if m.rnd.Chance(0.6) {
		return m.live.Flush()
	}
	return nil
}

// cut makes a snapshot point. After some writes, commit turns it into a snapshot.
func (m *machine) cut() error {
	id := m.id()
	if err := m.l.BeginVerified(id); err != nil {
		return err
	}
	m.begun, m.then = id, m.now()
	return nil
}

func (m *machine) commit() error {
	if m.begun.IsZero() {
		return m.cut()
	}
	err := m.l.Persist(m.begun)
	if err == nil && !m.loose {
		err = m.live.Flush()
	}
	if err != nil {
		return err
	}
	m.names[m.begun] = m.then
	id := m.begun
	m.begun = ids.ID{}
	if m.rnd.Chance(0.5) {
		return m.l.Label(id, ids.ID{1}, 7)
	}
	return nil
}

func (m *machine) drop() {
	if all := m.all(); len(all) > 0 {
		m.forget(all[m.rnd.Intn(len(all))])
	}
}

// forget deletes a snapshot.
func (m *machine) forget(id ids.ID) {
	if m.gone[id] = m.held[id]; !m.gone[id] {
		delete(m.names, id)
	}
	m.l.Drop(id)
}

// clones has clones begin to read a snapshot, or end to read it.
func (m *machine) clones() error {
	all := m.all()
	if len(all) == 0 {
		return nil
	}
	id := all[m.rnd.Intn(len(all))]
	if !m.held[id] {
		m.held[id] = true
		if err := m.l.Hold(id); err != nil && !m.hurt {
			return err
		}
		for _, x := range m.l.logs {
			if m.hasty {
				x.indexed = m.l.index
			}
		}
		return nil
	}
	delete(m.held, id)
	if m.gone[id] {
		delete(m.names, id)
	}
	m.l.Release(id)
	return nil
}

func (m *machine) work() error {
	switch k := m.rnd.Intn(31); {
	case k < 12:
		return m.write()
	case k < 14:
		return m.cut()
	case k < 18:
		return m.commit()
	case k < 20:
		m.drop()
	case k < 24:
		if m.forgetful && m.l.tail != nil {
			m.l.tail.capacity.Store(min(m.l.tail.capacity.Load(), 1))
		}
		m.woken.Store(false)
		return m.l.Maintain(context.Background())
	case k == 24 && m.d.live.Size() < 2*liveSize:
		m.d.live.Grow(m.d.live.Size() + 3*blockSize)
	case k == 25: // the process ends, and nothing is lost
		return errors.Join(m.l.Close(), m.open())
	case k == 26:
		return m.bring()
	case k == 27:
		return m.clones()
	default:
		return m.checkAll()
	}
	return nil
}

// lives runs one life, for at most steps steps of the disk.
func (m *machine) lives(steps int) error {
	m.d.stop = m.d.steps + steps
	m.hashes = steps%2 == 0 // so logs with both kinds of checksums follow each other
	err := m.open()
	for err == nil && !m.d.dead() {
		err = m.work()
	}
	if m.l != nil {
		m.l.Close()
	}
	if m.rnd.Chance(0.7) {
		m.d.crash()
	}
	m.d.stop = 0
	if err == nil || strings.Contains(err.Error(), errCrashed.Error()) {
		return nil
	}
	return err
}

func survive(seed uint64, first int, plant func(*machine)) error {
	m := newMachine(seed)
	m.ampleSpace.Store(first%4 != 0)
	m.vary(first)
	if plant != nil {
		plant(m)
	}
	for life, steps := range []int{first, 1 + m.rnd.Intn(150), 1 + m.rnd.Intn(80), 1 + m.rnd.Intn(150), 300} {
		if err := m.lives(steps); err != nil {
			return fmt.Errorf("seed %d, first %d, life %d: %w", seed, first, life, err)
		}
	}
	// When no snapshot point is left, no log may be left either.
	m.d.stop = 0
	if err := m.open(); err != nil {
		return fmt.Errorf("seed %d, first %d, at the end: %w", seed, first, err)
	}
	for id := range m.names {
		m.l.Drop(id)
		m.l.Release(id)
	}
	if err := m.l.Maintain(context.Background()); err != nil {
		return err
	}
	if err := m.l.Close(); err != nil {
		return err
	}
	if names, _ := m.d.List(); len(names) > 1 { // one file for the next log is allowed
		return fmt.Errorf("seed %d, first %d: nobody wants a cut, and there are %v", seed, first, names)
	}
	return nil
}

// TestCrashPoints ends the first life at each step in turn. The power failure leaves something different each time.
func TestCrashPoints(t *testing.T) {
	for first := 1; first <= 80; first++ {
		if err := survive(uint64(first)*17, first, nil); err != nil {
			t.Fatal(err)
		}
	}
}

// TestCrashPointsBite plants bugs, and checks that each of them is found.
func TestCrashPointsBite(t *testing.T) {
	skip := func(what string, every int) func(*machine) {
		return func(m *machine) {
			n := 0
			m.d.skip = func(w, name string) bool { n++; return w == what && name != "live" && n%every == 0 }
		}
	}
	for name, plant := range map[string]func(*machine){
		"nothing is kept": func(m *machine) { m.keep = func(...Range) error { return nil } },
		"a piece is changed while its old bytes are not durable": skip("flush", 1),
		"one flush in seven is left out":                         skip("flush", 7),
		"the name of a log is not durable":                       skip("sync", 1),
		"writes wait for one of their pieces only": func(m *machine) {
			m.keep = func(list ...Range) error { return m.l.Save(list[0]) }
		},
		"the bytes from before a cut are not durable when it is named": func(m *machine) { m.loose = true },
		"the index lacks some logs that count as indexed":              func(m *machine) { m.hasty = true },
		"zeros are written to space that a run has used":               func(m *machine) { m.forgetful = true },
	} {
		t.Run(name, func(t *testing.T) {
			for first := 1; first <= 300; first++ {
				if err := survive(uint64(first)*17, first, plant); err != nil {
					t.Log(err)
					return
				}
			}
			t.Error("it was not found")
		})
	}
}

// damage changes a sector of a log: it flips a bit, or copies another sector over it.
func (m *machine) damage() {
	names := slices.Sorted(maps.Keys(m.d.names))
	if len(names) == 0 {
		return
	}
	type place struct {
		f  *sim.File
		at int64
	}
	var ours, all []place // sectors with headers, entries or tables; and all sectors that are not zeros
	for _, name := range names {
		f := m.d.names[name]
		plain := plainBytes(f)
		for at := int64(0); at < f.Size(); at += sectorSize {
			if b := plain[at:][:sectorSize]; string(b[:3]) == "PMS" {
				ours = append(ours, place{f, at})
			} else if !block.IsZero(b) {
				all = append(all, place{f, at})
			}
		}
	}
	pick := func() (*sim.File, int64) {
		list := ours
		if len(all) > 0 && m.rnd.Chance(0.3) {
			list = all
		}
		p := list[m.rnd.Intn(len(list))]
		return p.f, p.at
	}
	if len(ours) == 0 {
		return
	}
	f, at := pick()
	b := slices.Clone(f.Read(at, sectorSize))
	if m.rnd.Chance(0.7) {
		b[m.rnd.Intn(sectorSize)] ^= 1 << m.rnd.Intn(8)
	} else {
		o, from := pick()
		copy(b, o.Read(from, sectorSize))
	}
	put(f, at, b)
	m.hurt = true
}

func put(f *sim.File, at int64, b []byte) {
	f.Write(at, b)
	f.FlushRange(at, int64(len(b))).Done()
}

// TestCorruption: whatever is corrupt in the logs, reading a snapshot returns the right bytes or an error.
func TestCorruption(t *testing.T) {
	for seed := range uint64(60) {
		m := newMachine(seed)
		m.ampleSpace.Store(seed%2 == 0)
		m.vary(int(seed))
		for range 6 {
			if err := m.lives(20 + m.rnd.Intn(150)); err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
			m.damage()
		}
	}
}
