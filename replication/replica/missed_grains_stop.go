package replica

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/pmsapp/pmsapp/replication/replica/intent"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// A process that stops in order leaves the written grains of its active regions to the next one, in the stop record
// (intent/DESIGN.md, "Which blocks were missed"). Older releases delete a file of this name when they open the replica.
const fileStop = fileBitmap + ".stop"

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
	if r.gone || r.foreign != nil || r.brokenErr() != nil || !r.formats().mayRecordGrains() {
		return nil
	}
	r.mu.Lock()
	s := r.intents.NewStopRecord(&r.others)
	r.mu.Unlock()
	left := s.KeepRegions(func(region uint32) bool {
		off := int64(region) * r.spec.Region
		return r.sums.PersistUnknown(off, min(off+r.spec.Region, r.spec.Size))
	})
	if left == 0 {
		return nil
	}
	if err := r.sync(); err != nil {
		return err
	}
	if err := r.sums.Sync(); err != nil {
		return err
	}
	return vfs.WriteNew(r.disk, filepath.Join(r.dir, fileStop), s.Encode())
}

// takeStopRecord puts the written grains of a valid stop record into m. Then it makes the record invalid for good,
// because it does not have the writes that follow. Deleting the file would not be enough: this process may die before
// the deletion is durable, and the next one would not know of it.
func (r *replica) takeStopRecord(m *intent.Bitmap, o *intent.OthersRecord, othersAt int64) error {
	path := filepath.Join(r.dir, fileStop)
	s, err := readStopRecord(r.disk, path, m.Active)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err == nil {
		m.AdoptStopRecord(s, o)
	}
	o.Count++
	if err := r.bitmapFile.WriteAt(o.Encode(), othersAt+int64(o.Count%2)*blockSize); err != nil {
		return err
	}
	if err := r.bitmapFile.Flush(); err != nil {
		return err
	}
	_ = r.disk.RemoveAll(path) // a file that stays is invalid
	return nil
}

// readStopRecord reads the stop record of a replica that has so many active regions.
func readStopRecord(d vfs.Disk, path string, active int) (intent.StopRecord, error) {
	f, err := d.Open(path, blockSize)
	if err != nil {
		return intent.StopRecord{}, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return intent.StopRecord{}, err
	}
	b := make([]byte, min(size/blockSize*blockSize, intent.StopRecordSize(int64(active))))
	if err := f.ReadAt(b, 0); err != nil {
		return intent.StopRecord{}, err
	}
	return intent.DecodeStopRecord(b)
}
