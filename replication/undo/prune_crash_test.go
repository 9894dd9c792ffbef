package undo

import (
	"context"
	"errors"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/sim"
)

// withRollbacks returns a variation of the model in which some writes are preceded by a part of a rollback in place.
// The function plant may change each request.
func withRollbacks(plant func(*machine, *PruneRequest)) func(*machine) {
	return func(m *machine) {
		m.keep = func(list ...Range) error {
			if all := m.all(); len(all) > 0 && m.rnd.Chance(0.4) {
				if err := m.rollBackInPart(all[m.rnd.Intn(len(all))], plant); err != nil {
					return err
				}
			}

			return m.l.Save(list...)
		}
	}
}

// rollBackInPart deletes some other snapshots, and does up to three rounds.
func (m *machine) rollBackInPart(target ids.ID, plant func(*machine, *PruneRequest)) error {
	for _, id := range m.all() {
		if id != target && m.rnd.Chance(0.4) {
			m.forget(id)
		}
	}

	for range 1 + m.rnd.Intn(3) {
		chunks := int(chunksFor(m.live.Size()))
		for chunk := range int64(chunks) {
			if m.rnd.Chance(0.4) {
				continue
			}

			if err := m.writeBack(target, chunk); err != nil {
				return err
			}
		}

		request := m.pruneRequest(m.rnd.Chance(0.7))
		if m.rnd.Chance(0.4) {
			request.Range = Range{Off: int64(m.rnd.Intn(chunks)) * Chunk, Len: int64(m.rnd.Intn(chunks)) * Chunk}
		}

		plant(m, &request)

		err := m.prune(target, request)
		if err != nil && !errors.Is(err, ErrBusy) && !m.hurt {
			return err
		}

		if m.rnd.Chance(0.3) {
			if _, err := m.l.Free(context.Background(), ids.ID{}); err != nil {
				return err
			}
		}
	}

	return m.checkAll()
}

func noFault(*machine, *PruneRequest) {}

func TestCrashPointsOfPruning(t *testing.T) {
	for first := 1; first <= 120; first++ {
		if err := survive(uint64(first)*23, 2*first, withRollbacks(noFault)); err != nil {
			t.Fatal(err)
		}
	}
}

// TestCrashPointsOfPruningBite leaves out each kind of flush, and checks that the model notices.
func TestCrashPointsOfPruningBite(t *testing.T) {
	for name, plant := range map[string]func(*machine, *PruneRequest){
		"the live bytes are not flushed": func(_ *machine, r *PruneRequest) {
			r.FlushLive = func() error { return nil }
		},
		"tables and headers are not flushed": func(m *machine, r *PruneRequest) {
			m.d.skip = func(what, name string) bool {
				return what == "flush" && name != "live" && m.l.pruneBoundary != nil && m.l.pruneBoundary.number != 0
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			for first := 1; first <= 300; first++ {
				if survive(uint64(first)*23, 2*first, withRollbacks(plant)) != nil {
					return
				}
			}

			t.Error("expected that a snapshot loses its content, but none did")
		})
	}
}

func TestPruningOfCorruptLogsReturnsNoWrongBytes(t *testing.T) {
	for seed := range uint64(30) {
		m := newMachine(seed)
		m.vary(int(seed))
		withRollbacks(noFault)(m)

		for range 5 {
			if err := m.lives(40 + m.rnd.Intn(200)); err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}

			m.damage()
		}
	}
}

// TestInterruptedPruningLeaksNoSpace cuts the power at each step of a pruning, and repeats it.
func TestInterruptedPruningLeaksNoSpace(t *testing.T) {
	for steps, isDone := 1, false; !isDone; steps++ {
		b := newWatchedBench(t, nil)
		b.d.rnd = sim.NewRand(uint64(steps))
		target := b.snap()
		b.put(1, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9)
		newer := b.snap()
		b.put(2, 8, 9, 10)
		b.forget(newer)
		b.beginRollback(target)

		for chunk := range int64(10) { // chunk 10 stays as it is
			b.must(b.writeBack(target, chunk))
		}

		b.must(b.live.Flush())
		b.d.stop = b.d.steps + steps
		isDone = b.prune(target, b.pruneRequest(true)) == nil

		b.l.Close()
		b.d.crash()
		b.d.stop = 0
		b.must(b.open())
		b.expectContent()

		b.rollBack(target)
		b.maintain()
		b.expectEntries(0)

		// Each file has its headers, and the newest log has a sector.
		if used, most := b.usedSpace()/Chunk, len(b.d.names)+1; used > most {
			t.Fatalf("after a crash at step %d: expected at most %d used slots, got %d", steps, most, used)
		}
	}
}

// A replica that has lost power during a rollback is resynced, and then pruned only once.
func TestOnePruningFreesBothItsOwnSlotsAndThoseOfAnInterruptedOne(t *testing.T) {
	const chunks, changed = 12, 5 // the entry of the changed chunk stays, between those of the two prunings

	for steps, isDone := 1, false; !isDone; steps++ {
		b := newWatchedBench(t, nil)
		b.d.rnd = sim.NewRand(uint64(steps))
		target := b.snap()
		for chunk := range int64(chunks) {
			b.put(1, chunk)
		}

		b.beginRollback(target)
		for chunk := range int64(changed) {
			b.must(b.writeBack(target, chunk))
		}

		b.must(b.live.Flush())
		b.d.stop = b.d.steps + steps
		isDone = b.prune(target, b.pruneRequest(true)) == nil

		b.l.Close()
		b.d.crash()
		b.d.stop = 0
		b.must(b.open())

		for chunk := int64(changed + 1); chunk < chunks; chunk++ {
			b.must(b.writeBack(target, chunk))
		}

		b.must(b.prune(target, b.pruneRequest(false)))
		b.maintain()
		b.expectEntries(1)

		// Each file has its headers. The entry and its table have a slot each, and the newest log has a sector.
		if used, most := b.usedSpace()/Chunk, len(b.d.names)+3; used > most {
			t.Fatalf("after a crash at step %d: expected at most %d used slots, got %d", steps, most, used)
		}
	}
}
