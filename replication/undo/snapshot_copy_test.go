package undo

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// bring copies a snapshot to a machine that lacks it, as another replica would. The new snapshot differs from one
// that the machine has.
func (m *machine) bring() error {
	all := m.all()
	if len(all) == 0 {
		return nil
	}
	to := all[m.rnd.Intn(len(all))]
	base := m.names[to]
	n := len(base)
	if m.rnd.Chance(0.3) { // the replica has grown between the two snapshot points
		n = min(len(base)+(m.rnd.Intn(9)-4)*blockSize/sectorSize, int(m.d.live.Size()/sectorSize))
	}
	want := make([]uint64, n)
	copy(want, base)
	id, size := m.id(), int64(n)*sectorSize
	from, err := m.l.BeginCopy(id, to, size)
	if m.hurt && errors.Is(err, ErrNoPoint) {
		return nil
	}
	if err != nil || from != 0 {
		return errors.Join(err, unexpected(from != 0, "something of a new cut was said"))
	}
	shorter := min(size, int64(len(base))*sectorSize) / Chunk
	for at := int64(0); at < size; at += Chunk {
		must := n != len(base) && at/Chunk >= shorter
		if !must && m.rnd.Chance(0.6) {
			continue
		}
		if m.rnd.Chance(0.1) { // a repetition goes on where the copy has stopped
			if next, err := m.l.BeginCopy(id, to, size); err != nil || next > at {
				return errors.Join(err, unexpected(next > at, "it is further than it can be"))
			}
		}
		end := min(at+Chunk, size)
		m.value++
		v := m.value * uint64(m.rnd.Intn(2))
		b := make([]byte, end-at)
		for s := at / sectorSize; s < end/sectorSize; s++ {
			if m.rnd.Chance(0.7) {
				want[s] = v
			}
			binary.BigEndian.PutUint64(b[s*sectorSize-at:], want[s])
		}
		if err := m.l.FillCopy(id, b, at); err != nil {
			return err
		}
	}
	switch m.rnd.Intn(8) {
	case 0: // nobody wants the snapshot point any more
		m.l.Drop(id)
		return nil
	case 1: // the snapshot to which it leads goes first
		m.forget(to)
		if err := m.l.Maintain(context.Background()); err != nil {
			return err
		}
	}
	if err := m.l.EndCopy(id); err != nil {
		return err
	}
	m.names[id] = want
	return m.check(id)
}

func unexpected(is bool, what string) error {
	if is {
		return errors.New(what)
	}
	return nil
}

// TestCopy: a snapshot point that the replica has missed is copied, and leads to one that the replica has. It reads
// right, whatever is written, dropped and merged afterwards.
func TestCopy(t *testing.T) {
	b := newBench(t)
	b.put(1, 0, 1, 2)
	old := b.snap()
	b.put(2, 1)
	missed := ids.New()
	if _, err := b.l.BeginCopy(missed, ids.New(), liveSize); !errors.Is(err, ErrNoPoint) {
		t.Error("it leads to nothing:", err)
	}
	if next, err := b.l.BeginCopy(missed, old, liveSize); next != 0 || err != nil {
		t.Fatal(next, err)
	}
	chunk := make([]byte, Chunk)
	fill(chunk, 7)
	b.must(b.l.FillCopy(missed, chunk, 2*Chunk))
	if err := b.l.FillCopy(missed, chunk, Chunk); !errors.Is(err, ErrRange) {
		t.Error("backwards:", err)
	}
	if next, err := b.l.BeginCopy(missed, old, liveSize); next != 3*Chunk || err != nil {
		t.Error("it goes on at", next, err)
	}
	if _, err := b.l.Snapshot(missed); !errors.Is(err, ErrNoPoint) {
		t.Error("half of it is whole:", err)
	}
	b.l.Drop(old) // the copy still needs it
	b.maintain()
	b.must(b.l.Label(missed, ids.ID{1}, 5))
	b.must(b.l.EndCopy(missed))
	b.must(b.l.EndCopy(missed))
	b.names[missed] = slices.Clone(b.names[old])
	for i := range Chunk / sectorSize {
		b.names[missed][2*Chunk/sectorSize+i] = 7
	}
	delete(b.names, old)
	b.put(3, 0, 1, 2, 3)
	check := func(when string) {
		t.Helper()
		b.maintain()
		list := b.l.Points()
		i := slices.IndexFunc(list, func(c Point) bool { return c.ID == missed })
		if i < 0 || !list[i].Complete || list[i].Index != 5 {
			t.Fatalf("%s: %+v", when, list)
		}
		s, err := b.l.Snapshot(missed)
		b.must(err)
		defer s.Close()
		for p, want := range []uint64{1, 1, 7, 77} {
			b.must(s.ReadAt(chunk, int64(p)*Chunk))
			if got := binary.BigEndian.Uint64(chunk); got != want {
				t.Errorf("%s: piece %d has %d, not %d", when, p, got, want)
			}
		}
	}
	check("brought")
	b.again()
	check("opened again")
	if next, err := b.l.BeginCopy(missed, old, liveSize); next != liveSize || err != nil {
		t.Error("it is there:", next, err)
	}
}

