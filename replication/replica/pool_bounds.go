package replica

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/mounttable"
	"github.com/pmsapp/pmsapp/internal/ownfile"
	"github.com/pmsapp/pmsapp/internal/poolspace"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// This file stores the size and the reserve of a pool in the pool itself (docs/adr/layers.md).

const (
	fileBounds  = "bounds"
	magicBounds = "PMSBNDS\n"

	systemDiskWarning = "it shares its file system with the system or the node's state: a full pool leaves them " +
		"without space; give it a reserve (pmsapp pool set), or mount a disk of its own"
	thinPoolWarning = "it can fill its thin pool, which stops all other volumes there; give it a reserve " +
		"(pmsapp pool set)"
)

// ErrBounds is returned for a size or a reserve that a pool cannot have.
var ErrBounds = errors.New("the pool stays as it is")

// readBounds returns the bounds that are stored in a pool's directory.
func readBounds(path string) (b poolspace.Bounds, err error) {
	block, err := ownfile.ReadFile(filepath.Join(path, fileBounds))
	if err == nil {
		err = decodeFixed(magicBounds, block, &b)
	}

	return b, err
}

// loadBounds puts the stored bounds in force, before the pool is used. A new pool gets the defaults. So does one whose
// file cannot be read, because its replicas are sound, but only a corrupt file is replaced.
func (p *pool) loadBounds(cfg Config) {
	var b poolspace.Bounds

	block, err := vfs.ReadBlockAt(p.disk, filepath.Join(p.path, fileBounds))
	if err == nil {
		err = decodeFixed(magicBounds, block, &b)
	}

	isMissing := errors.Is(err, os.ErrNotExist)
	wasUsed := isMissing && p.highestEpoch() > 0
	if err != nil && !isMissing {
		p.log.Warn("a pool's size and reserve cannot be read; set them again", "pool", p.path, "err", err)
	}

	if p.isDirectory() {
		p.fileSystem = mounttable.FileSystemOf(p.path)
		p.isOnSystemDisk = mounttable.IsSameFileSystem(p.path, "/") || mounttable.IsSameFileSystem(p.path, cfg.Dir)
	}

	p.boundsMu.Lock()
	defer p.boundsMu.Unlock()

	switch {
	case err == nil:
		p.ownBounds.Store(&b)
	case cfg.NewPoolSize == nil:
	case p.isDirectory():
		b = p.defaultBounds(cfg.NewPoolSize(p.path), wasUsed)
		p.ownBounds.Store(&b)
		p.hasUnstoredBounds = b.IsSet() && (isMissing || errors.Is(err, ErrCorrupt))
	default:
		p.wantsBounds.Store(!wasUsed)
	}

	p.loadAutomaticSize()
	p.applyLimits()
}

func (p *pool) isDirectory() bool {
	_, isDirectory := p.disk.(vfs.OSDisk)

	return isDirectory
}

// boundThinVolume gives a thin volume that is new, or has grown, the default reserve. While the space of its thin pool
// is not known, it gets bounds without a reserve, so that it still gets one after a restart.
func (p *pool) boundThinVolume(below poolspace.Below) {
	// The lock is held while a disk hangs, and the next call tries again.
	if p.isDirectory() || below.ThinPool == "" || !p.formats.maySizeItself() || !p.boundsMu.TryLock() {
		return
	}
	defer p.boundsMu.Unlock()

	b, was := poolspace.Bounds{Reserve: poolspace.DefaultReserve(below.Size, below.Free)}, p.ownBounds.Load()
	isFirst := was == nil && p.wantsBounds.Load()
	isCompleted := was != nil && *was == poolspace.Bounds{} && b.IsSet()

	if isFirst || isCompleted {
		p.ownBounds.Store(&b)
		p.hasUnstoredBounds = true
		p.freer.wakeUp()
	}
}

// defaultBounds returns the bounds for a pool without stored ones, to which the configuration gives a size, or 0. A
// pool that a leader has used before keeps its meaning, unless it gets a size that it fits into.
func (p *pool) defaultBounds(size int64, wasUsed bool) (b poolspace.Bounds) {
	if wasUsed && size == 0 {
		return b
	}

	disk, now, err := p.unboundedUsage()
	if err != nil {
		return b
	}

	if size > 0 && checkTighterBounds(now, b, poolspace.Bounds{Size: size}) == nil {
		b.Size, b.IsNamed = size, true
	}
	if wasUsed && b.Size == 0 {
		return b
	}

	if p.isOnSystemDisk {
		b.Reserve = poolspace.DefaultReserve(disk, now.Free)
	}

	return b
}

// storeNewBounds stores the bounds of a new pool as soon as that is allowed. After an error the next call tries again.
func (p *pool) storeNewBounds() {
	p.boundsMu.Lock()
	defer p.boundsMu.Unlock()

	if p.hasUnstoredBounds && p.formats.mayStoreBounds() {
		p.hasUnstoredBounds = p.writeBounds(p.bounds()) != nil
	}
}

func (p *pool) writeBounds(b poolspace.Bounds) error {
	return vfs.WriteNewInFullPool(p.disk, filepath.Join(p.path, fileBounds), encodeFixed(magicBounds, b))
}

func (p *pool) bounds() poolspace.Bounds {
	return *cmp.Or(p.ownBounds.Load(), &poolspace.Bounds{})
}

