package blockdev

import (
	"fmt"
	"unsafe"

	"golang.org/x/sys/unix"
)

// SetPartition tells the kernel where the first partition of an open disk starts and ends, in bytes. The operation is
// BLKPG_ADD_PARTITION or BLKPG_RESIZE_PARTITION. Nothing is written to the disk.
func SetPartition(fd uintptr, path string, op int32, start, end int64) error {
	part := unix.BlkpgPartition{Start: start, Length: end - start, Pno: 1}
	arg := unix.BlkpgIoctlArg{Op: op, Datalen: int32(unsafe.Sizeof(part)), Data: (*byte)(unsafe.Pointer(&part))}

	if _, _, e := unix.Syscall(unix.SYS_IOCTL, fd, unix.BLKPG, uintptr(unsafe.Pointer(&arg))); e != 0 {
		return fmt.Errorf("telling the kernel of the partition on %s: %w", path, e)
	}

	return nil
}
