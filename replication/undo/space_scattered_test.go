package undo

import (
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// unitCounter counts the units that a pool on a block device would free: those that one Zero covers.
type unitCounter struct {
	Disk
	unit  int64
	freed *int64
}

func (d unitCounter) Open(name string) (File, error) {
	f, err := d.Disk.Open(name)
	if err != nil {
		return nil, err
	}

	return countedFile{f, d}, nil
}

type countedFile struct {
	File
	on unitCounter
}

func (f countedFile) Unit() int64 { return f.on.unit }

func (f countedFile) Zero(off, n int64) error {
	*f.on.freed += max((off+n)/f.on.unit-roundUp(off, f.on.unit)/f.on.unit, 0)

	return f.File.Zero(off, n)
}

// Hosts overwrite all chunks after each of three points, so that no neighbours in a log are neighbours in the replica.
func TestScatteredWritesLeaveWholeUnitsToFree(t *testing.T) {
	const chunks, perUnit = 96, 4

	for name, free := range map[string]func(b bench, point ids.ID){
		"freeing at once": func(b bench, point ids.ID) {
			_, err := b.l.Free(b.Context(), point)
			b.must(err)
		},
		"a merge without space": func(b bench, point ids.ID) {
			b.l.opt.BorrowSpace = func(int64) (int64, func()) { return 0, func() {} }
			b.forget(point)
			b.maintain()
		},
	} {
		b := newWatchedBench(t, nil)
		b.d.live.Grow(chunks * Chunk)
		b.l.opt.geo, b.l.opt.records = geometry{step: 132, entries: 4}, 2*chunks

		data := make([]byte, chunks*Chunk)
		fill(data, 77)
		put(b.d.live, 0, data)

		var points []ids.ID
		for value := range uint64(3) {
			points = append(points, b.snap())
			for i := range int64(chunks) {
				b.must(b.l.Save(Range{Off: i * 37 % chunks * Chunk, Len: Chunk}))
			}

			fill(data, value+1)
			put(b.d.live, 0, data)
		}
		b.maintain()

		var freed int64
		b.l.disk = unitCounter{b.l.disk, perUnit * Chunk, &freed}
		free(b, points[1])

		if want := int64(chunks/perUnit - 1); freed < want {
			t.Errorf("%s: expected that at least %d units are freed, got %d", name, want, freed)
		}

		b.l.Close()
	}
}
