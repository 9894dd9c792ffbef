package poolfs

import (
	"bytes"
	"cmp"
	"errors"

	"github.com/pmsapp/pmsapp/replication/poolfs/gpt"
)

// This file finds the layout of a device that has no valid superblock at byte 0. It only reads. DESIGN.md, "Finding the
// layout", says why it never takes a log that is out of date.

var (
	errNoFiles       = errors.New("poolfs: no files were found")
	errLayoutUnknown = corruptError("the superblock is lost, and the log does not show where the files are")
)

// areaSlack is how many bytes larger a journal area may be on a device that has grown many times than on a newly
// formatted device of the same size.
const areaSlack = 64 * mib

// findLayout recovers the layout of a device that has no valid superblock at byte 0, from a superblock elsewhere or
// from the journal. It returns errNoFiles if there is no trace of a layout. The parameter front is the device's first
// MiB. Searching the journal can take long, so it is skipped if front contains another program's data, unless the
// parameter erases says that the caller is about to erase that data.
func findLayout(dev Device, front []byte, erases bool) (Layout, error) {
	if bytes.HasPrefix(front, []byte(magic)) && gpt.IsMBR(front) { // an MBR tool took our superblock for boot code
		if l, err := decodeFields(front); err == nil && l.Super == 0 {
			return l, nil
		}
	}
	// Every Format erases the block at nearSuper, and it never belongs to a file. Neither is true of farSuper, so that
	// location is tried last.
	if l, err := superAt(dev, nearSuper); !errors.Is(err, errNoFiles) {
		return l, err
	}
	s := scanner{dev: dev}
	if first, st := s.at(firstAreaOffset); st == sectorValid && first.number > 1 { // number 1 is Format's empty log
		if what := ForeignIn(front); what != "" && !erases {
			return Layout{}, Overwritten{what}
		}
		l, err := s.fromLog(first)
		return l, cmp.Or(s.err, err)
	}
	if s.err != nil {
		return Layout{}, s.err
	}
	return superAt(dev, farSuper)
}

// superAt reads the superblock of a disk with a partition, or returns errNoFiles.
func superAt(dev Device, off int64) (Layout, error) {
	if off+blockSize > dev.Size() {
		return Layout{}, errNoFiles
	}
	b, err := read(dev, off, blockSize)
	if err != nil {
		return Layout{}, err
	}
	l, err := recoverLayout(b)
	if errors.Is(err, ErrCorrupt) || err == nil && l.Super != off {
		return Layout{}, errNoFiles
	}
	return l, err
}

// scanner reads single blocks of a device, to search for the first sectors of journal areas. It keeps the first error,
// after which its results mean nothing.
type scanner struct {
	dev Device
	err error
}

// block reads the block at off. It returns zeros beyond the end of the device, and after an error.
func (s *scanner) block(off int64) (b []byte) {
	if s.err == nil && off+blockSize <= s.dev.Size() {
		b, s.err = read(s.dev, off, blockSize)
	}
	if b == nil {
		return make([]byte, blockSize)
	}
	return b
}

func (s *scanner) at(off int64) (sector, sectorState) { return readSector(s.block(off)[:sectorSize]) }

// isPair reports whether two valid sectors are a checkpoint, and the marker by which it has retired the other area.
func isPair(a, b sector) bool {
	return a.attempt == b.attempt && min(a.batch, b.batch) == 0 && max(a.batch, b.batch) == retiredBatch
}

