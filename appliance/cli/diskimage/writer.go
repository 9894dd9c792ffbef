package diskimage

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/internal/diskprobe"
)

// Writer writes the disk of an image. After a crash the image has all that was written before the last Sync.
// It is not safe for concurrent use.
type Writer interface {
	io.WriterAt
	io.Closer
	Sync() error
}

// Create makes an image whose disk has this size, and reads as zeros. The path is absolute.
func Create(ctx context.Context, path string, format diskprobe.Format, size int64) error {
	if format == diskprobe.Raw {
		return cmp.Or(os.WriteFile(path, nil, 0o600), os.Truncate(path, size))
	}

	args := []string{"create", "-q", "-f", driverOf(format)}
	if format == diskprobe.VHD { // Otherwise the size would be rounded to cylinders.
		args = append(args, "-o", "force_size=on")
	}

	q, err := newQEMU(ctx, "qemu-img", append(args, path, strconv.FormatInt(size, 10))...)
	if err != nil {
		return err
	}

	if err := q.Run(); err != nil {
		return fmt.Errorf("no %s image can be made: %s", format, q.failure(err))
	}

	return os.Chmod(path, 0o600)
}

// cacheMode chooses direct I/O for a qcow2 file on a local disk. That spares a copy, and the disk works during the
// writes, and not only in Sync. A NAS would make each direct write durable.
func cacheMode(path string, format diskprobe.Format) string {
	f, err := os.OpenFile(path, os.O_RDONLY|unix.O_DIRECT, 0)
	if err != nil {
		return "writeback"
	}
	defer f.Close()

	var fs unix.Statfs_t

	err = unix.Fstatfs(int(f.Fd()), &fs)
	isLocal := fs.Type == unix.EXT4_SUPER_MAGIC || fs.Type == unix.XFS_SUPER_MAGIC
	if err == nil && isLocal && format == diskprobe.QCOW2 {
		return "none"
	}

	return "writeback"
}

// OpenWriter opens an image that Create has made.
func OpenWriter(ctx context.Context, path string, format diskprobe.Format) (Writer, error) {
	if format != diskprobe.Raw && format != diskprobe.VMDK {
		return openNBD(ctx, "--cache="+cacheMode(path, format), "--format", driverOf(format), path)
	}

	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil || format == diskprobe.Raw {
		return f, err
	}

	writer, err := newVMDKWriter(f)
	if err != nil {
		f.Close()
		return nil, fmt.Errorf("reading the image %q: %w", path, err)
	}

	return writer, nil
}
