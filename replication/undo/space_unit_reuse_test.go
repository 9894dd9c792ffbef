package undo

import (
	"fmt"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// newQuietBench returns a replica with units, whose schedule has just made a snapshot, and has deleted one before. Each
// of its logs has old bytes.
func newQuietBench(t *testing.T) bench {
	b := newBench(t)
	b.Cleanup(func() { b.l.Close() })
	b.d.unit, b.firstCapacity = 6*Chunk, 4
	b.again()
	for hour := range 5 {
		b.quietHour()
		if hour == 3 {
			b.forget(b.l.Points()[0].ID)
			b.maintain()
		}
	}
	if b.l.spare != nil {
		b.Fatal("a new file was made, although a deletion is to be expected")
	}
	return b
}

func (b bench) quietHour() {
	b.Helper()
	b.must(b.l.Prepare())
	b.snap()
	b.value++
	b.put(b.value, int64(b.value%3))
	b.maintain()
}

// TestUnitReuse: a schedule needs no new file, whether it deletes the oldest snapshot or another one. A file that was
// reused can grow.
func TestUnitReuse(t *testing.T) {
	b := newQuietBench(t)
	files := len(b.d.written)
	for hour := range 6 {
		b.forget(b.l.Points()[hour%2].ID)
		b.maintain()
		if b.l.spare == nil || b.l.hasReserve || len(b.l.Files()[ids.ID{}]) > 0 {
			t.Fatalf("hour %d: there is no spare file, or it counts as a reserve", hour)
		}
		b.quietHour()
		b.must(b.checkAll())
	}
	if made := len(b.d.written) - files; made > 0 {
		t.Errorf("%d files were made", made)
	}
	b.forget(b.l.Points()[0].ID)
	b.maintain()
	b.hour()
	b.again()
}

// TestAwaitedUnitEnds has all reasons for which a new spare file is made after all.
func TestAwaitedUnitEnds(t *testing.T) {
	noDeletion := func(b bench) { time.Sleep(reuseWithin + time.Second) }
	for name, end := range map[string]func(bench){
		"nothing is deleted":   noDeletion,
		"the disk is busy":     func(b bench) { b.put(99, 4, 5, 6, 7, 8) },
		"a snapshot is due":    func(b bench) { b.must(b.l.Prepare()) },
		"the process restarts": func(b bench) { b.again(); b.maintain() },
		"the reuse fails": func(b bench) {
			b.d.refuse = func(what, _ string) error { return map[string]error{"rename": syscall.EIO}[what] }
			b.forget(b.l.Points()[0].ID)
			b.maintain()
			b.woken.Store(false)
			noDeletion(b)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newQuietBench(t)
				b.woken.Store(false)
				if end(b); b.woken.Load() {
					b.maintain()
				}
				if b.l.spare == nil {
					t.Error("there is no spare file")
				}
				b.quietHour()
				b.again()
			})
		})
	}
}

// TestCrashPointsUnitReuse cuts the power at each step of reusing a unit, and of the first writes to it. No snapshot
// may be lost or wrong, and no stale entry may be found.
func TestCrashPointsUnitReuse(t *testing.T) {
	for deleted := range 2 {
		for step, isOver := 1, false; !isOver && !t.Failed(); step++ {
			t.Run(fmt.Sprint(deleted, " ", step), func(t *testing.T) {
				b := newQuietBench(t)
				files := len(b.d.written)
				isOver = crashInReuse(b, b.l.Points()[deleted].ID, step,
					func() bool { return len(b.d.written) == files })
			})
		}
	}
}
