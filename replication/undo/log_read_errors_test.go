package undo

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// snaps makes snapshots, each followed by some writes.
func (b bench) snaps(n int) (all []ids.ID) {
	b.Helper()
	for p := range int64(n) {
		all = append(all, b.snap())
		b.put(uint64(p)+1, 0, p+1)
	}
	return all
}

// TestNewestFailsToRead: when the logs are opened, the newest log cannot be read, or the file that was made in advance.
// Soon after it can be read again. The log that has begun in the meantime comes after it, whether or not anything was
// written.
func TestNewestFailsToRead(t *testing.T) {
	for _, ahead := range []bool{false, true} {
		for _, quiet := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				b := newBench(t)
				b.snaps(3)
				b.maintain()
				b.d.sick = nameOf(b.l.newest.number)
				if ahead {
					b.d.sick = nameOf(b.l.spare.number)
				}
				b.hurt = true
				b.again()
				b.hurt = false
				if quiet {
					b.d.sick = ""
					time.Sleep(retryAfter)
					b.maintain()
					b.snap()
				} else {
					b.put(9, 0, 1, 2, 3, 4)
					b.d.sick = ""
					b.again()
				}
				for range 2 {
					b.maintain()
					b.must(b.checkAll())
					b.again()
				}
			})
		}
	}
}

// TestMergeBehindFailure: a log was merged into the one before it, but its file cannot be removed. Then the next log
// must not be merged into the log that is to be removed.
func TestMergeBehindFailure(t *testing.T) {
	b := newBench(t)
	all := b.snaps(4)
	b.maintain()
	failed := false
	b.d.refuse = func(what, _ string) error {
		if what != "remove" || failed {
			return nil
		}
		failed = true
		return syscall.EIO
	}
	for _, id := range all[1:3] {
		b.l.Drop(id)
		delete(b.names, id)
	}
	if err := b.l.Maintain(t.Context()); err != nil && !failed {
		t.Fatal(err)
	}
	b.maintain()
	b.must(b.checkAll())
	if len(b.l.logs) != 2 {
		t.Error("they are not joined")
	}
	b.again()
}

// TestUnopened: a log cannot be opened, however long that lasts. It must never count as an unfinished file: otherwise
// snapshot points that are read through it would return bytes that have changed since.
func TestUnopened(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		b.snaps(2)
		name := nameOf(b.l.newest.number)
		b.hurt, b.d.sick = true, name
		b.again()
		b.d.refuse = func(what, of string) error {
			if what == "open" && of == name {
				return syscall.EMFILE
			}
			return nil
		}
		b.d.sick = ""
		b.put(9, 5)
		for range 12 {
			time.Sleep(retryAfter)
			b.l.Maintain(t.Context())
			for range 5 {
				b.must(b.checkAll())
			}
		}
		b.d.refuse = nil
		time.Sleep(retryAfter)
		b.maintain()
		b.hurt = false
		b.must(b.checkAll())
	})
}

// TestDuplicatesAgain: a log cannot be merged into the one before it, which is corrupt. When another log was merged
// into the first one, its new duplicates are freed as well.
func TestDuplicatesAgain(t *testing.T) {
	b := newBench(t)
	first := b.snap()
	b.put(1, 0, 1, 2, 3)
	second := b.snap()
	b.put(2, 0)
	third := b.snap()
	b.put(3, 1, 2, 3)
	b.snap()
	b.maintain()
	b.l.logs[first].header.tableCorrupt, b.l.logs[first].checkedAt = true, time.Now()
	x := b.l.logs[second]
	for _, id := range []ids.ID{second, third} {
		b.l.Drop(id)
		delete(b.names, id)
		b.maintain()
	}
	if b.l.logs[third] != nil {
		t.Fatal("they are not joined")
	}
	b.must(b.l.withCursor(x, func(c *cursor) error {
		for e, ok := c.peek(); ok; e, ok = c.peek() {
			if !block.IsZero(b.d.names[nameOf(x.number)].Read(int64(e.slot)*Chunk, Chunk)) {
				t.Error("it is kept twice:", e.chunk)
			}
			c.skip()
		}
		return nil
	}))
	b.must(b.checkAll())
}