// TestCopyLost: if a log that a snapshot point needs was lost, the point can be copied again. After that, older points
// that are read through it are whole again, too.
func TestCopyLost(t *testing.T) {
	b := newBench(t)
	var points []ids.ID
	for p := range int64(4) {
		points = append(points, b.snap())
		b.put(uint64(p)+1, p)
	}
	b.maintain()
	missed := ids.New()
	_, err := b.l.BeginCopy(missed, points[1], liveSize)
	b.must(errors.Join(err, b.l.EndCopy(missed)))
	b.names[missed] = b.names[points[1]]
	b.maintain()
	put(b.d.names[nameOf(b.l.logs[points[2]].number)], 0, make([]byte, 2*blockSize))
	b.hurt = true
	b.again()
	b.maintain()
	if _, err := b.l.BeginCopy(points[1], points[3], liveSize); !errors.Is(err, ErrBusy) {
		t.Fatal("what is left of it goes first:", err)
	}
	b.maintain()
	_, err = b.l.BeginCopy(points[1], points[3], liveSize)
	b.must(err)
	right := make([]byte, 2*Chunk)
	fill(right, 77)
	b.must(errors.Join(b.l.FillCopy(points[1], right, Chunk), b.l.EndCopy(points[1])))
	b.hurt = false
	delete(b.names, points[2])
	for range 2 {
		b.must(b.checkAll())
		b.again()
		b.maintain()
	}
}

// TestCopyWithoutEnd: if everything of a snapshot point was sent, and only EndCopy was lost, the next BeginCopy
// completes the point.
func TestCopyWithoutEnd(t *testing.T) {
	b := newBench(t)
	old, missed := b.snap(), ids.New()
	_, err := b.l.BeginCopy(missed, old, liveSize)
	b.must(err)
	chunk := make([]byte, Chunk)
	fill(chunk, 7)
	b.must(b.l.FillCopy(missed, chunk, liveSize-Chunk))
	if next, err := b.l.BeginCopy(missed, old, liveSize); next != liveSize || err != nil {
		t.Fatal(next, err)
	}
	if got, err := b.reads(missed, liveSize-Chunk, Chunk); err != nil || !bytes.Equal(got, chunk) {
		t.Error("it is not there:", err)
	}
}

// TestIdleSnapshot: if nothing was saved for a snapshot point, it causes no disk operations, however many replicas have
// such a point.
func TestIdleSnapshot(t *testing.T) {
	b := newBench(t)
	before := b.d.steps
	id := ids.New()
	b.must(b.l.Begin(id))
	b.l.Drop(id)
	b.maintain()
	if b.d.steps != before || !b.l.IsSaved(0, liveSize) {
		t.Errorf("it took %d steps of the disk", b.d.steps-before)
	}
}

