package replica

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/checksum"
	"github.com/pmsapp/pmsapp/replication/replica/intent"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// grownBitmapName returns the name of the write-intent bitmap for a replica that is being enlarged to this size. The
// file is valid only once the superblock records that size. Then it is renamed and becomes the bitmap.
func grownBitmapName(size int64) string { return fileBitmap + "." + strconv.FormatInt(size, 10) }

// grow makes a replica larger. First the data file becomes longer, and a write-intent bitmap for the new size is made
// under another name. Then the superblock gets the new size, which is the commit point. Last, the new bitmap gets its
// proper name. If the process dies in between, the replica has either the old size or the new one (finishGrowth).
func (p *pool) grow(spec peer.Spec) error {
	if err := checkSpec(spec); err != nil {
		return err
	}
	p.provisionMu.Lock()
	defer p.provisionMu.Unlock()
	r := p.find(spec.Volume)
	if r == nil {
		return fmt.Errorf("volume %s: %w", spec.Volume, peer.ErrNoReplica)
	}
	defer r.lockExclusive()()
	if r.gone || r.foreign != nil || r.isSealed() {
		return fmt.Errorf("volume %s: %w", spec.Volume, peer.ErrNoReplica)
	}
	if err := r.brokenErr(); err != nil {
		return brokenError(err)
	}
	old := r.spec
	switch {
	case old.Lineage != spec.Lineage || old.Region != spec.Region || old.Size%sumBlock != 0 || spec.Size%sumBlock != 0:
		return fmt.Errorf("a replica of %d bytes is to have %d: %w", old.Size, spec.Size, peer.ErrInvalid)
	case spec.Size <= old.Size:
		return nil // an earlier call has done it already
	}
	if err := r.extendFiles(old, spec); err != nil {
		return diskError("making a replica larger",
			errors.Join(err, r.disk.RemoveAll(filepath.Join(r.dir, grownBitmapName(spec.Size)))))
	}
	spec.Source, spec.Logical = old.Source, old.Logical
	return r.replaceSuperblock(spec)
}

// replaceSuperblock replaces the superblock of a replica, and opens the replica again. The caller holds the use lock
// exclusively.
func (r *replica) replaceSuperblock(spec peer.Spec) error {
	// If anything fails, the replica has to be reopened: until then it is not known what the disk has.
	err := vfs.WriteNew(r.disk, filepath.Join(r.dir, fileSuper), encodeSpec(spec))
	known := r.knownChecksums()
	r.closeFiles()
	if err == nil {
		err = r.open(known)
	}
	if err == nil {
		r.wakeVerifier()
	}
	if err != nil {
		r.closeFiles()
		r.setBroken(fmt.Errorf("replacing the superblock of the replica of %s: %w", spec.Volume, err))
		return brokenError(err)
	}
	return nil
}

// extendFiles prepares the files for the new size, durably. Nothing that it writes is used before the superblock has
// the new size.
func (r *replica) extendFiles(old, spec peer.Spec) error {
	if err := r.sums.RemoveLog(); err != nil { // It lies where the new part has to read as zeros.
		r.setBroken(err)
		return err
	}
	if err := r.disk.Extend(filepath.Join(r.dir, fileData), spec.Size); err != nil {
		return err
	}
	// The checksums of the existing blocks stay as they are. If the replica has no checksum file, one is made when
	// it is opened.
	if err := r.disk.Extend(filepath.Join(r.dir, checksum.FileName), checksum.FileSize(spec.Size)); err != nil &&
		!errors.Is(err, os.ErrNotExist) {
		return err
	}
	if err := r.growAllocation(old.Size, spec.Size); err != nil {
		return err
	}
	path := filepath.Join(r.dir, grownBitmapName(spec.Size))
	if err := r.disk.RemoveAll(path); err != nil {
		return err
	}
	if err := r.disk.Create(path, intent.FileSize(spec), true); err != nil {
		return err
	}
	f, err := r.disk.Open(path, blockSize)
	if err != nil {
		return err
	}
	// The blocks of the bitmap stay at their place. After them comes the record of the other replicas, which moves to
	// the new end.
	blocks := intent.BlocksSize(old)
	if err = copyFile(f, r.bitmapFile, 0, 0, blocks); err == nil {
		err = copyFile(f, r.bitmapFile, intent.BlocksSize(spec), blocks, intent.FileSize(old)-blocks)
	}
	if err == nil {
		err = f.Flush()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = r.disk.SyncDir(r.dir)
	}
	return err
}

// growAllocation makes the allocation bitmap longer, if there is one. The new blocks are zeros, like those that were
// never written: no chunk of the new part is allocated. They are written now, so that a full pool cannot lack the space
// for them later.
func (r *replica) growAllocation(old, size int64) error {
	from, to := allocationFileSize(old), allocationFileSize(size)
	if r.allocation == nil || from == to {
		return nil
	}
	path := filepath.Join(r.dir, fileAllocation)
	if err := r.disk.Extend(path, to); err != nil {
		return err
	}
	f, err := r.disk.Open(path, blockSize)
	if err != nil {
		return err
	}
	b := block.Get(int(min(to-from, 1<<20)))
	defer block.Put(b)
	clear(b)
	for at := from; at < to && err == nil; at += int64(len(b)) {
		err = f.WriteAt(b[:min(int64(len(b)), to-at)], at)
	}
	if err == nil {
		err = f.Flush()
	}
	return errors.Join(err, f.Close())
}

// copyFile copies n bytes into a part of a file that reads as zeros. It skips holes.
func copyFile(to, from vfs.File, at, off, n int64) error {
	parts, err := vfs.DataIn(from, off, off+n)
	b := block.Get(vfs.CopyChunk)
	defer block.Put(b)
	for _, x := range parts {
		if err == nil {
			err = from.ReadAt(b[:x.Len], x.Off)
		}
		if err == nil {
			err = to.WriteAt(b[:x.Len], at+x.Off-off)
		}
	}
	return err
}

// finishGrowth completes or rolls back a growth that a crash has interrupted. If the superblock has the new size
// already, the new bitmap gets its proper name. Otherwise the new bitmap is removed. It also completes an interrupted
// DetachSource: if the superblock names no source any more, the allocation bitmap is removed.
func (r *replica) finishGrowth(spec peer.Spec) error {
	names, err := r.disk.List(r.dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		if name == grownBitmapName(spec.Size) {
			// The name of the new superblock may not be durable yet. If only the bitmap's new name became durable, the
			// bitmap would not fit the old superblock after a crash.
			if err := r.disk.SyncDir(r.dir); err != nil {
				return err
			}
			if err := r.disk.Rename(filepath.Join(r.dir, name), filepath.Join(r.dir, fileBitmap)); err != nil {
				return err
			}
			if err := r.disk.SyncDir(r.dir); err != nil {
				return err
			}
		} else if name == fileAllocation && spec.Source.IsZero() {
			// Make the name of the new superblock durable first. Otherwise a crash could bring back the old superblock,
			// which names a source, without the allocation bitmap.
			if err := r.disk.SyncDir(r.dir); err != nil {
				return err
			}
			if err := r.disk.RemoveAll(filepath.Join(r.dir, name)); err != nil {
				return err
			}
		} else if strings.HasPrefix(name, fileBitmap+".") && name != fileStop && name != fileChangeMap {
			if err := r.disk.RemoveAll(filepath.Join(r.dir, name)); err != nil {
				return err
			}
		}
	}
	return nil
}