// TestTwoMoments: if a disk fails twice, for a moment each time, the time in between does not count.
func TestTwoMoments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		all := b.snaps(4)
		b.maintain()
		x := b.l.logs[all[1]]
		b.d.sickAt = Range{Off: Chunk, Len: x.header.table.at - Chunk} // the old bytes of the log
		b.l.Drop(all[1])
		delete(b.names, all[1])
		for range 2 {
			b.d.sick = nameOf(x.number)
			if err := b.l.Maintain(t.Context()); !errors.Is(err, ErrUnreadable) {
				t.Error("it is decided at once:", err)
			}
			b.d.sick = ""
			time.Sleep(time.Hour)
		}
		b.maintain()
		b.must(b.checkAll())
		if len(b.l.logs) != 3 {
			t.Error("it is not joined")
		}
	})
}

// TestMomentBesideBadBlock: a disk has a bad block. While the log with that block is merged, the disk also fails for
// a moment. Only the bad block is lost.
func TestMomentBesideBadBlock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		first := b.snap()
		b.put(1, 0)
		second := b.snap()
		b.put(2, 2, 4, 6, 8)
		b.snap()
		b.maintain()
		x := b.l.logs[second]
		var bad, next Range
		b.must(b.l.withCursor(x, func(c *cursor) error {
			e, _ := c.peek()
			bad = Range{Off: int64(e.slot)*Chunk + blockSize, Len: blockSize}
			next = Range{Off: bad.Off + 2*Chunk, Len: blockSize}
			return nil
		}))
		name := nameOf(x.number)
		away, was := false, 0
		b.d.fails = func(of string, r Range) bool {
			if of != name {
				return false
			}
			if away && meets(r, next) { // each file fails once
				was = 20
			}
			if was > 0 {
				was--
				return true
			}
			return meets(r, bad)
		}
		b.l.Drop(second)
		delete(b.names, second)
		for range 10 {
			if err := b.l.Maintain(t.Context()); !errors.Is(err, ErrUnreadable) {
				t.Fatal("it is joined:", err)
			}
			time.Sleep(retryAfter)
		}
		away = true
		if err := b.l.Maintain(t.Context()); !errors.Is(err, ErrUnreadable) {
			t.Error("it is joined while the disk fails:", err)
		}
		away, was = false, 0
		for range 12 {
			time.Sleep(retryAfter)
			b.l.Maintain(t.Context())
		}
		if len(b.l.logs) != 2 {
			t.Error("it is not joined")
		}
		for at := int64(0); at < liveSize; at += blockSize {
			if _, err := b.reads(first, at, blockSize); (err != nil) != (at == 2*Chunk+blockSize) {
				t.Error(at, err)
			}
		}
	})
}

// TestFailingDiskIsLeftAlone: a block that cannot be read is not tried all the time. Each attempt may take the disk
// seconds, and hosts wait for the disk, too.
func TestFailingDiskIsLeftAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		all := b.snaps(4)
		b.maintain()
		b.put(9, 1, 2, 3)
		name, failed := nameOf(b.l.newest.number), 0
		b.d.fails = func(of string, r Range) bool {
			if of == name && meets(r, Range{Off: Chunk, Len: blockSize}) {
				failed++
				return true
			}
			return false
		}
		names := b.names
		b.names = nil
		b.again()
		b.names = names
		b.l.Drop(all[1])
		for range 10 {
			b.l.Maintain(t.Context())
			if s, err := b.l.Snapshot(all[3]); err == nil {
				s.ReadAt(make([]byte, Chunk), 0)
				s.Close()
			}
		}
		if failed == 0 || failed > 4 {
			t.Errorf("it was read %d times", failed)
		}
	})
}

// TestCorruptInode: if the file system reports a file as corrupt, only the log in that file is affected.
func TestCorruptInode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		all := b.snaps(4)
		b.maintain()
		name := nameOf(b.l.logs[all[1]].number)
		b.d.refuse = func(what, of string) error {
			if what == "open" && of == name {
				return syscall.EUCLEAN
			}
			return nil
		}
		b.hurt = true
		b.again()
		if b.l.ReadError() == nil {
			t.Error("it says that it has all")
		}
		b.maintain()
		for i := range 13 {
			for _, id := range all[2:] { // these snapshots do not need the log
				if _, err := b.reads(id, 0, liveSize); err != nil {
					t.Error(i, err)
				}
			}
			time.Sleep(retryAfter)
			b.maintain()
		}
		if b.d.names[name] != nil || b.l.ReadError() != nil {
			t.Error("it stays for ever")
		}
		b.must(b.checkAll())
	})
}

