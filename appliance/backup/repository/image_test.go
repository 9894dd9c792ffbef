package repository

import (
	"bytes"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/seed"
)

// TestImagesAgainstModel writes, unmaps and resizes at random, near the places where segments and the sizes of chunks
// change. Each backup must equal its snapshot, and have the id of one that reads all data.
func TestImagesAgainstModel(t *testing.T) {
	r, _ := inMemory(t)
	random := seed.Rand(t)
	for _, c := range []struct {
		rounds int
		edges  []int64
	}{{16, []int64{0, segmentSize, 2 * segmentSize}}, {3, []int64{0, 128 << 30, 1 << 40}}} {
		last := c.edges[len(c.edges)-1]
		if testing.Short() && last == 1<<40 {
			continue
		}
		m, base := newModel(last+3*minChunk+512), Backup{}
		for range c.rounds {
			switch random.IntN(5) {
			case 0:
				m.size = last + (random.Int64N(2*maxChunk)-maxChunk)/512*512
				maps.DeleteFunc(m.grains, func(i int64, _ uint64) bool { return (i+1)*grain > m.size })
			case 1:
				delete(m.cuts, base.Snapshot)
			case 2:
				edge := c.edges[random.IntN(len(c.edges))]
				m.fill(max(edge-segmentSize, 0), segmentSize, 0)
			}
			for range random.IntN(5) {
				off := max(c.edges[random.IntN(len(c.edges))]+random.Int64N(2<<20)-1<<20, 0)
				m.fill(off, 1+random.Int64N(1<<20), random.Uint64N(3)*random.Uint64N(1<<60))
			}
			s, j := m.snapshot(base.ID)
			if old := m.cuts[base.Snapshot]; old != nil && old.size < s.size {
				s.fill(old.size, 1, 0) // a grain that was cut off has zeros behind its old end
				m.fill(old.size, 1, 0)
			}
			j.TimeSlice = time.Duration(random.IntN(2))
			b := Backup{Checkpoint: true}
			for turns := 0; b.Checkpoint; turns++ {
				var err error
				if b, err = r.WriteImage(t.Context(), j, s, nil); err != nil || turns > 1<<15 {
					t.Fatal(turns, err)
				}
				j.TimeSlice *= time.Duration(min(max(3-turns, 0), 1))
			}
			restores(t, r, b.ID, s)
			_, full := backUp(t, r, m, "")
			if full.Content != b.Content || b.Base != base.ID || full.Base != "" {
				t.Fatalf("with a base: %+v\nwithout: %+v", b, full)
			}
			base = b
		}
	}
	if left, err := r.Checkpoints(t.Context()); len(left) > 0 || err != nil {
		t.Errorf("checkpoints are left: %v, %v", left, err)
	}
}

// TestBase checks that only changes are read, and only if the base is of the same volume and lineage.
func TestBase(t *testing.T) {
	r, p := inMemory(t)
	m := newModel(3 * segmentSize)
	m.fill(0, 2<<20, 1)
	m.fill(2*segmentSize, 1<<20, 1)
	_, first := backUp(t, r, m, "")
	objects := len(p.objects)
	if _, same := backUp(t, r, m, first.ID); first.Read != 3<<20 || same.Read != 0 || len(p.objects) > objects+6 {
		t.Errorf("read %d, then %d; %d objects more", first.Read, same.Read, len(p.objects)-objects)
	}
	m.fill(minChunk, 1, 7)
	for name, c := range map[string]struct {
		change func(*ImageJob)
		read   int64
	}{
		"the base":        {func(*ImageJob) {}, minChunk},
		"another volume":  {func(j *ImageJob) { j.Backup.Volume = ids.Volume{9} }, 3 << 20},
		"another lineage": {func(j *ImageJob) { j.Backup.Lineage = ids.Lineage{9} }, 3 << 20},
		"a deleted base":  {func(j *ImageJob) { j.Base = "0123" }, 3 << 20},
	} {
		s, j := m.snapshot(first.ID)
		c.change(&j)
		b, err := r.WriteImage(t.Context(), j, s, nil)
		if err != nil || b.Read != c.read {
			t.Errorf("%s: read %d, want %d: %v", name, b.Read, c.read, err)
		}
		restores(t, r, b.ID, s)
	}
}

