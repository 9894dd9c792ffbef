package undo

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
)

const chunkSectors = Chunk / sectorSize

// sender copies a snapshot that differs from its first base in three of every four chunks.
type sender struct {
	bench
	base ids.ID
	want []uint64 // the value of each sector of the snapshot
	sent int64    // how many bytes the replica has taken
	// skipsGaps plants the bug that the replica does not notice another base.
	skipsGaps bool
	// sendsLists makes it send all chunks, also those that are equal to the base, by ContinueCopy.
	sendsLists bool
}

func newSender(b bench, stride int64) *sender {
	s := &sender{bench: b}
	s.stride, s.copying = stride, ids.ID{9}
	s.base = s.snap()
	s.again()
	s.want = slices.Clone(s.names[s.base])
	for i := range s.want {
		if p := uint64(i / chunkSectors); p%4 != 0 {
			s.want[i] = 100 + p
		}
	}
	return s
}

// send sends what differs from the base, from the offset that the replica asks for up to end.
func (s *sender) send(end int64) error {
	next, err := s.l.BeginCopy(s.copying, s.base, int64(len(s.want))*sectorSize)
	if a := s.l.incoming[s.copying]; a != nil && s.skipsGaps {
		a.senderBase = a.to
	}
	for ; s.sendsLists && err == nil && next < end; next += listLen {
		if err = s.sendList(next); err == nil {
			s.sent += listLen
		}
	}
	for b := make([]byte, Chunk); err == nil && next < end; next += Chunk {
		if v := s.want[next/sectorSize]; v != s.names[s.base][next/sectorSize] {
			fill(b, v)
			if err = s.l.FillCopy(s.copying, b, next); err == nil {
				s.sent += Chunk
			}
		}
	}
	return err
}

const listLen = 3 * Chunk

// sendList sends listLen bytes at from, as pieces of one chunk.
func (s *sender) sendList(from int64) error {
	var pieces []Piece
	for off := from; off < from+listLen; off += Chunk {
		p := Piece{Off: off, Data: make([]byte, Chunk), Known: make([]byte, Chunk), KnownAt: s.base}
		fill(p.Data, s.want[off/sectorSize])
		fill(p.Known, s.names[s.base][off/sectorSize])
		pieces = append(pieces, p)
	}

	return s.l.ContinueCopy(s.copying, from, pieces)
}

func (s *sender) complete() error {
	if err := s.send(int64(len(s.want)) * sectorSize); err != nil {
		return err
	}
	return s.l.EndCopy(s.copying)
}

// verify reads all of the copied snapshot.
func (s *sender) verify() error {
	got, err := s.reads(s.copying, 0, int64(len(s.want))*sectorSize)
	want := make([]byte, sectorSize)
	for i := 0; err == nil && i < len(s.want); i++ {
		if fill(want, s.want[i]); !slices.Equal(got[i*sectorSize:][:sectorSize], want) {
			err = fmt.Errorf("sector %d of the copy is wrong", i)
		}
	}
	return err
}

// changeBase does what a new leader does: it makes another base, and drops the former one. Meanwhile hosts have written
// three chunks with the bytes of the missed snapshot, which are therefore not sent, and one with other bytes.
func (s *sender) changeBase() {
	for _, p := range []int64{1, 13, 23} {
		s.put(s.want[p*chunkSectors], p)
	}
	s.put(5, 16)
	former := s.base
	s.base = s.snap()
	s.forget(former)
	s.maintain()
}

// interrupt ends a copy at a step of the disk, and completes it in the next process. The parameter kind chooses how the
// process ends, and whether the base changes.
func (s *sender) interrupt(steps, kind int) (wasComplete bool, err error) {
	s.d.stop = s.d.steps + steps
	if err = s.complete(); err != nil && !errors.Is(err, errCrashed) {
		return false, err
	}
	wasComplete = err == nil
	s.l.Close()
	switch s.d.stop = 0; kind % 3 {
	case 1:
		s.d.crash()
	case 2:
		s.d = s.d.crashed(uint64(steps), true)
		s.live = s.d.replica()
	}
	if err := s.open(); err != nil {
		return false, err
	}
	if s.maintain(); kind >= 3 {
		s.changeBase()
	}
	if err := s.complete(); err != nil {
		return false, err
	}
	s.put(6, 1, 2, 13, 16, 20)
	s.forget(s.base)
	s.maintain()
	return wasComplete, s.verify()
}

