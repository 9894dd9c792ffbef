package diskimage

import (
	"cmp"
	"encoding/binary"
	"errors"
	"io"
	"math"
	"slices"

	"github.com/pmsapp/pmsapp/internal/diskprobe"
)

// These sizes are those of the sparse VMDKs that qemu-img creates.
const (
	grainSize    = 64 << 10
	tableEntries = 512 // Each entry has the sector of a grain in the file, in 4 bytes. 0 stands for zeros.
)

// durableFile is a file as vmdkWriter needs it. Tests use one that can lose power.
type durableFile interface {
	Writer
	io.ReaderAt
	io.Seeker
	Truncate(size int64) error
}

// vmdkWriter writes a sparse VMDK that qemu-img has created with all its grain tables.
//
// It appends new grains to the file, and keeps the tables that it changes in memory. Sync makes the grains durable
// before it writes these tables. So after a power cut each entry points to a whole grain within the file. Grains that
// no entry points to only waste their space.
type vmdkWriter struct {
	file durableFile
	// directories has the sector of each table, first for the tables that are read, and then for their backup.
	directories [2][]byte
	end         int64            // where the next grain goes
	changed     map[int64][]byte // the tables of the grains that were written since the last Sync, by their indexes
}

var errUnknownVMDK = errors.New("it is no sparse VMDK as qemu-img creates them")

func newVMDKWriter(f durableFile) (*vmdkWriter, error) {
	header, order := make([]byte, diskprobe.SectorSize), binary.LittleEndian

	_, readErr := f.ReadAt(header, 0)
	length, seekErr := f.Seek(0, io.SeekEnd)
	if readErr != nil || seekErr != nil {
		return nil, cmp.Or(readErr, seekErr)
	}

	bytesAt := func(field int) int64 { return int64(order.Uint64(header[field:])) * diskprobe.SectorSize }
	tables := (bytesAt(vmdkCapacity)-1)/(tableEntries*grainSize) + 1
	if bytesAt(vmdkGrain) != grainSize || order.Uint32(header[vmdkTableEntries:]) != tableEntries ||
		bytesAt(vmdkOverhead)%grainSize != 0 || tables <= 0 || 4*tables > length {
		return nil, errUnknownVMDK
	}

	w := &vmdkWriter{file: f, end: (length + grainSize - 1) / grainSize * grainSize, changed: map[int64][]byte{}}
	for i, field := range []int{vmdkDirectory, vmdkBackupDirectory} {
		w.directories[i] = make([]byte, 4*tables)

		_, err := f.ReadAt(w.directories[i], bytesAt(field))
		if err != nil {
			return nil, err
		}

		for entry := range slices.Chunk(w.directories[i], 4) {
			if order.Uint32(entry) == 0 {
				return nil, errUnknownVMDK
			}
		}
	}

	return w, nil
}

func offsetIn(entry []byte) int64 {
	return int64(binary.LittleEndian.Uint32(entry)) * diskprobe.SectorSize
}

// grainAt returns where the file has the grain at an offset of the disk. It allocates the grain if there is none.
func (w *vmdkWriter) grainAt(off int64) (int64, error) {
	index, within := off/grainSize/tableEntries, off/grainSize%tableEntries

	table := w.changed[index]
	if table == nil {
		table = make([]byte, 4*tableEntries)

		_, err := w.file.ReadAt(table, offsetIn(w.directories[0][4*index:]))
		if err != nil {
			return 0, err
		}

		w.changed[index] = table // Even if it stays as it is: after a power cut its backup may be older.
	}

	entry := table[4*within:]
	if offsetIn(entry) != 0 {
		return offsetIn(entry), nil
	}

	if (w.end+grainSize)/diskprobe.SectorSize > math.MaxUint32 {
		return 0, errors.New("a sparse VMDK cannot have more than 2 TiB of data: choose a name that ends in .raw")
	}

	binary.LittleEndian.PutUint32(entry, uint32(w.end/diskprobe.SectorSize))
	w.end += grainSize

	return offsetIn(entry), nil
}

// WriteAt writes a range that lies within the disk.
func (w *vmdkWriter) WriteAt(b []byte, off int64) (int, error) {
	for done := 0; done < len(b); {
		within := off % grainSize
		piece := b[done:][:min(int64(len(b)-done), grainSize-within)]

		at, err := w.grainAt(off)
		if err == nil {
			_, err = w.file.WriteAt(piece, at+within)
		}
		if err != nil {
			return done, err
		}

		done, off = done+len(piece), off+int64(len(piece))
	}

	return len(b), nil
}

// Sync costs two flushes, however many grains are new.
func (w *vmdkWriter) Sync() error {
	err := w.file.Truncate(w.end)
	if err == nil {
		err = w.file.Sync()
	}
	if err != nil {
		return err
	}

	for index, table := range w.changed {
		for _, directory := range w.directories {
			_, err := w.file.WriteAt(table, offsetIn(directory[4*index:]))
			if err != nil {
				return err
			}
		}
	}

	clear(w.changed)

	return w.file.Sync()
}

// Close drops what was written since the last Sync.
func (w *vmdkWriter) Close() error { return w.file.Close() }