// TestMomentIsNoCorruption: if a disk fails to read old bytes for a moment, whoever reads them then gets a medium
// error. But the snapshot is not listed as corrupt.
func TestMomentIsNoCorruption(t *testing.T) {
	for _, sorted := range []bool{false, true} {
		for _, what := range []string{"bytes", "differences"} {
			synctest.Test(t, func(t *testing.T) {
				b := newBench(t)
				all := b.snaps(2)
				id := all[1]
				if sorted {
					b.maintain()
					id = all[0]
				}
				names := b.names
				b.names = nil // its snapshots are not read
				b.must(b.l.Close())
				l, err := Open(b.d, b.l.opt)
				b.must(err)
				b.l, b.names = l, names
				b.d.sick = nameOf(b.l.logs[id].number)
				s, err := b.l.Snapshot(id)
				b.must(err)
				if what == "bytes" {
					err = s.ReadAt(make([]byte, Chunk), 5*Chunk)
				} else {
					_, err = s.Diff(ids.ID{}, 0, liveSize, 100)
				}
				if !errors.Is(err, ErrMedium) {
					t.Error("it knows what it could not read:", err)
				}
				for range 2 {
					for _, c := range b.l.Points() {
						if c.Corrupt || !c.Complete {
							t.Errorf("%s, a table %v: %+v", what, sorted, c)
						}
					}
					b.d.sick = ""
					time.Sleep(retryAfter)
					b.maintain()
				}
				b.must(errors.Join(s.Close(), b.checkAll()))
			})
		}
	}
}

// TestDropOfUnreadable: a snapshot is dropped while its log cannot be read. It must not come back when the log can be
// read.
func TestDropOfUnreadable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		all := b.snaps(3)
		b.maintain()
		b.hurt, b.d.sick = true, nameOf(b.l.logs[all[0]].number)
		b.again()
		b.l.Drop(all[0])
		delete(b.names, all[0])
		b.d.sick = ""
		time.Sleep(retryAfter)
		b.maintain()
		b.hurt = false
		b.must(b.checkAll())
		if c := b.l.Points(); len(c) != 2 || b.l.logs[all[0]] != nil {
			t.Errorf("it keeps its room: %+v", c)
		}
	})
}

// TestUnreadableAfterReopen: a snapshot was copied again because its log was corrupt. When the logs are opened, the
// copy cannot be read. It replaces the corrupt log as soon as it can.
func TestUnreadableAfterReopen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		all := b.snaps(3)
		b.maintain()
		x := b.l.logs[all[1]]
		put(b.d.names[nameOf(x.number)], x.header.table.at+100, []byte{0xff})
		if _, err := b.reads(all[1], 0, Chunk); !errors.Is(err, ErrMedium) {
			t.Fatal(err)
		}
		_, err := b.l.BeginCopy(all[1], all[2], liveSize)
		b.must(err)
		right := make([]byte, 3*Chunk)
		for i, v := range []uint64{1, 1, 77} {
			fill(right[i*Chunk:][:Chunk], v)
		}
		b.must(errors.Join(b.l.FillCopy(all[1], right, 0), b.l.EndCopy(all[1])))
		b.hurt, b.d.sick = true, nameOf(b.l.logs[all[1]].number)
		b.again()
		b.d.sick = ""
		time.Sleep(retryAfter)
		b.maintain()
		b.hurt = false
		for range 2 {
			b.must(b.checkAll())
			for _, c := range b.l.Points() {
				if c.Corrupt || !c.Complete {
					t.Errorf("%+v", c)
				}
			}
			b.again()
		}
	})
}