// TestCopyResumes: wherever a crash ends the copy of a snapshot, at most one stride is sent twice, also to a new
// leader with another base.
func TestCopyResumes(t *testing.T) {
	const stride, all = 6 * Chunk, 18 * Chunk
	for steps, isLast := 1, false; !isLast; steps++ {
		for _, kind := range []int{steps % 3, 3 + (steps+1)%3, 2} {
			s := newSender(newWatchedBench(t, nil), stride)
			var err error
			if isLast, err = s.interrupt(steps, kind); err != nil || s.sent > all+stride {
				t.Fatalf("step %d, kind %d: %d of %d bytes were sent: %v", steps, kind, s.sent, all, err)
			}
		}
	}
}

func TestCopyByListsResumesAfterAnyCrash(t *testing.T) {
	const stride = 2 * listLen

	for steps, isLast := 1, false; !isLast; steps++ {
		for kind := range 6 {
			s := newSender(newWatchedBench(t, nil), stride)
			s.sendsLists = true

			var err error
			if isLast, err = s.interrupt(steps, kind); err != nil {
				t.Fatalf("step %d, kind %d: expected the right snapshot, got: %v", steps, kind, err)
			}
		}
	}
}

func TestCopyIsGivenUpAfterAListOutOfOrder(t *testing.T) {
	for name, from := range map[string]int64{"has overtaken another": 2 * listLen, "comes twice": 0} {
		s := newSender(newBench(t), listLen)
		s.sendsLists = true
		s.must(s.send(listLen))

		if err := s.sendList(from); !errors.Is(err, ErrRange) {
			t.Fatalf("expected ErrRange for a list that %s, got %v", name, err)
		}

		if s.l.FillCopy(s.copying, chunkOf(1), 2*listLen) == nil || s.l.EndCopy(s.copying) == nil {
			t.Errorf("expected the copy to take nothing more after a list that %s", name)
		}
	}
}

func TestCopyFlushesEachListOnlyWhileHostsUseTheDisk(t *testing.T) {
	for hasHosts, want := range map[bool]int{false: 0, true: 1} {
		s := newSender(newBench(t), 4*listLen)
		s.sendsLists = true
		s.must(s.send(listLen))

		flushes := 0
		s.l.opt.HasActiveHosts = func() bool { return hasHosts }
		s.d.skip = func(what, _ string) bool {
			if what == "flush" {
				flushes++
			}

			return false
		}
		s.must(s.sendList(listLen))

		if flushes != want {
			t.Errorf("with hosts %v: expected %d flushes for a list, got %d", hasHosts, want, flushes)
		}
	}
}

func TestPiecesInDescendingOrderAreRefused(t *testing.T) {
	s := newSender(newBench(t), listLen)
	s.must(s.send(0))

	descending := []Piece{{Off: Chunk, Data: chunkOf(1)}, {Off: 0, Data: chunkOf(1)}}
	if err := s.l.ContinueCopy(s.copying, 0, descending); !errors.Is(err, ErrRange) {
		t.Fatalf("expected ErrRange, got %v", err)
	}
}

// TestCopyResumesBite plants bugs, and checks that each of them is found.
func TestCopyResumesBite(t *testing.T) {
	for name, plant := range map[string]func(*sender){
		"a checkpoint precedes the flush of its bytes": func(s *sender) {
			s.d.skip = func(what, name string) bool {
				return what == "flush" && strings.Contains(name, copiedInfix) && s.sent > 0
			}
		},
		"skipped chunks are taken from the former base": func(s *sender) { s.skipsGaps = true },
	} {
		s := newSender(newBench(t), 6*Chunk)
		plant(s)
		if _, err := s.interrupt(40, 5); err == nil {
			t.Errorf("it was not found that %s", name)
		}
	}
}

