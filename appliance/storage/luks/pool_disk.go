package luks

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/appliance/storage/blockdev"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/exclusive"
	"github.com/pmsapp/pmsapp/replication/poolfs/gpt"
)

// claimedDisk is the device of a pool, while root works on it. Its lock keeps other requests away, and keeps udev from
// briefly removing the pool's partition.
type claimedDisk struct {
	blockdev.Device
	claim  *exclusive.Claim
	path   string // by the kernel's name, which leads to the same device as long as that is open
	sector int    // the size of its logical sectors
}

func claimDisk(path string) (d claimedDisk, err error) {
	if !filepath.IsAbs(path) || !isBlockDevice(path) {
		return d, fmt.Errorf("%.200q is no block device", path)
	}
	d.Device = blockdev.Under("/", path)
	d.path = "/dev/" + d.Name()
	f, err := os.OpenFile(d.path, os.O_RDWR|unix.O_DIRECT, 0)
	if err != nil {
		return d, err
	}
	sector, err := unix.IoctlGetUint32(int(f.Fd()), unix.BLKSSZGET)
	if d.sector = int(sector); err == nil {
		d.claim, err = exclusive.Lock(f)
	}
	if err != nil {
		f.Close()
		return d, fmt.Errorf("%s: %w", path, err)
	}
	return d, nil
}

func (d claimedDisk) write(b []byte, off int64) error {
	aligned := block.Get(len(b))
	defer block.Put(aligned)
	copy(aligned, b)
	_, err := d.claim.WriteAt(aligned, off)
	return cmp.Or(err, d.claim.Sync())
}

// erase zeroes the device up to gpt.Start. That destroys the empty, unencrypted pool structure that
// `pmsapp pool format` may have written.
func (d claimedDisk) erase() error { return d.write(make([]byte, gpt.Start), 0) }

// announcePartition registers the pool's partition or its new size with the kernel, and returns its path.
func (d claimedDisk) announcePartition(end int64) (string, error) {
	part, has := d.PartitionAt(gpt.Start)
	if !has || part.Size() != end-gpt.Start {
		op := int32(unix.BLKPG_ADD_PARTITION)
		if has {
			op = unix.BLKPG_RESIZE_PARTITION
		}
		if err := blockdev.SetPartition(d.claim.Fd(), d.path, op, gpt.Start, end); err != nil {
			return "", err
		}
		part, _ = d.PartitionAt(gpt.Start)
	}
	return "/dev/" + part.Name(), nil
}

// ensurePartitionTable writes the partition table if it is missing, torn, or from a smaller disk. It does not touch a
// table that contains a partition of another program.
func (d claimedDisk) ensurePartitionTable() error {
	was := block.Get(gpt.Span)
	defer block.Put(was)
	if _, err := d.claim.ReadAt(was, 0); err != nil {
		return err
	}
	isForeign := func(sector []byte) bool { return !gpt.IsVacant(sector) }
	if !gpt.IsVacantMBR(was) || slices.ContainsFunc(slices.Collect(slices.Chunk(was[512:], 512)), isForeign) {
		return nil
	}
	t, isWhole := gpt.Decode(was, int64(d.sector))
	if !isWhole {
		rand.Read(t.Disk[:])
		rand.Read(t.Partition[:])
	}
	if !isWhole || t.Size < d.Size() {
		t.Size = d.Size()
		head, tail := t.Encode()
		if err := cmp.Or(d.write(tail, t.Size-gpt.Span), d.write(head, 0)); err != nil {
			return err
		}
	}
	_, err := d.announcePartition(gpt.End(t.Size))
	return err
}