// TestFailureIsFollowed: a block that could not be read is tried again until it is known whether it is corrupt. After
// that, ReclaimableBytes counts the rest of the log again, and the bad block is read only rarely.
func TestFailureIsFollowed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		b.d.live.Grow(600 * Chunk)
		b.l.opt.records = 1000
		id := b.snap()
		for p := range int64(200) {
			b.put(1, 3*p)
		}
		b.snap()
		b.maintain()
		x, read := b.l.logs[id], 0
		bad := Range{Off: x.header.table.at + blockSize, Len: blockSize}
		b.d.fails = func(name string, r Range) bool {
			if name != nameOf(x.number) || !meets(r, bad) {
				return false
			}
			read++
			return true
		}
		if n, err := b.l.ReclaimableBytes(t.Context(), id); n != 0 || err != nil {
			t.Error(n, err)
		}
		for range 13 {
			time.Sleep(retryAfter)
			b.l.Maintain(t.Context())
		}
		// A third of the chunks counts. The chunks behind liveSize were all zeros.
		if n, err := b.l.ReclaimableBytes(t.Context(), id); n != liveSize/3 || err != nil {
			t.Error("it is not told what the rest frees:", n, err)
		}
		if _, err := b.reads(id, 590*Chunk, Chunk); !errors.Is(err, ErrMedium) {
			t.Error(err)
		}
		read = 0
		for range 24 * 60 {
			time.Sleep(retryAfter)
			b.l.Maintain(t.Context())
		}
		if c := b.l.Points(); !c[0].Corrupt || read == 0 || read > 24*60/2 {
			t.Errorf("%+v, read %d times", c, read)
		}
	})
}

// sicken makes the disk fail to read one block of a log's file, or the whole file, or all present files. Files that
// fail completely cannot be opened either.
func (m *machine) sicken() {
	names := slices.Sorted(maps.Keys(m.d.names))
	if len(names) == 0 {
		return
	}
	m.hurt, m.sick = true, true
	there := maps.Clone(m.d.names)
	name := names[m.rnd.Intn(len(names))]
	at := Range{Off: int64(m.rnd.Intn(int(m.d.names[name].Size()/blockSize))) * blockSize, Len: blockSize}
	one, all, opens := m.rnd.Chance(0.4), m.rnd.Chance(0.4), m.rnd.Chance(0.5)
	m.d.fails = func(of string, r Range) bool {
		return there[of] != nil && there[of] == m.d.names[of] && (of == name || all && !one) && (!one || meets(r, at))
	}
	m.d.refuse = func(what, of string) error {
		if what == "open" && !opens && m.d.fails(of, Range{}) {
			return syscall.EIO
		}
		return nil
	}
}

func (m *machine) well() { m.sick, m.d.fails, m.d.refuse = false, nil, nil }

// heal ends the failure, and checks that everything is whole that was whole before.
func (m *machine) heal() error {
	m.well()
	time.Sleep(retryAfter)
	if err := m.l.Maintain(context.Background()); err != nil {
		return err
	}
	m.hurt = false
	return m.checkAll()
}

// TestFailingDisk runs random lives in which the disk fails to read something for less than ten minutes, during the
// opening of the logs or later. Whatever can be read in the meantime must be right. When the disk works again,
// everything must be there. Only what fails for longer may be lost.
func TestFailingDisk(t *testing.T) {
	seeds := uint64(24)
	if testing.Short() { // The race detector needs a few of these lives only.
		seeds = 5
	}
	for seed := range seeds {
		synctest.Test(t, func(t *testing.T) {
			m := newMachine(seed)
			lost := false
			if seed%3 == 0 {
				m.inFullPool()
			}
			for life := range 6 {
				m.d.stop = m.d.steps + 50 + m.rnd.Intn(150)
				m.sicken()
				most := corruptAfter - retryAfter
				if seed%4 == 0 {
					most, lost = 3*corruptAfter, true
				}
				until := time.Now().Add(time.Duration(m.rnd.Intn(int(most))))
				err := m.open()
				for (err == nil || errors.Is(err, ErrUnreadable)) && !m.d.dead() {
					time.Sleep(time.Duration(m.rnd.Intn(int(retryAfter))))
					switch {
					case lost || time.Now().Before(until):
						err = m.work()
					case m.sick:
						err = m.heal()
					case m.rnd.Chance(0.05):
						m.sicken()
						until = time.Now().Add(time.Duration(m.rnd.Intn(int(most))))
					default:
						err = m.work()
					}
					if lost && time.Now().After(until) {
						m.well()
					}
				}
				if m.l != nil {
					m.l.Close()
				}
				if m.rnd.Chance(0.5) {
					m.d.crash()
				}
				m.d.stop = 0
				m.well()
				if err != nil && !errors.Is(err, ErrUnreadable) && !strings.Contains(err.Error(), errCrashed.Error()) {
					t.Fatalf("seed %d, life %d: %v", seed, life, err)
				}
			}
			m.hurt = lost
			if err := m.open(); err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
			m.l.Close()
		})
	}
}