// TestCopyLater: if a process dies while it copies a snapshot point, nothing of the copy remains. A log that was copied
// after the newest log began must not be mistaken for the newest log.
func TestCopyLater(t *testing.T) {
	b := newBench(t)
	b.put(1, 0)
	old := b.snap()
	b.put(2, 0)
	for i := range 2 {
		id := ids.New()
		_, err := b.l.BeginCopy(id, old, liveSize)
		b.must(err)
		if i == 0 {
			b.must(b.l.EndCopy(id))
			b.names[id] = b.names[old]
		}
	}
	b.again()
	if c := b.l.Points(); len(c) != 2 || !c[0].Complete || !c[1].Complete {
		t.Errorf("%+v", c)
	}
	b.put(3, 0, 1)
	s, err := b.l.Snapshot(old)
	b.must(err)
	defer s.Close()
	chunk := make([]byte, Chunk)
	b.must(s.ReadAt(chunk, 0))
	if got := binary.BigEndian.Uint64(chunk); got != 1 {
		t.Error("an older snapshot has", got)
	}
}

// TestCopyPoisoned: a block that no replica can read is a medium error in the copied snapshot; everything else is
// there. That is still so after a crash, and while hosts write. It ends when another replica has the bytes after all.
func TestCopyPoisoned(t *testing.T) {
	b := newBench(t)
	b.put(1, 0, 1, 2)
	old := b.snap()
	missed := ids.New()
	_, err := b.l.BeginCopy(missed, old, liveSize)
	b.must(err)
	chunk := make([]byte, 2*Chunk)
	fill(chunk, 7)
	clear(chunk[blockSize : 2*blockSize])
	if err := b.l.PoisonCopy(missed, 100, 10); !errors.Is(err, ErrRange) {
		t.Error("half a block:", err)
	}
	b.must(b.l.PoisonCopy(missed, Chunk+3*blockSize, blockSize))
	_, err = b.l.BeginCopy(missed, old, liveSize) // the session was lost, and so what PoisonCopy has said
	b.must(err)
	for range 2 {
		b.must(b.l.PoisonCopy(missed, Chunk+blockSize, blockSize))
		b.must(b.l.FillCopy(missed, chunk, Chunk))
		if next, err := b.l.BeginCopy(missed, old, liveSize); next != 0 || err != nil {
			t.Fatal("somebody may be able to read it by now, and it goes on at", next, err)
		}
	}
	b.must(b.l.PoisonCopy(missed, Chunk+blockSize, blockSize))
	b.must(b.l.FillCopy(missed, chunk, Chunk))
	b.must(b.l.FillCopy(missed, chunk[:Chunk], 3*Chunk))
	b.must(b.l.EndCopy(missed))
	b.maintain()
	b.hurt, b.names[missed] = true, slices.Clone(b.names[old])
	for i := range 3 * Chunk / sectorSize {
		at := i * sectorSize % (2 * Chunk)
		b.names[missed][Chunk/sectorSize+i] = binary.BigEndian.Uint64(chunk[at:])
	}
	check := func(when string, bad int64) {
		t.Helper()
		s, err := b.l.Snapshot(missed)
		b.must(err)
		defer s.Close()
		got := make([]byte, blockSize)
		for i := range int64(16) {
			err := s.ReadAt(got, i*blockSize)
			switch at := i*blockSize - Chunk; {
			case i == bad:
				if !errors.Is(err, ErrMedium) {
					t.Errorf("%s: block %d, which nobody has, reads as %v, %v", when, i, got[:8], err)
				}
			case err != nil:
				t.Errorf("%s: block %d: %v", when, i, err)
			case at >= 0 && at < 2*Chunk && !bytes.Equal(got, chunk[at:][:blockSize]):
				t.Errorf("%s: block %d is %v", when, i, got[:8])
			}
		}
	}
	check("at once", 5)
	b.put(3, 0, 1, 2, 3)
	b.again()
	check("opened anew", 5)
	b.maintain()
	b.must(b.l.RepairSnapshot(missed, chunk[blockSize:2*blockSize], Chunk+blockSize))
	check("mended", -1)
}