// keptFree returns the free space below the pool at which it refuses new data. That of a thin pool lacks its margin
// already.
func (p *pool) keptFree() int64 {
	if p.isDirectory() {
		return p.bounds().KeptFree()
	}

	return p.bounds().Reserve
}

// SetPoolBounds durably changes the size or the reserve of a directory or a thin volume. A nil value stays as it is.
func (n *Store) SetPoolBounds(id ids.Pool, size, reserve *int64) error {
	for _, p := range n.poolList() {
		isThin := p.below().ThinPool != "" && p.formats.maySizeItself()
		wasThin := p.ownBounds.Load() != nil // It may have been copied to a disk with its size.
		if p.id == id && p.formats.mayStoreBounds() && (p.isDirectory() || isThin || wasThin) {
			return p.changeBounds(size, reserve)
		}
	}

	return fmt.Errorf("%w: only an open pool in a directory or on a thin volume has a size and a reserve", ErrBounds)
}

func (p *pool) changeBounds(size, reserve *int64) error {
	p.boundsMu.Lock()
	defer p.boundsMu.Unlock()

	b := p.bounds()
	b.IsNamed = true
	if size != nil {
		b.Size = *size
	}
	if reserve != nil {
		b.Reserve = *reserve
	}

	disk, now, err := p.unboundedUsage()
	if err != nil {
		return err
	}

	if size != nil && *size > disk {
		return fmt.Errorf("%w: its disk has only %s, so choose a smaller size", ErrBounds, humanize.Bytes(disk))
	}

	if err := checkTighterBounds(now, p.bounds(), b); err != nil {
		return err
	}
	if err := p.writeBounds(b); err != nil {
		return diskError("storing the pool's size and reserve", err)
	}

	kept := p.keptFree()
	p.hasUnstoredBounds = false
	p.ownBounds.Store(&b)
	if p.siblings.Load() == 0 { // Only the next sample tells the share of one of several pools.
		p.automatic.shift(kept - p.keptFree())
	}
	p.applyLimits()

	return nil
}

// unboundedUsage returns the size of the pool's file system or device, what the pool has now, and what is free below.
func (p *pool) unboundedUsage() (disk int64, now poolspace.Sample, err error) {
	if d, isDevice := p.disk.(*vfs.BlockDisk); isDevice {
		size, free := d.FS.Usage()
		return size, poolspace.Sample{Own: size - free, Free: p.below().Free}, nil
	}

	disk, now.Free, err = vfs.OSDisk{}.Usage(p.path)
	now.Own = vfs.TreeBytes(p.path)

	return disk, now, err
}

// checkTighterBounds refuses a smaller size or a larger reserve with which the pool would be full at once.
func checkTighterBounds(now poolspace.Sample, was, b poolspace.Bounds) error {
	left := now.Free - b.KeptFree()
	if b.Reserve > was.Reserve && (left <= 0 || poolspace.InHostReserve(now.Own+left, left)) {
		return fmt.Errorf("%w: only %s are free below it, so choose a smaller reserve that leaves it %d %% free",
			ErrBounds, humanize.Bytes(now.Free), poolspace.HostReservePercent)
	}

	isSmaller := b.Size > 0 && (was.Size == 0 || b.Size < was.Size)
	if isSmaller && poolspace.InHostReserve(b.Size, b.FreeWithinSize(now.Own)) {
		return fmt.Errorf("%w: it uses %s, and needs %d %% free, so choose a size of at least %dM", ErrBounds,
			humanize.Bytes(now.Own), poolspace.HostReservePercent, (now.Own+now.Own/11)>>20+1)
	}

	return nil
}

// describeBounds completes the description of a pool.
func (p *pool) describeBounds(i *PoolInfo) {
	b, below := p.bounds(), p.below()
	i.Bounds = poolspace.BoundsReport{Size: b.Size, Reserve: b.Reserve, IsNamed: b.IsNamed,
		OnSystemDisk: p.isOnSystemDisk, OnThinVolume: i.IsDevice && below.ThinPool != ""}
	if i.Warning == "" && p.isOnSystemDisk && !b.IsSet() {
		i.Warning = systemDiskWarning
	}

	switch d := p.disk.(type) {
	case vfs.OSDisk:
		if s, err := d.Space(p.path); err == nil {
			i.Size, i.Free = s.Size, s.Free
			i.ReservedSize, i.ReservedFree = max(s.Size-s.UsableSize, 0), max(s.Free-s.UsableFree, 0)
			i.Bounds.Growable = max(s.UsableFree-s.Free, 0)
		}
	case *vfs.BlockDisk:
		size, free := d.FS.Usage()

		// One that was made or enlarged during an upgrade has no bounds after a restart.
		canFillThinPool := i.Bounds.OnThinVolume && below.Size > 0 && size > below.Size/10*9
		if i.Warning == "" && canFillThinPool && p.ownBounds.Load() == nil && p.formats.maySizeItself() {
			i.Warning = thinPoolWarning
		}

		_, free = below.Limit.Apply(size, free, time.Now())
		if b.Size > 0 {
			i.Bounds.Growable = max(free-i.Free, 0)
		}
	}

	if automatic := p.automaticSizeInForce(); automatic > 0 {
		if size, free, err := p.nominalUsage(); err == nil {
			i.Bounds.Automatic, i.NominalFree = max(automatic, size), free
		}
	}
}
