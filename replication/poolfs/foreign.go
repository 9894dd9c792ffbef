package poolfs

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"

	"github.com/pmsapp/pmsapp/replication/poolfs/gpt"
)

// This file decides whether somebody else has data at the ends of a device. What is not known counts as data.

const anotherPool = "the superblock of another pool"

// Overwritten is the error for a device that has our files, and another program's data at its beginning or end.
type Overwritten struct {
	With string // what the data are: "LVM", "a partition"
}

func (o Overwritten) Error() string {
	return "another program has written " + o.With + " onto the device of a pool"
}

// Is makes the error an ErrOverwritten and an ErrOccupied.
func (o Overwritten) Is(target error) bool { return target == ErrOverwritten || target == ErrOccupied }

// front returns how many bytes at the beginning of the device have only what Repair can write again.
func (l Layout) front() int64 {
	if l.Super != 0 {
		return nearSuper
	}
	return start
}

// endsWithTable tells whether the end of the device is known to belong to our partition table. The end of a disk that
// has grown may hold anything.
func (l Layout) endsWithTable(dev Device) bool {
	return l.Super != 0 && l.size() == gpt.End(dev.Size())
}

// checkVacant returns an Overwritten unless a repair would destroy nothing.
func checkVacant(dev Device, l Layout) error {
	front, err := read(dev, 0, l.front())
	if err != nil {
		return err
	}
	what := cmp.Or(foreignIn(front[:start]), foreignIn(front[start:]))
	if has(front, start, magic) { // somebody has formatted our partition
		what = anotherPool
	}
	if what == "" && l.endsWithTable(dev) {
		tail, err := read(dev, end(dev)-gpt.Span, gpt.Span)
		if err != nil {
			return err
		}
		what = foreignIn(tail)
	}
	if what != "" {
		return Overwritten{what}
	}
	return nil
}

// foreignIn names what others have at the beginning of a disk or partition. It returns "" if there are only zeros,
// remains of our own, and partition tables that give no space to anybody else.
func foreignIn(b []byte) string {
	for off := 0; off < len(b); off += sectorSize {
		s := b[off : off+sectorSize]
		switch _, st := readSector(s); {
		case st != invalid:
		case off == 0 && isVacantBootSector(s) && systemIn(s) == "":
		case off == blockSize-sectorSize && isZero(s[:sectorSize-4]): // the CRC of a superblock
		case off < gpt.Span && gpt.IsVacant(s):
		case off < gpt.Span && gpt.IsMBR(b):
			return cmp.Or(systemIn(b), "a partition")
		default:
			return cmp.Or(systemIn(b), unknownData)
		}
	}
	return ""
}

func isVacantBootSector(s []byte) bool {
	const bootCode = 440
	return gpt.IsVacantMBR(s) && (gpt.IsMBR(s) || isZero(s[:bootCode]) || bytes.HasPrefix(s, []byte(magic)) ||
		bytes.HasPrefix(s, []byte(sign)))
}

// errLooked ends an open before it writes.
var errLooked = errors.New("poolfs: looked")

// Reclaim erases what another program has written at the ends of a device, so that Open and Repair can go on. It
// writes nothing unless the log can be read, and accept agrees. Another process may have the files open.
func Reclaim(dev Device, accept func(fs *FS, foreign Overwritten) error) error {
	l, _, err := locate(dev, true)
	if err != nil {
		return err
	}
	var foreign Overwritten
	if err := checkVacant(dev, l); !errors.As(err, &foreign) {
		return err
	}
	look := func(fs *FS) error { return cmp.Or(accept(fs, foreign), errLooked) }
	if _, err := open(dev, l, Options{Accept: look}); !errors.Is(err, errLooked) {
		return err
	}
	front := make([]byte, l.front())
	if l.Super == 0 {
		copy(front, l.encode())
	}
	err = write(dev, front, 0)
	if err == nil && l.endsWithTable(dev) {
		err = write(dev, make([]byte, gpt.Span), end(dev)-gpt.Span)
	}
	if err != nil {
		return fmt.Errorf("erasing %s: %w", foreign.With, err)
	}
	return dev.Flush(true)
}
