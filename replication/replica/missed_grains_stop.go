package replica

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// A process that stops in order leaves the written grains of its active regions to the next one, in the stop record
// (DESIGN.md, "Which blocks were missed"). Older releases delete a file of this name when they open the replica.
const (
	fileStop      = fileBitmap + ".stop"
	magicStop     = "PMSSTOP\n"
	stopEntriesAt = 40
	stopEntrySize = 8 + grainSetSize
)

// stopRecord is the content of the file fileStop. docs/dev/FORMATS.md draws it.
type stopRecord struct {
	birth   ids.ID // of the replica
	writes  uint64 // bitmapWrites at the stop; any later write of the bitmap's file makes the record invalid
	written map[uint32]writtenGrains
}

func stopRecordSize(entries int64) int64 {
	return (stopEntriesAt + entries*stopEntrySize + 4 + blockSize - 1) / blockSize * blockSize
}

func (s *stopRecord) encode() []byte {
	b := make([]byte, stopRecordSize(int64(len(s.written))))
	copy(b, magicStop)
	binary.BigEndian.PutUint32(b[8:], version)
	binary.BigEndian.PutUint32(b[12:], uint32(len(s.written)))
	binary.BigEndian.PutUint64(b[16:], s.writes)
	copy(b[24:], s.birth[:])
	for i, region := range slices.Sorted(maps.Keys(s.written)) {
		p, w := b[stopEntriesAt+i*stopEntrySize:], s.written[region]
		binary.BigEndian.PutUint32(p, region)
		for k, before := range w.missedBefore {
			if before {
				p[4+k] = 1
			}
		}
		w.grains.put(p[8:])
	}
	putTrailingChecksum(b)
	return b
}

func decodeStopRecord(b []byte) (s stopRecord, err error) {
	if len(b) < blockSize {
		return s, errShort(int64(len(b)))
	}
	if err := checkFrame(b, magicStop); err != nil {
		return s, err
	}
	n := int64(binary.BigEndian.Uint32(b[12:]))
	if stopRecordSize(n) != int64(len(b)) {
		return s, fmt.Errorf("%w: a stop record of %d bytes with %d regions", ErrCorrupt, len(b), n)
	}
	s = stopRecord{birth: ids.ID(b[24:40]), writes: binary.BigEndian.Uint64(b[16:]),
		written: make(map[uint32]writtenGrains, n)}
	for i := range n {
		p := b[stopEntriesAt+i*stopEntrySize:]
		w := writtenGrains{grains: grainSetFrom(p[8:]), inherited: true}
		for k := range w.missedBefore {
			w.missedBefore[k] = p[4+k] != 0
		}
		s.written[binary.BigEndian.Uint32(p)] = w
	}
	return s, nil
}

// bitmapWrites returns a number that rises with each write to the bitmap's file.
func bitmapWrites(m *intentBitmap, o *othersRecord) uint64 {
	n := o.count
	for i := range m.blocks {
		n += m.blocks[i].count
	}
	return n
}

// recordStops writes the stop records of a pool whose sessions have ended.
func (n *Store) recordStops(p *pool) {
	for _, r := range p.all() {
		if err := r.recordStop(); err != nil {
			n.cfg.Log.Warn("the next resync of a replica will read more, because its last writes cannot be listed",
				"replica", r.dir, "err", err)
		}
	}
}

// recordStop writes the stop record, after the data and the checksums of its regions are durable. No command may follow
// it. After an error the next process finds the replica as after a crash.
func (r *replica) recordStop() error {
	defer r.lockExclusive()()
	if r.gone || r.foreign != nil || r.brokenErr() != nil || !r.mayRecordGrains() {
		return nil
	}
	r.mu.Lock()
	s := stopRecord{r.others.birth, bitmapWrites(r.intents, &r.others), maps.Clone(r.intents.written)}
	r.mu.Unlock()
	maps.DeleteFunc(s.written, func(region uint32, _ writtenGrains) bool {
		off := int64(region) * r.spec.Region
		return !r.sums.persistUnknown(off, min(off+r.spec.Region, r.spec.Size))
	})
	if len(s.written) == 0 {
		return nil
	}
	if err := r.sync(); err != nil {
		return err
	}
	if err := r.sums.sync(); err != nil {
		return err
	}
	return writeNew(r.disk, filepath.Join(r.dir, fileStop), s.encode())
}

// takeStopRecord puts the written grains of a valid stop record into m. Then it makes the record invalid for good,
// because it does not have the writes that follow. Deleting the file would not be enough: this process may die before
// the deletion is durable, and the next one would not know of it.
func (r *replica) takeStopRecord(m *intentBitmap, o *othersRecord, othersAt int64) error {
	path := filepath.Join(r.dir, fileStop)
	s, err := readStopRecord(r.disk, path, m.active)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err == nil && s.birth == o.birth && s.writes == bitmapWrites(m, o) {
		maps.DeleteFunc(s.written, func(region uint32, _ writtenGrains) bool {
			return region >= m.regions || !m.blocks[region/regionsPerBlock].isActive(region%regionsPerBlock)
		})
		m.written = s.written
	}
	o.count++
	if err := r.bitmapFile.writeAt(o.encode(), othersAt+int64(o.count%2)*blockSize); err != nil {
		return err
	}
	if err := r.bitmapFile.flush(); err != nil {
		return err
	}
	_ = r.disk.removeAll(path) // a file that stays is invalid
	return nil
}

// readStopRecord reads the stop record of a replica that has so many active regions.
func readStopRecord(d disk, path string, active int) (stopRecord, error) {
	f, err := d.open(path, blockSize)
	if err != nil {
		return stopRecord{}, err
	}
	defer f.close()
	size, err := f.size()
	if err != nil {
		return stopRecord{}, err
	}
	b := make([]byte, min(size/blockSize*blockSize, stopRecordSize(int64(active))))
	if err := f.readAt(b, 0); err != nil {
		return stopRecord{}, err
	}
	return decodeStopRecord(b)
}
