package replica

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"syscall"

	"github.com/pmsapp/pmsapp/replication/poolfs"
	"github.com/pmsapp/pmsapp/replication/replica/record"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// This file keeps a second copy of the two files without which a pool cannot be opened. See DESIGN.md, "Copies of the
// superblock and the epochs".

const (
	filePoolCopy   = filePool + ".copy"
	fileEpochsCopy = fileEpochs + ".copy"

	// maxRottenBytes is in how many bytes a superblock on a device may differ from its copy: as many as one flipped bit
	// garbles under dm-crypt. Another program has changed at least the magic and the two ids, which are 40 bytes.
	maxRottenBytes = poolfs.CipherBlock
)

// poolCopies serializes the work on the copies of one pool.
type poolCopies struct {
	mu     sync.Mutex // guards the fields below; held during I/O
	epochs []byte     // the newest block that is durable in the file of the epochs; nil if there is none
	count  uint64     // the number of its write
}

func isDamage(err error) bool { return errors.Is(err, ErrCorrupt) || errors.Is(err, syscall.EIO) }

// readPoolSuper reads the superblock of the pool at a path, or its copy if the superblock is damaged.
func readPoolSuper(d vfs.Disk, path string) (poolSuper, error) {
	_, isDevice := d.(*vfs.BlockDisk)

	return chooseSuper(isDevice, func(name string) ([]byte, error) {
		return vfs.ReadBlockAt(d, filepath.Join(path, name))
	})
}

// chooseSuper is readPoolSuper for any way of reading a pool's files. The error is that of the superblock itself.
func chooseSuper(isDevice bool, read func(name string) ([]byte, error)) (super poolSuper, err error) {
	block, readErr := read(filePool)

	err = readErr
	if err == nil {
		super, err = decodePool(block)
	}
	if !isDamage(err) {
		return super, err
	}

	copied, copyErr := read(filePoolCopy)
	if copyErr == nil {
		super, copyErr = decodePool(copied)
	}
	if copyErr != nil {
		return poolSuper{}, err
	}

	// On a device, an overwritten superblock is the only sign that data and checksums were overwritten, too.
	if isDevice && readErr == nil && countDifferences(block, copied) > maxRottenBytes {
		return poolSuper{}, err
	}

	return super, nil
}

func countDifferences(a, b []byte) (count int) {
	for i := range a {
		if a[i] != b[i] {
			count++
		}
	}

	return count
}

// repairSuper rewrites a damaged superblock. It writes in place, because the pool's lock belongs to that file.
func (p *pool) repairSuper(super poolSuper) error {
	path := filepath.Join(p.path, filePool)

	block, err := vfs.ReadBlockAt(p.disk, path)
	if err == nil {
		_, err = decodePool(block)
	}
	if !isDamage(err) {
		return nil
	}

	p.log.Warn("a pool's superblock is damaged, and is restored from its copy", "pool", p.path, "err", err)

	err = p.disk.Extend(path, blockSize)
	if err != nil {
		return err
	}

	return overwriteFile(p.disk, path, super.encode())
}

func overwriteFile(d vfs.Disk, path string, content []byte) error {
	f, err := d.Open(path, blockSize)
	if err != nil {
		return err
	}

	err = f.WriteAt(content, 0)
	if err == nil {
		err = f.Flush()
	}

	return errors.Join(err, f.Close())
}

// readEpochs returns the newest valid block of a file of epochs, and the number of its write. The block is nil if no
// epoch was recorded.
func readEpochs(d vfs.Disk, path string) (newest []byte, count uint64, err error) {
	var file record.TwoSlotRecord

	err = file.Open(d, path)
	if err != nil {
		return nil, 0, err
	}
	defer file.Close()

	err = file.Load(func(b []byte) (uint64, error) {
		newest = b
		count, _, _, err := decodeEpochs(b)

		return count, err
	})
	if err != nil || file.Count == 0 {
		return nil, 0, err
	}

	return newest, file.Count, nil
}

// epochsFile returns the content of a file of epochs that has only one block, in the slot of its write.
func epochsFile(block []byte, count uint64) []byte {
	content := make([]byte, 2*blockSize)
	copy(content[count%2*blockSize:], block)

	return content
}

// restoreEpochs replaces the file of the epochs by its copy, if the file is damaged or has lost its newest write. It
// runs before that file is opened.
func (p *pool) restoreEpochs() error {
	copied, copiedCount, err := readEpochs(p.disk, filepath.Join(p.path, fileEpochsCopy))
	if err != nil {
		return nil // Without a usable copy, the file itself decides.
	}

	path := filepath.Join(p.path, fileEpochs)

	_, count, err := readEpochs(p.disk, path)
	isLost := isDamage(err) || errors.Is(err, os.ErrNotExist) || err == nil && count < copiedCount
	if !isLost {
		return nil
	}

	p.log.Warn("a pool's epochs are damaged, and are restored from their copy", "pool", p.path, "err", err)

	return vfs.WriteNew(p.disk, path, epochsFile(copied, copiedCount))
}

// noteEpochs notes a block that is durable in the file of the epochs, for the next refreshCopies.
func (c *poolCopies) noteEpochs(block []byte, count uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if count > c.count {
		c.epochs = block
		c.count = count
	}
}

// refreshCopies makes each copy equal to its original. A failure costs only redundancy, and the next call tries again.
func (p *pool) refreshCopies() {
	c := &p.copies
	if !p.formats.mayWriteCopies() {
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	// Another disk may have been mounted over the pool's directory.
	super, err := readPoolSuper(p.disk, p.path)
	if err != nil || super.pool != p.id {
		return
	}

	err = errors.Join(p.repairSuper(super), p.refreshCopy(filePoolCopy, super.encode()),
		p.refreshCopy(fileEpochsCopy, epochsFile(c.epochs, c.count)))
	if err != nil {
		p.log.Debug("the copies of a pool's superblock and epochs are not up to date", "pool", p.path, "err", err)
	}
}

// refreshCopy writes a copy unless it has this content already. An existing copy is overwritten in place, which works
// in a full pool, too.
func (p *pool) refreshCopy(name string, content []byte) error {
	path := filepath.Join(p.path, name)

	f, err := p.disk.Open(path, blockSize)
	if err == nil {
		present := make([]byte, len(content))
		err = errors.Join(f.ReadAt(present, 0), f.Close())

		if err == nil && bytes.Equal(present, content) {
			return nil
		}
	}

	if err == nil {
		err = overwriteFile(p.disk, path, content)
	} else {
		err = vfs.WriteNew(p.disk, path, content)
	}
	if err != nil {
		return fmt.Errorf("writing %s: %w", name, err)
	}

	return nil
}