// fromLog derives the layout from the journal areas that Format has created. The parameter first is the first sector of
// the first area.
func (s *scanner) fromLog(first sector) (Layout, error) {
	fresh, err := StandardLayout(s.dev.Size())
	if err != nil {
		return fresh, err
	}
	l := Layout{Unit: mib}
	for area := int64(mib); area <= fresh.Area && l.Area == 0; area += mib {
		if second, st := s.at(firstAreaOffset + area); st == sectorValid && isPair(first, second) {
			l.Area, l.Data = area, firstAreaOffset+2*area
		}
	}
	if l.Area == 0 {
		return l, errLayoutUnknown
	}
	// The variable least is a lower bound for the device's size at formatting, derived from the size of an area. A
	// journal that Grow has moved lies beyond that offset.
	least := max(l.Data, (l.Area-mib-largeBase)/areaPerUnit*mib)
	if noted, err := recoverLayout(s.block(l.area(2))); err == nil && noted.Area == l.Area && noted.Log == 0 {
		l, least = noted, noted.size()
	}
	if next, ok := l.partitioned(); ok { // Partition may have moved the log
		if moved, st := s.at(next.Log); st == sectorValid && moved.number > first.number {
			return next, nil
		}
	}
	if grown, ok := s.grownFrom(l, first.number, least, fresh.Area); ok {
		return grown, nil
	}
	if l.Area != fresh.Area || s.hasNewer(least, first.number) { // Grow may have run at an intermediate size
		return l, errLayoutUnknown
	}
	l.Units = cmp.Or(l.Units, fresh.Units)
	return l, l.check()
}

// grownFrom searches the end of the device for a journal that Grow has moved there, and returns its layout. The journal
// must begin at or after the offset `least`, and its attempt number must be above the parameter number. The parameter
// usual is the size of an area on a newly formatted device.
func (s *scanner) grownFrom(l Layout, number uint64, least, usual int64) (_ Layout, ok bool) {
	for l.Area = max(l.Area, usual-mib); l.Area <= usual+areaSlack; l.Area += mib {
		if l.Log = s.logAtEnd(l.Area); l.Log < least {
			break
		}
		a, ofA := s.at(l.area(0))
		b, ofB := s.at(l.area(1))
		hasJustMoved := ofB == sectorBlank && a.batch == 0 // it has used only its first area
		if ofA != sectorValid || a.number <= number || !hasJustMoved && (ofB != sectorValid || !isPair(a, b)) {
			continue
		}
		isSecondArea := hasJustMoved &&
			s.hasSector(max(least, l.Log-usual-areaSlack), l.Log, func(o sector) bool { return isPair(a, o) })
		if !isSecondArea {
			l.Units = uint32((l.Log - l.Data) / l.Unit)
			return l, l.check() == nil && !s.hasNewer(l.Log, a.number)
		}
	}
	return l, false
}

// formerNumber returns the highest attempt number at the offsets where fromLog looks for a log that has moved. If this
// pool's log has not moved, any sectors there are remains of a former pool or of a failed move. Open continues the
// numbering above them, so that they never look newer than the real log. A sector that cannot be read does not prevent
// the open.
func formerNumber(dev Device, l Layout) (number uint64) {
	const plausible = 1 << 48 // files may have any bytes there, and the number must not overflow
	fresh, err := StandardLayout(dev.Size())
	if err != nil || l.Log != 0 || l.Unit != mib {
		return 0
	}
	s := scanner{dev: dev}
	look := func(off int64) {
		if o, st := s.at(off); st == sectorValid && o.number < plausible {
			number = max(number, o.number)
		}
	}
	if next, ok := l.partitioned(); ok {
		look(next.Log)
	}
	for area := max(l.Area, fresh.Area-mib); area <= fresh.Area+areaSlack && s.logAtEnd(area) >= l.Data; area += mib {
		look(s.logAtEnd(area))
	}
	return number
}

// logAtEnd returns where a log with areas of some size begins if it ends with the device.
func (s *scanner) logAtEnd(area int64) int64 { return s.dev.Size()/mib*mib - 2*area }

// hasNewer reports whether a journal sector with an attempt number above the given one lies at the offset `from`, or a
// whole number of MiB after it.
func (s *scanner) hasNewer(from int64, number uint64) bool {
	return s.hasSector(from, s.dev.Size(), func(o sector) bool { return o.number > number })
}

// hasSector checks the first sector of each MiB in a range, and reports whether one is a log sector that the function
// wanted accepts.
func (s *scanner) hasSector(from, to int64, wanted func(sector) bool) bool {
	for off := from; off < to && s.err == nil; off += mib {
		if o, st := s.at(off); st == sectorValid && wanted(o) {
			return true
		}
	}
	return false
}
