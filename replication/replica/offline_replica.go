package replica

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/checksum"
	"github.com/pmsapp/pmsapp/replication/replica/intent"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
	"github.com/pmsapp/pmsapp/replication/undo"
)

// OfflineReplica is a replica of an OfflinePool.
type OfflineReplica struct {
	peer.Spec
	Allocated int64    // bytes of the pool that the live data take
	Seq       peer.Seq // the highest write-intent sequence number; 0: it is not known, or nothing was written
	Absent    int      // how many other replicas were absent, as far as this one knows
	// Damage describes damaged metadata, because of which reads may return wrong bytes without an error.
	Damage []string

	pool *OfflinePool
	r    *replica
	logs *undo.Logs
}

// OpenReplica opens the replica of a volume, with as much of its metadata as is intact.
func (p *OfflinePool) OpenReplica(v ids.Volume) (*OfflineReplica, error) {
	return p.openReplicaIn(v.String(), v)
}

func (p *OfflinePool) openReplicaIn(name string, v ids.Volume) (*OfflineReplica, error) {
	r := &replica{disk: p.disk, dir: filepath.Join(p.path, dirReplicas, name)}
	o := &OfflineReplica{pool: p, r: r}

	if err := o.open(v); err != nil {
		o.Close()
		return nil, err
	}

	return o, nil
}

func (o *OfflineReplica) open(v ids.Volume) (err error) {
	r := o.r

	r.data, err = r.disk.Open(filepath.Join(r.dir, fileData), 512)
	if err != nil {
		return fmt.Errorf("the data: %w", err)
	}
	o.Allocated, _ = r.disk.AllocatedBytes(filepath.Join(r.dir, fileData)) // it is only shown

	o.Spec, err = o.readSpec(v)
	if err != nil {
		return fmt.Errorf("the superblock: %w", err)
	}

	r.mu.Lock()
	r.spec = o.Spec
	r.mu.Unlock()

	if err := o.openChecksums(); err != nil {
		return fmt.Errorf("the checksums: %w", err)
	}

	if err := o.openAllocation(); err != nil {
		return fmt.Errorf("the allocation bitmap of the clone: %w", err)
	}

	r.snapshots.size.Store(o.Size)
	o.logs, err = undo.Open(offlineUndoDisk{undoDisk{r.disk, r.dir}}, undo.Options{
		Live:       liveBytes{r: r},
		TableCache: func() *undo.TableCache { return &o.pool.tables },
	})

	return err
}

// readSpec reads the superblock. Without it, the size is that of the data, and a clone's source is unknown.
func (o *OfflineReplica) readSpec(v ids.Volume) (peer.Spec, error) {
	r := o.r

	b, _ := vfs.ReadBlockAt(r.disk, filepath.Join(r.dir, fileSuper))
	spec, err := decodeSpec(b)
	if errors.Is(err, ErrVersion) || (err == nil && spec.Volume == v) {
		return spec, err
	}

	size, err := checksum.SizeWithoutLog(r.data, v)
	if err != nil || size < 512 || size > maxSize {
		return spec, ErrCorrupt
	}

	names, err := r.disk.List(r.dir)
	if slices.Contains(names, fileAllocation) {
		o.Damage = append(o.Damage, "a clone's superblock is damaged, so what it shares with its source is missing")
	}

	return peer.Spec{Volume: v, Size: size / 512 * 512}, err
}

// openChecksums opens the checksums. Without the write-intent bitmap all of them count as current.
func (o *OfflineReplica) openChecksums() error {
	intents, lost := o.readIntents()
	if errors.Is(lost, ErrVersion) {
		return lost
	}
	if lost != nil {
		intents = intent.New(0)
	}

	if err := o.r.openSums(o.Spec, intents); err != nil {
		return err
	}
	o.r.sums.ReadLogOffline(o.r.data)

	return nil
}

func (o *OfflineReplica) readIntents() (*intent.Bitmap, error) {
	r := o.r
	if o.Region == 0 {
		return nil, ErrCorrupt
	}

	f, err := r.disk.Open(filepath.Join(r.dir, grownBitmapName(o.Size)), blockSize) // left by an interrupted resize
	if errors.Is(err, os.ErrNotExist) {
		f, err = r.disk.Open(filepath.Join(r.dir, fileBitmap), blockSize)
	}
	if err != nil {
		return nil, err
	}
	r.bitmapFile = discardingFile{f}

	intents, others, err := r.loadBitmap(o.Spec)
	if err != nil {
		return nil, err
	}

	r.mu.Lock()
	r.others = others
	r.mu.Unlock()

	o.Seq, _ = intents.Highest()
	for _, other := range others.Others {
		if other.Absent {
			o.Absent++
		}
	}

	return intents, r.takeStopRecord(intents, &others, intent.BlocksSize(o.Spec))
}

// openAllocation opens the allocation bitmap of a clone. If that is damaged, the checksums show which chunks the clone
// has written, except for those that it has filled with zeros.
func (o *OfflineReplica) openAllocation() error {
	r := o.r

	err := r.openAllocation(o.Spec)
	if err == nil || r.allocation == nil || errors.Is(err, ErrVersion) {
		return err
	}

	o.Damage = append(o.Damage, "the allocation bitmap of a clone is damaged, so it may show old data of its source")

	return r.sums.EachLostBlock(0, o.Size, func(x peer.Extent) bool {
		chunk := x.Off / peer.CloneChunk
		r.allocation.words[badListWords+chunk/64].Or(1 << (chunk % 64))

		return true
	})
}

// Points returns the snapshot points, the oldest first.
func (o *OfflineReplica) Points() []undo.Point { return o.logs.Points() }

// ZeroedRanges returns the record of a share's replica. The result ok is false if there is no valid one.
func (o *OfflineReplica) ZeroedRanges() (z ZeroedRanges, ok bool) {
	z, err := readZeroedRanges(o.pool.disk, filepath.Join(o.pool.path, dirMetadata, ZeroedRangesFile(o.Volume)))

	return z, err == nil && z.birth == o.r.birth()
}

// Close closes the replica, and the replicas that it reads as a clone.
func (o *OfflineReplica) Close() {
	o.r.snapshots.readers.close()
	if o.logs != nil {
		o.logs.Close()
	}

	o.r.closeFiles()
}
