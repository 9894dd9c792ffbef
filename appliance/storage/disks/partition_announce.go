package disks

import (
	"os"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/appliance/storage/blockdev"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/exclusive"
	"github.com/pmsapp/pmsapp/replication/poolfs/gpt"
)

// Announce registers with the kernel the partition that a running node has made on a disk. The kernel does not reread
// the partition table while the node has the disk open, and the node lacks the right to add the partition itself
// (CAP_SYS_ADMIN). Announce never writes to the disk. It reads the disk only if a process has it locked, so it does not
// spin up a sleeping disk.
func Announce(d blockdev.Device) error {
	path := "/dev/" + d.Name()
	if d.HasPartitions() || !exclusive.HasLock(path) {
		return nil
	}
	f, err := os.OpenFile(path, os.O_RDONLY|unix.O_DIRECT, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	head := block.Get(gpt.Span)
	defer block.Put(head)
	if _, err := f.ReadAt(head, 0); err != nil {
		return err
	}
	end := gpt.End(d.Size())
	if !gpt.HasOurs(head, end) {
		return nil
	}
	return blockdev.SetPartition(f.Fd(), path, unix.BLKPG_ADD_PARTITION, gpt.Start, end)
}