// TestCopyBeginsAgain lists the reasons for which a copy does not resume from its last checkpoint. It is right all the
// same, and leaves no file behind.
func TestCopyBeginsAgain(t *testing.T) {
	const half = liveSize / 2
	for name, c := range map[string]struct {
		next   int64
		before func(*sender)
	}{
		"the upgrade is not finished": {0, func(s *sender) { s.stride = 0; s.must(s.send(half)) }},
		"the base is lost": {0, func(s *sender) {
			s.must(s.send(half))
			put(s.d.names[nameOf(s.l.logs[s.base].number)], 0, make([]byte, 2*blockSize))
			delete(s.names, s.base)
			s.base = s.snap()
		}},
		"the new base is larger": {0, func(s *sender) {
			s.must(s.send(half))
			s.d.live.Grow(liveSize + Chunk)
			s.base = s.snap()
		}},
		"a later copy has replaced it": {4 * Chunk, func(s *sender) {
			s.must(s.send(half))
			s.l.Drop(s.copying)
			s.must(s.send(4 * Chunk))
		}},
		"a block was unreadable": {4 * Chunk, func(s *sender) {
			s.must(s.send(4 * Chunk))
			s.must(s.l.PoisonCopy(s.copying, 4*Chunk, blockSize))
			s.must(s.l.FillCopy(s.copying, make([]byte, 4*Chunk), 4*Chunk))
		}},
		"the table has no space for another one": {half, func(s *sender) { s.must(s.send(liveSize - Chunk)) }},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSender(newBench(t), 3*Chunk)
			c.before(s)
			s.again()
			if next, err := s.l.BeginCopy(s.copying, s.base, liveSize); next != c.next || err != nil {
				t.Fatal(next, err)
			}
			s.must(errors.Join(s.complete(), s.verify()))
			s.maintain()
			names, _ := s.d.List()
			names = slices.DeleteFunc(names, func(n string) bool { return !strings.Contains(n, copiedInfix) })
			if len(names) != 1 {
				t.Error("the copies are", names)
			}
		})
	}
}

// TestPausedCopy: the copy of a former process is listed without its label, takes no bytes before BeginCopy, and gives
// way in a full pool.
func TestPausedCopy(t *testing.T) {
	s := newSender(newBench(t), 3*Chunk)
	s.must(s.send(Chunk))
	s.must(s.l.Label(s.copying, ids.ID{1}, 5))
	s.must(s.send(4 * Chunk))
	s.again()
	if c := s.l.Points(); len(c) != 2 || c[1] != (Point{ID: s.copying, Size: liveSize}) {
		t.Errorf("%+v", c)
	}
	if err := s.l.EndCopy(s.copying); !errors.Is(err, ErrNoPoint) {
		t.Error("it is complete:", err)
	}
	s.free(ids.ID{}, 3*Chunk)
	if s.again(); s.listed(s.copying) {
		t.Error("it is still there")
	}
}

// TestCopyWithOtherBase: a copy of a snapshot that is larger than its base resumes, too. Both bases stay while they
// are needed, and the copy is given up if they differ too much in a skipped range.
func TestCopyWithOtherBase(t *testing.T) {
	const chunks = maxGapFill/Chunk + 8
	for _, differing := range []int64{2, chunks - 4} {
		s := newSender(newBench(t), 3*Chunk)
		s.d.live.Grow(chunks * Chunk)
		s.base = s.snap()
		s.d.live.Grow((chunks + 2) * Chunk)
		size, b := s.d.live.Size(), make([]byte, 3*Chunk)
		_, err := s.l.BeginCopy(s.copying, s.base, size)
		s.must(errors.Join(err, s.l.FillCopy(s.copying, b, 0)))
		other := s.id()
		_, err = s.l.BeginCopy(other, s.base, chunks*Chunk)
		s.must(errors.Join(err, s.l.FillCopy(other, slices.Repeat([]byte{1}, int(differing)*Chunk), 4*Chunk),
			s.l.EndCopy(other)))
		s.must(s.l.Close())
		s.l, err = Open(s.d, s.l.opt)
		s.must(err)
		if next, err := s.l.BeginCopy(s.copying, other, size); next != 3*Chunk || err != nil {
			t.Fatal(next, err)
		}
		s.l.Drop(other)
		s.l.Drop(s.base)
		s.maintain()
		err = s.l.FillCopy(s.copying, b[:2*Chunk], chunks*Chunk)
		if differing*Chunk > maxGapFill {
			if !errors.Is(err, errBasesDiffer) || s.listed(s.copying) {
				t.Error("it goes on:", err)
			}
			continue
		}
		s.must(errors.Join(err, s.l.EndCopy(s.copying)))
		if got, err := s.reads(s.copying, 5*Chunk, blockSize); err != nil || got[0] != 1 {
			t.Error("it lacks the bytes of the second base:", err)
		}
	}
}
