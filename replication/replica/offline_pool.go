package replica

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/pmsapp/pmsapp/internal/exclusive"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/poolfs"
	"github.com/pmsapp/pmsapp/replication/replica/checksum"
	"github.com/pmsapp/pmsapp/replication/replica/record"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
	"github.com/pmsapp/pmsapp/replication/undo"
)

// OfflinePool is a pool that is open read-only and without a node, for data recovery
// (appliance/storage/offline/DESIGN.md). Neither it nor its replicas are safe for concurrent use.
type OfflinePool struct {
	Cluster ids.Cluster // zero if the superblock is damaged, like ID
	ID      ids.Pool
	Epoch   peer.Epoch // the highest that the pool has accepted; 0: it is not known
	// IsSalvaged says that the log of a block device is damaged, so that any file may have lost parts.
	IsSalvaged bool

	disk   vfs.Disk
	path   string
	names  []string // in dirReplicas
	lock   *exclusive.Claim
	tables undo.TableCache
}

// OpenOfflineDir opens the pool in a directory. It returns ErrInUse if a node has the pool open.
func OpenOfflineDir(path string) (*OfflinePool, error) {
	p := &OfflinePool{disk: vfs.ReadOnly(vfs.OSDisk{}), path: path}
	if err := p.load(); err != nil {
		return nil, err
	}

	super, err := vfs.OpenRegular(filepath.Join(path, filePool))
	if errors.Is(err, os.ErrPermission) {
		return nil, err
	}
	if err != nil {
		return p, nil // no node can open the pool either
	}

	p.lock, err = exclusive.LockShared(super)
	if err != nil {
		super.Close()
	}
	if errors.Is(err, exclusive.ErrHeld) {
		return nil, ErrInUse
	}

	return p, nil
}

// OpenOfflineDevice opens the pool on a block device or in its image, which has size bytes. If the device is encrypted,
// the error is a poolfs.Encrypted.
func OpenOfflineDevice(from io.ReaderAt, size int64) (*OfflinePool, error) {
	dev := &offlineDevice{Device: vfs.NewReadOnlyDevice(nil, false, size), from: from, isOpening: true}
	fs, isSalvaged, err := poolfs.OpenReadOnly(dev)
	if errors.Is(err, poolfs.ErrBlank) || errors.Is(err, poolfs.ErrOccupied) || errors.Is(err, poolfs.ErrTooSmall) {
		return nil, fmt.Errorf("%w (%w)", ErrNotPool, err)
	}
	if err != nil {
		return nil, err
	}
	dev.isOpening = false

	if isSalvaged {
		reconnectLostDirs(fs)
	}

	p := &OfflinePool{disk: vfs.ReadOnly(&vfs.BlockDisk{FS: fs}), path: "/", IsSalvaged: isSalvaged}
	if err := p.load(); err != nil {
		return nil, err
	}

	return p, nil
}

// reconnectLostDirs puts the directories whose names are lost back in their places, as far as their content shows
// these. What cannot be moved stays lost.
func reconnectLostDirs(fs *poolfs.FS) {
	_ = fs.Mkdir("/" + dirReplicas)
	_ = fs.Mkdir("/" + dirMetadata)

	dirs, _ := fs.List("/")
	for _, dir := range dirs {
		if !strings.HasPrefix(dir, poolfs.LostPrefix) {
			continue
		}

		b, _ := vfs.ReadBlockAt(&vfs.BlockDisk{FS: fs}, filepath.Join(dir, checksum.FileName))
		if volume, err := checksum.DecodeHead(b); err == nil {
			_ = fs.Rename(dir, filepath.Join(dirReplicas, volume.String()))
			continue
		}

		names, _ := fs.List(dir)
		for _, name := range names {
			parent := dirMetadata
			if _, err := fs.List(filepath.Join(dir, name)); err == nil {
				parent = dirReplicas
			}
			_ = fs.Rename(filepath.Join(dir, name), filepath.Join(parent, name))
		}
	}
}

// load lists the replicas. It goes on without the superblock and the epochs, on which no data depends.
func (p *OfflinePool) load() (err error) {
	p.names, err = p.disk.List(filepath.Join(p.path, dirReplicas))
	if errors.Is(err, os.ErrNotExist) {
		return ErrNotPool
	}
	if err != nil {
		return err
	}

	super, err := readPoolSuper(p.disk, p.path)
	if errors.Is(err, ErrVersion) {
		return err
	}
	p.Cluster, p.ID = super.cluster, super.pool

	p.loadEpoch()

	return nil
}

func (p *OfflinePool) loadEpoch() {
	var epochs record.TwoSlotRecord
	if err := epochs.Open(p.disk, filepath.Join(p.path, fileEpochs)); err != nil {
		return
	}
	defer epochs.Close()

	_ = epochs.Load(func(b []byte) (uint64, error) { // after an error the epoch stays unknown
		count, accepted, _, err := decodeEpochs(b)
		for _, x := range accepted {
			p.Epoch = max(p.Epoch, x.Hi)
		}

		return count, err
	})
}

// Volumes returns the volumes that have a replica in the pool.
func (p *OfflinePool) Volumes() (all []ids.Volume) {
	for _, name := range p.names {
		if id, err := ids.Parse(name); err == nil {
			all = append(all, ids.Volume(id))
		}
	}

	return all
}

// OpenMetadata opens a file that a node has written to the pool's MetadataDir.
func (p *OfflinePool) OpenMetadata(name string) (*MetadataFile, error) {
	return openMetadata(p.disk, filepath.Join(p.path, dirMetadata, name))
}

// Close releases the pool. The caller has closed its replicas.
func (p *OfflinePool) Close() {
	if p.lock != nil {
		p.lock.Close()
	}
}