// TestCheckpoint checks that a checkpoint is no backup, and that the next time slice reads only the rest.
func TestCheckpoint(t *testing.T) {
	r, _ := inMemory(t)
	m := newModel(3 * segmentSize)
	m.fill(0, minChunk, 1)
	m.fill(2*segmentSize, minChunk, 1)
	s, j := m.snapshot("")
	j.TimeSlice, j.Backup.ScheduleID, j.Backup.Due, j.Backup.Run = 1, ids.ID{3}, j.Backup.Time, ids.ID{4}
	c, err := r.WriteImage(t.Context(), j, s, nil)
	noError(t, err)
	if all, _ := r.List(t.Context()); !c.Checkpoint || c.Offset != 2*segmentSize || len(all) > 0 {
		t.Fatalf("%+v; listed: %v", c, all)
	}
	_, err = r.OpenImage(t.Context(), c.ID)
	wantError(t, err, ErrNoBackup)
	s.bad = block.Extent{Len: minChunk}
	var at Progress
	b, err := r.WriteImage(t.Context(), j, s, func(p Progress) { at = p })
	noError(t, err)
	if b.Checkpoint || len(b.Unreadable) > 0 || b.Read != 2*minChunk || at.Done != b.Read || at.Total != b.Read {
		t.Fatalf("%+v, %+v", b, at)
	}
	all, _ := r.List(t.Context())
	if diff := cmp.Diff([]Backup{b}, all); diff != "" {
		t.Error(diff)
	}
	restores(t, r, b.ID, m)
}

// TestUnreadable checks that lost bytes are named and stored as zeros, and that the next backup reads them again.
func TestUnreadable(t *testing.T) {
	r, _ := inMemory(t)
	m := newModel(2 << 20)
	m.fill(0, m.size, 1)
	m.bad = block.Extent{Off: minChunk - grain, Len: 2 * grain}
	s, damaged := backUp(t, r, m, "")
	if !slices.Equal(damaged.Unreadable, []block.Extent{m.bad}) {
		t.Fatalf("%+v", damaged.Unreadable)
	}
	m.bad = block.Extent{}
	zeroed, _ := m.snapshot("")
	zeroed.fill(s.bad.Off, s.bad.Len, 0)
	restores(t, r, damaged.ID, zeroed)
	if differ, err := r.Compare(t.Context(), damaged.ID, m); len(differ) > 0 || err != nil {
		t.Errorf("the named ranges count as wrong: %v, %v", differ, err)
	}
	_, next := backUp(t, r, m, damaged.ID)
	if restores(t, r, next.ID, m); len(next.Unreadable) > 0 || next.Read != 2*minChunk {
		t.Errorf("%+v", next)
	}
}

// TestCompare checks that samples find a change which Diff has not reported, in a volume that is nearly empty.
func TestCompare(t *testing.T) {
	r, _ := inMemory(t)
	m := newModel(100 * segmentSize)
	m.fill(70*segmentSize, minChunk, 1)
	s, b := backUp(t, r, m, "")
	if differ, err := r.Compare(t.Context(), b.ID, s); len(differ) > 0 || err != nil {
		t.Fatal(differ, err)
	}
	m.fill(70*segmentSize, 1, 5)
	if differ, err := r.Compare(t.Context(), b.ID, m); len(differ) != 1 || differ[0].Off != 70*segmentSize {
		t.Fatal(differ, err)
	}
}

// TestReadAt reads ranges that begin and end anywhere.
func TestReadAt(t *testing.T) {
	r, _ := inMemory(t)
	m, random := newModel(segmentSize+2<<20+512), seed.Rand(t)
	const from = segmentSize - 2<<20
	m.fill(from+minChunk, 4<<20, 1)
	_, b := backUp(t, r, m, "")
	image, err := r.OpenImage(t.Context(), b.ID)
	noError(t, err)
	want := make([]byte, m.size-from)
	noError(t, m.ReadAt(t.Context(), want, from))
	for range 50 {
		off := random.IntN(len(want))
		got := bytes.Repeat([]byte{1}, random.IntN(min(len(want)-off, 1<<20)+1))
		if noError(t, image.ReadAt(t.Context(), got, from+int64(off))); !bytes.Equal(got, want[off:][:len(got)]) {
			t.Fatalf("%d bytes at %d differ", len(got), off)
		}
	}
	wantError(t, image.ReadAt(t.Context(), make([]byte, 2), m.size-1), block.ErrRange)
}

func TestJoinRanges(t *testing.T) {
	var all []block.Extent
	for i := range int64(3 * MaxRanges) {
		all = append(all, block.Extent{Off: i * i * 512, Len: 512})
	}
	joined := joinRanges(slices.Clone(all))
	for _, x := range all {
		covers := func(j block.Extent) bool { return j.Off <= x.Off && x.Off+x.Len <= j.Off+j.Len }
		if !slices.ContainsFunc(joined, covers) {
			t.Fatalf("%v is lost", x)
		}
	}
	if len(joined) > MaxRanges || len(joined) < 2 {
		t.Errorf("%d ranges", len(joined))
	}
}

// FuzzList checks that a list which is accepted has no gaps.
func FuzzList(f *testing.F) {
	f.Add([]byte(`{"entries":[{"l":5,"o":"ab"},{"s":5,"l":9223372036854775807,"o":"Ixab"}]}`))
	f.Add([]byte(`{"entries":[{"l":262144,"o":"ab"},{"s":262144,"l":1,"o":"cd"}]}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		l, err := parseList(b)
		for i := 1; err == nil && i < len(l); i++ {
			if l[i].Start <= l[i-1].Start || l[i].Start != l[i-1].Start+l[i-1].Length {
				t.Fatal(l)
			}
		}
	})
}
