package vfs

import (
	"cmp"
	"slices"

	"github.com/pmsapp/pmsapp/replication/poolfs"
)

// NewUnits has allocation units of a block device that were filled for a file, by their offsets in that file. Each is
// for a hole that a batch of writes covers completely, so it did not have to be zeroed first. It already has the
// batch's data, but is not mapped into the file yet (poolfs/DESIGN.md, "Data first, then the map"). The nil value has
// no units.
type NewUnits map[int64]*poolfs.NewUnit

// zeroingDevice is a device that knows what its method Zero costs.
type zeroingDevice interface {
	// WritesZeros reports whether zeroing costs as much as writing.
	WritesZeros() bool
}

// FillNewUnits writes those parts of a batch that cover whole holes of f to new units. That does not change the file.
// The units need a flush before they are mapped. So it does this only if zeroing them would be worse, or if the caller
// says by isFlushComing that it flushes anyway.
//
// The caller then passes the writes to Attach and DoBatch, and may leave some out. At last it calls Release.
func FillNewUnits(f File, from *AIOQueues, list []IO, isFlushComing bool) NewUnits {
	in, isOnDevice := Unwrap(f).(blockFile)
	if !isOnDevice || !in.SupportsBatch() || !(isFlushComing || in.writesZeros()) {
		return nil
	}

	unit, total := in.f.Unit(), int64(0)
	for _, w := range list {
		total += int64(len(w.Data))
	}
	if total < unit {
		return nil
	}

	units := NewUnits{}
	var onDevice []IO
	for _, pieces := range coveredUnits(appendPieces(nil, list, unit), unit) {
		start := pieces[0].off
		if u := in.f.TakeNewUnit(start); u != nil {
			units[start] = u
			for _, p := range pieces {
				onDevice = append(onDevice, IO{Off: u.Off + p.off - start, Data: p.data})
			}
		}
	}

	DoBatch(asyncFileOfDevice(in.f.Device()), from, onDevice)
	if len(units) == 0 || slices.ContainsFunc(onDevice, func(w IO) bool { return w.Err != nil }) {
		units.Release() // The ordinary writes will meet the error again, or succeed in other units.
		return nil
	}

	for _, u := range units {
		u.Written()
	}

	return units
}

// UnitToZero returns the unit of f at an offset, if a write to only a part of it makes the disk write zeros first.
func UnitToZero(f File, off int64) (unit poolfs.Extent, needsZeros bool) {
	in, isOnDevice := Unwrap(f).(blockFile)
	if !isOnDevice || !in.SupportsBatch() || !in.writesZeros() {
		return unit, false
	}

	unit = poolfs.Extent{Off: off - off%in.f.Unit(), Len: in.f.Unit()}
	data, err := in.f.Extents(unit.Off, unit.Off+unit.Len, 1)

	return unit, err == nil && len(data) == 0
}

// WritesZeros reports whether f lies on a block device on which zeroing a unit costs as much as writing it.
func WritesZeros(f File) bool {
	in, isOnDevice := Unwrap(f).(blockFile)

	return isOnDevice && in.writesZeros()
}

func (f blockFile) writesZeros() bool {
	dev, _ := f.f.Device()
	zeroing, ok := withoutQueue(dev).(zeroingDevice)

	return ok && zeroing.WritesZeros()
}

// coveredUnits sorts pieces by their offsets, and returns those of each unit that they cover without a gap.
func coveredUnits(pieces []piece, unit int64) (covered [][]piece) {
	slices.SortFunc(pieces, func(a, b piece) int { return cmp.Compare(a.off, b.off) })

	first, end := 0, int64(-1) // pieces[first:] cover a unit from its beginning up to end
	for i, p := range pieces {
		if p.off%unit == 0 {
			first, end = i, p.off
		}
		if p.off != end {
			continue
		}

		end += int64(len(p.data))
		if end%unit == 0 {
			covered = append(covered, pieces[first:i+1])
		}
	}

	return covered
}

// Attach has DoBatch map the units that the writes still cover, instead of writing their bytes once more.
func (units NewUnits) Attach(list []IO) {
	for i := range list {
		list[i].newUnits = units
	}
}

// mapCovered maps the units that pieces cover, and returns the other pieces.
func (units NewUnits) mapCovered(pieces []piece, unit int64) []piece {
	if units == nil {
		return pieces
	}

	for _, covering := range coveredUnits(pieces, unit) {
		u := units[covering[0].off]
		if u == nil {
			continue
		}

		err := u.Map()
		for i := range covering {
			covering[i].fail(err)
			covering[i].data = nil
		}
	}
	units.Release() // The other pieces may need that space.

	return slices.DeleteFunc(pieces, func(p piece) bool { return p.data == nil })
}

// Release gives back the units that were not mapped.
func (units NewUnits) Release() {
	for _, u := range units {
		u.Release()
	}
	clear(units)
}
