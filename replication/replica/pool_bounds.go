package replica

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/ownfile"
	"github.com/pmsapp/pmsapp/internal/poolspace"
	"github.com/pmsapp/pmsapp/replication/replica/record"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// This file stores the size and the reserve of a pool in its directory (docs/adr/layers.md).

const (
	fileBounds  = "bounds"
	magicBounds = "PMSBNDS\n"

	systemDiskWarning = "it shares its file system with the system or the node's state: a full pool leaves them " +
		"without space; give it a reserve (pmsapp pool set), or mount a disk of its own"
)

// ErrBounds is returned for a size or a reserve that a pool cannot have.
var ErrBounds = errors.New("the pool stays as it is")

func encodeBounds(b poolspace.Bounds) []byte {
	content, _ := binary.Append(nil, binary.BigEndian, b) // All fields have fixed sizes.

	return record.EncodeBlock(magicBounds, content)
}

// readBounds returns the bounds that are stored in a pool's directory.
func readBounds(path string) (b poolspace.Bounds, err error) {
	block, err := ownfile.ReadFile(filepath.Join(path, fileBounds))
	if err != nil {
		return b, err
	}

	content, err := record.DecodeBlock(magicBounds, block)
	if err == nil {
		_, err = binary.Decode(content, binary.BigEndian, &b)
	}

	return b, err
}

// loadBounds puts the stored bounds in force, before the pool is used. A new pool gets the defaults. So does one whose
// file cannot be read, because its replicas are sound, but only a corrupt file is replaced.
func (p *pool) loadBounds(cfg Config) {
	d, isDirectory := p.disk.(vfs.OSDisk)
	if !isDirectory {
		return
	}

	p.isOnSystemDisk = vfs.IsOnSameFileSystem(p.path, "/") || vfs.IsOnSameFileSystem(p.path, cfg.Dir)

	b, err := readBounds(p.path)
	isMissing := errors.Is(err, os.ErrNotExist)
	if err != nil && !isMissing {
		p.log.Warn("a pool's size and reserve cannot be read; set them again", "pool", p.path, "err", err)
	}

	if err != nil && cfg.NewPoolSize != nil {
		b = p.defaultBounds(cfg.NewPoolSize(p.path), isMissing && p.highestEpoch() > 0)
	}

	d.SetBounds(b)
	p.renewHeadroom()

	p.boundsMu.Lock()
	defer p.boundsMu.Unlock()

	p.hasUnstoredBounds = b.IsSet() && (isMissing || errors.Is(err, ErrCorrupt))
}

// defaultBounds returns the bounds for a pool without stored ones, to which the configuration gives a size, or 0. A
// pool that a leader has used before keeps its meaning, unless it gets a size that it fits into.
func (p *pool) defaultBounds(size int64, wasUsed bool) (b poolspace.Bounds) {
	if size > 0 && checkTighterBounds(p.path, b, poolspace.Bounds{Size: size}) == nil {
		b.Size, b.IsNamed = size, true
	}
	if wasUsed && b.Size == 0 {
		return b
	}

	all, free, err := vfs.OSDisk{}.Usage(p.path)
	if err == nil && p.isOnSystemDisk {
		b.Reserve = poolspace.DefaultReserve(all, free)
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
	return vfs.WriteNew(p.disk, filepath.Join(p.path, fileBounds), encodeBounds(b))
}

func (p *pool) bounds() poolspace.Bounds {
	d, _ := p.disk.(vfs.OSDisk)

	return d.Bounds()
}

// SetPoolBounds durably changes the size or the reserve of a pool in a directory. A nil value stays as it is.
func (n *Store) SetPoolBounds(id ids.Pool, size, reserve *int64) error {
	for _, p := range n.poolList() {
		if d, isDirectory := p.disk.(vfs.OSDisk); isDirectory && p.id == id && p.formats.mayStoreBounds() {
			return p.changeBounds(d, size, reserve)
		}
	}

	return fmt.Errorf("%w: only an open pool in a directory has a size and a reserve", ErrBounds)
}

func (p *pool) changeBounds(d vfs.OSDisk, size, reserve *int64) error {
	p.boundsMu.Lock()
	defer p.boundsMu.Unlock()

	b := d.Bounds()
	b.IsNamed = true
	if size != nil {
		b.Size = *size
	}
	if reserve != nil {
		b.Reserve = *reserve
	}

	// A pool that can never reach its size would stop guests before it deletes a snapshot.
	disk, _, err := vfs.OSDisk{}.Usage(p.path)
	if err == nil && size != nil && *size > disk {
		return fmt.Errorf("%w: its file system has only %s, so choose a smaller size", ErrBounds, humanize.Bytes(disk))
	}

	if err := checkTighterBounds(p.path, d.Bounds(), b); err != nil {
		return err
	}
	if err := p.writeBounds(b); err != nil {
		return diskError("storing the pool's size and reserve", err)
	}

	p.hasUnstoredBounds = false
	d.SetBounds(b)
	p.renewHeadroom()

	return nil
}

// checkTighterBounds refuses a smaller size or a larger reserve with which the pool would be full at once.
func checkTighterBounds(path string, was, b poolspace.Bounds) error {
	size, free, err := vfs.OSDisk{}.Usage(path)
	if err != nil {
		return err
	}

	if _, usable := b.OutsideReserve(size, free); b.Reserve > was.Reserve && usable == 0 {
		return fmt.Errorf("%w: its file system has only %s free, so choose a smaller reserve", ErrBounds,
			humanize.Bytes(free))
	}

	own, isSmaller := vfs.TreeBytes(path), b.Size > 0 && (was.Size == 0 || b.Size < was.Size)
	if isSmaller && poolspace.InHostReserve(b.Size, b.FreeWithinSize(own)) {
		return fmt.Errorf("%w: it uses %s, and needs %d %% free, so choose a size of at least %dM", ErrBounds,
			humanize.Bytes(own), poolspace.HostReservePercent, (own+own/11)>>20+1)
	}

	return nil
}

// describeBounds completes the description of a pool in a directory.
func (p *pool) describeBounds(i *PoolInfo) {
	d, isDirectory := p.disk.(vfs.OSDisk)
	if !isDirectory {
		return
	}

	b := d.Bounds()
	i.Bounds = poolspace.BoundsReport{Size: b.Size, Reserve: b.Reserve, IsNamed: b.IsNamed,
		OnSystemDisk: p.isOnSystemDisk}
	if i.Warning == "" && p.isOnSystemDisk && !b.IsSet() {
		i.Warning = systemDiskWarning
	}

	if s, err := d.Space(p.path); err == nil {
		i.Size, i.Free = s.Size, s.Free
		i.ReservedSize, i.ReservedFree = max(s.Size-s.UsableSize, 0), max(s.Free-s.UsableFree, 0)
		i.Bounds.Growable = max(s.UsableFree-s.Free, 0)
	}
}
