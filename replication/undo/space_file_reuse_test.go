package undo

import (
	"errors"
	"fmt"
	"maps"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// hour makes a snapshot, and overwrites all chunks, which fills three steps of its log.
func (b bench) hour() ids.ID { return b.overwrite(liveSize / Chunk) }

// overwrite makes a snapshot, and overwrites the first chunks.
func (b bench) overwrite(pieces int64) ids.ID {
	b.Helper()
	id := b.snap()
	b.value++
	for p := int64(0); p < pieces; p += 4 {
		b.must(b.l.Save(Range{Off: p * Chunk, Len: 4 * Chunk}))
		b.put(b.value, p, p+1, p+2, p+3)
	}
	b.maintain()
	return id
}

// newAmpleBench returns a bench with three snapshots, of which the one with this index is deleted, but not yet removed.
func newAmpleBench(t *testing.T, deleted int) bench {
	b := newBench(t)
	b.Cleanup(func() { b.l.Close() })
	b.ampleSpace.Store(true)
	b.forget([]ids.ID{b.hour(), b.hour(), b.hour()}[deleted])
	return b
}

// unused returns how many of the files take more than one step, although they have no old bytes.
func (b bench) unused() (files int) {
	for name, f := range b.d.names {
		number, _ := numberOf(name)
		isUsed := false
		for _, x := range b.l.logs {
			isUsed = isUsed || x.number == number && (x.header.hasTable || len(x.index) > 0)
		}
		if !isUsed && len(b.d.written[f])*blockSize > testStep+Chunk {
			files++
		}
	}
	return files
}

const testStep = 8 * Chunk

// TestReuse: the log after a deletion needs hardly any zeros, and no stale byte of its file is ever read.
func TestReuse(t *testing.T) {
	for deleted, name := range []string{"the oldest log is removed", "a log is joined to the one before it"} {
		zeroed := map[bool]int64{}
		for _, ample := range []bool{false, true} {
			b := newAmpleBench(t, deleted)
			b.ampleSpace.Store(ample)
			b.maintain()
			if has := len(b.l.Files()[ids.ID{}]) > 0; has != ample {
				t.Errorf("%s, with room %v: a file that belongs to no cut is listed: %v", name, ample, has)
			}
			before := b.d.zeroed
			b.hour()
			zeroed[ample] = b.d.zeroed - before
			b.must(b.checkAll())
			b.again()
		}
		if saved := zeroed[false] - zeroed[true]; saved < 2*testStep {
			t.Errorf("%s: only %d bytes of zeros are saved", name, saved)
		}
	}
}

// TestCrashPointsReuse cuts the power at each step of reusing a file, and of the first writes to it. No snapshot may be
// lost or wrong, and the deleted one is either whole or gone.
func TestCrashPointsReuse(t *testing.T) {
	for name, prepare := range map[string]func(bench) (deleted ids.ID){
		"the oldest log":           func(b bench) ids.ID { return []ids.ID{b.hour(), b.hour(), b.hour()}[0] },
		"the second log of a join": func(b bench) ids.ID { return []ids.ID{b.hour(), b.hour(), b.hour()}[1] },
		"a joined log, which has old bytes in slots of entries": func(b bench) ids.ID {
			first, second := b.overwrite(16), b.hour()
			b.hour()
			b.forget(second)
			b.maintain()
			return first
		},
	} {
		for step, isOver := 1, false; !isOver && !t.Failed(); step++ {
			t.Run(fmt.Sprint(name, " ", step), func(t *testing.T) {
				b := newBench(t)
				b.watch = nil // It takes most of the time, and the other tests check the order of locks.
				b.again()
				deleted := prepare(b)
				b.ampleSpace.Store(true)
				isOver = crashInReuse(b, deleted, step, func() bool { return b.l.tail.isReused })
			})
		}
	}
}

// crashInReuse returns true if the work has fewer steps.
func crashInReuse(b bench, deleted ids.ID, step int, isReused func() bool) (isOver bool) {
	b.l.Drop(deleted)
	b.d.stop = b.d.steps + step
	err := b.l.Maintain(b.Context())
	for _, next := range []func() error{b.cut, b.commit, b.write} {
		if err == nil {
			err = next()
		}
	}
	if isOver = !b.d.dead(); err != nil && !errors.Is(err, errCrashed) || isOver && !isReused() {
		b.Fatal("the file was not reused:", err)
	}
	b.l.Close()
	for seed := range 2 {
		d := b.d.crashed(uint64(step<<8+seed), seed == 0)
		m := &machine{d: d, rnd: d.rnd, live: d.replica(), names: maps.Clone(b.names)}
		m.l, err = Open(d, Options{Live: m.live})
		b.must(err)
		if m.l.logs[deleted] == nil {
			delete(m.names, deleted)
		}
		if len(m.l.unread) > 0 {
			b.Errorf("some files count as damaged: %v", m.l.unread)
		}
		b.must(errors.Join(m.checkAll(), m.write(), m.l.Maintain(b.Context()), m.checkAll(), m.l.Close()))
	}
	return isOver
}

// TestReuseFails: if the disk fails while a file is reused, the file is removed, and nothing else is lost.
func TestReuseFails(t *testing.T) {
	refuse := func(step string, isNew bool) func(bench, string) {
		return func(b bench, old string) {
			next := nameOf(b.l.lastNumber + 1)
			b.d.refuse = func(what, name string) error {
				if what == step && name == map[bool]string{false: old, true: next}[isNew] {
					return syscall.EIO
				}
				return nil
			}
		}
	}
	unwritable := func(r Range) func(bench, string) {
		return func(b bench, old string) { b.d.unwritable, b.d.unwritableAt = old, r }
	}
	for name, fault := range map[string]func(b bench, old string){
		"the first head":        unwritable(Range{Off: 0, Len: blockSize}),
		"the second head":       unwritable(Range{Off: blockSize, Len: blockSize}),
		"a slot of entries":     unwritable(Range{Off: Chunk + testStep, Len: Chunk}),
		"the rename":            refuse("rename", false),
		"opening the new name":  refuse("open", true),
		"a head under new name": func(b bench, _ string) { b.d.unwritable = nameOf(b.l.lastNumber + 1) },
	} {
		t.Run(name, func(t *testing.T) {
			b := newAmpleBench(t, 0)
			files := len(b.d.names)
			fault(b, b.l.Files()[ids.ID{}][0])
			b.maintain()
			if len(b.d.names) != files-1 || b.l.spareReused {
				t.Errorf("%d of %d files are left", len(b.d.names), files)
			}
			b.d.refuse, b.d.unwritable = nil, ""
			b.hour()
			b.must(b.checkAll())
			b.again()
		})
	}
}

// TestReserveEnds has all reasons for which the unused space of reused files is freed.
func TestReserveEnds(t *testing.T) {
	maintainIfWoken := func(b bench, after time.Duration) {
		b.woken.Store(false)
		time.Sleep(after + time.Second)
		if b.woken.Load() {
			b.maintain()
		}
	}
	for name, end := range map[string]func(bench){
		"the pool fills": func(b bench) {
			b.ampleSpace.Store(false)
			maintainIfWoken(b, reviewEvery)
		},
		"no further cut comes": func(b bench) { maintainIfWoken(b, reserveFor+reviewEvery) },
		"a write needs space": func(b bench) {
			if n, err := b.l.Free(b.Context(), b.id()); err != nil || n < 5*testStep {
				b.Errorf("Free reports %d bytes: %v", n, err)
			}
		},
		"the last cut is dropped": func(b bench) {
			for _, id := range b.all() {
				b.forget(id)
			}
			b.maintain()
		},
		"the process restarts": func(b bench) {
			b.again()
			maintainIfWoken(b, reviewEvery)
		},
		"the pool fills after a cut that was never settled": func(b bench) {
			b.must(b.cut())
			b.l.Drop(b.begun)
			b.maintain()
			b.ampleSpace.Store(false)
			maintainIfWoken(b, reviewEvery)
		},
		"the first removal fails": func(b bench) {
			b.ampleSpace.Store(false)
			b.d.refuse = func(what, _ string) error { return map[string]error{"remove": syscall.EIO}[what] }
			if b.l.Maintain(b.Context()) == nil {
				b.Error("the failure is not reported")
			}
			b.d.refuse = nil
			b.maintain()
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newAmpleBench(t, 0)
				b.maintain()
				b.snap()
				b.forget(b.l.Points()[0].ID)
				b.maintain()
				maintainIfWoken(b, time.Hour)
				if n := b.unused(); n != 2 {
					t.Fatalf("after an hour %d files have a reserve", n)
				}
				end(b)
				if n := b.unused(); n > 0 {
					t.Errorf("%d files still have a reserve", n)
				}
				b.hour()
				b.must(b.checkAll())
			})
		})
	}
}

// TestTrimKeepsEntries: entries of zeros fill steps without using any slot, and must survive the end of the reserve.
func TestTrimKeepsEntries(t *testing.T) {
	b := newBench(t)
	b.d.live.Grow(100 * Chunk)
	b.l.opt.records = 1000
	b.snap()
	for p := int64(liveSize / Chunk); p < 100; p++ {
		b.put(9, p)
	}
	b.again()
	_, err := b.l.Free(b.Context(), b.id())
	b.must(err)
	for range 10 {
		b.again() // It reads random parts of the snapshot.
	}
}

// TestDeletionByHand: a snapshot that is deleted long after the latest snapshot point frees its space at once.
func TestDeletionByHand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newAmpleBench(t, 0)
		time.Sleep(reuseWithin)
		b.maintain()
		if b.unused() > 0 {
			t.Error("the file of the snapshot is kept")
		}
	})
}