// TestCopyCorrupt: if some entries of a log are corrupt, it is not known what else had changed. The snapshot point is
// copied again from a replica that knows. Until then it can be read as before. Points that are read through it stay,
// too, even if there is a crash during the copy.
func TestCopyCorrupt(t *testing.T) {
	for _, crash := range []string{"", "before", "behind"} {
		b := newBench(t)
		first := b.snap()
		b.put(1, 0, 1)
		second := b.snap()
		b.put(2, 1, 2, 3)
		third := b.snap()
		b.put(3, 2, 4)
		b.maintain()
		b.must(b.l.Label(second, ids.ID{1}, 5))
		x := b.l.logs[second]
		put(b.d.names[nameOf(x.number)], x.header.table.at+100, []byte{0xff})
		b.hurt = true
		s, err := b.l.Snapshot(second)
		b.must(err)
		if _, err := s.Diff(third, 0, liveSize, 100); !errors.Is(err, ErrMedium) {
			t.Fatal("it says what it does not know:", err)
		}
		b.must(s.Close())
		for _, c := range b.l.Points() {
			// the first snapshot point is read through the second one's log
			if !c.Complete || c.Corrupt != (c.ID != third) {
				t.Errorf("%+v", c)
			}
		}
		if _, err := b.l.BeginCopy(second, first, liveSize); !errors.Is(err, ErrNoPoint) {
			t.Error("it would lead to itself:", err)
		}
		next, err := b.l.BeginCopy(second, third, liveSize)
		if b.must(err); next != 0 {
			t.Fatal(next)
		}
		right := make([]byte, 3*Chunk)
		fill(right[:Chunk], 1)
		fill(right[Chunk:], 77)
		b.must(b.l.FillCopy(second, right, Chunk))
		if crash == "before" {
			b.again()
			if c := b.l.Points(); len(c) != 3 || !c[1].Complete {
				t.Errorf("half of it has come: %+v", c)
			}
			continue
		}
		b.must(b.l.EndCopy(second))
		b.must(b.l.EndCopy(second)) // a repetition
		b.hurt = false
		if crash == "behind" {
			b.again()
		}
		for range 2 {
			b.maintain()
			b.must(b.checkAll())
			b.put(4, 0, 1, 2, 3, 4)
			if c := b.l.Points(); len(c) != 3 || c[1].ID != second || c[0].Corrupt || c[1].Corrupt || c[1].Index != 5 {
				t.Errorf("%+v", c)
			}
			b.again()
		}
	}
}

// TestCopyNoLongerNeeded: a corrupt log becomes readable again while its copy is interrupted. The leader then has
// nothing more to send, and the part that it has sent must not replace the log.
func TestCopyNoLongerNeeded(t *testing.T) {
	b := newBench(t)
	first := b.snap()
	b.put(1, 0, 1)
	second := b.snap()
	b.maintain()
	x := b.l.logs[first]
	f, at := b.d.names[nameOf(x.number)], x.header.table.at
	was := slices.Clone(f.Read(at, sectorSize))
	put(f, at+100, []byte{0xff})
	if _, err := b.reads(first, 0, Chunk); !errors.Is(err, ErrMedium) {
		t.Fatal("it is not corrupt:", err)
	}
	_, err := b.l.BeginCopy(first, second, liveSize)
	part := make([]byte, Chunk)
	fill(part, 77)
	b.must(errors.Join(err, b.l.FillCopy(first, part, 0)))
	put(f, at, was)
	b.maintain()
	if next, err := b.l.BeginCopy(first, second, liveSize); next != liveSize || err != nil {
		t.Fatal(next, err)
	}
	b.must(b.l.EndCopy(first))
	if got, err := b.reads(first, Chunk, Chunk); err != nil || !slices.Equal(got, part) {
		t.Error("the chunk that was not sent is wrong:", err)
	}
}

// TestCopyThroughCorrupt: the log of a snapshot is whole, but the snapshot is also read through a corrupt log. It is
// copied again, even if no replica has the snapshot point of the corrupt log.
func TestCopyThroughCorrupt(t *testing.T) {
	b := newBench(t)
	first := b.snap()
	b.put(1, 0)
	second := b.snap()
	b.put(2, 1)
	third := b.snap()
	b.put(3, 2)
	b.maintain()
	x := b.l.logs[second]
	put(b.d.names[nameOf(x.number)], x.header.table.at+100, []byte{0xff})
	if _, err := b.reads(first, Chunk, Chunk); !errors.Is(err, ErrMedium) {
		t.Fatal(err)
	}
	next, err := b.l.BeginCopy(first, third, liveSize)
	if b.must(err); next != 0 {
		t.Fatal("it is there, up to", next)
	}
	right := make([]byte, 2*Chunk)
	fill(right, 77)
	b.must(errors.Join(b.l.FillCopy(first, right, 0), b.l.EndCopy(first)))
	b.hurt = true
	b.maintain()
	b.must(b.check(first))
	for _, c := range b.l.Points() {
		if !c.Complete || c.Corrupt != (c.ID == second) {
			t.Errorf("%+v", c)
		}
	}
}

// TestCorruptionStays: after a restart it is known that a log is corrupt, before anybody has read it. A log that could
// not be read for a moment does not count as corrupt.
func TestCorruptionStays(t *testing.T) {
	b := newBench(t)
	id := b.snap()
	b.put(1, 0)
	b.snap()
	b.maintain()
	x := b.l.logs[id]
	f, at := b.d.names[nameOf(x.number)], x.header.table.at+100
	was := slices.Clone(f.Read(at, 1))
	damaged := func(when string, want bool) {
		t.Helper()
		if c := b.l.Points(); len(c) != 2 || c[0].Corrupt != want || c[1].Corrupt {
			t.Errorf("%s: %+v", when, c)
		}
	}
	// A caller may give up a corrupt snapshot, so it has to know that the snapshot is really corrupt.
	sure := func(when string, want bool) {
		t.Helper()
		if err := b.l.CheckPending(); (err == nil) != want || !want && !b.woken.Load() {
			t.Errorf("%s: %v", when, err)
		}
	}
	b.hurt = true
	for _, heals := range []string{"at once", "later", "never"} {
		put(f, at, []byte{0xff})
		if _, err := b.reads(id, 0, Chunk); !errors.Is(err, ErrMedium) {
			t.Fatal(err)
		}
		damaged("damaged", true)
		sure("damaged", false)
		if !b.woken.Swap(false) {
			t.Error("nobody is told to remember it")
		}
		if heals == "at once" {
			put(f, at, was)
			b.maintain()
			damaged(heals, false)
			sure(heals, true)
			continue
		}
		b.maintain()
		sure("looked at", true)
		names := b.names
		b.names = nil // so that open reads no snapshot
		b.must(b.l.Close())
		l, err := Open(b.d, b.l.opt)
		b.must(err)
		b.l, b.names = l, names
		damaged("opened anew", true)
		sure("opened anew", false)
		if heals == "later" {
			put(f, at, was)
			b.maintain()
			damaged(heals, false)
		}
	}
	b.maintain()
	damaged("never", true)
	sure("never", true)
	put(f, at, was)
	b.d.unwritable = nameOf(x.number)
	b.l.logs[id].checkedAt = time.Time{}
	if err := b.l.Maintain(t.Context()); err == nil || b.l.Err() != nil {
		t.Error("a hint that cannot be written ends all writes:", err, b.l.Err())
	}
}
