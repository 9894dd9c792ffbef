package diskimage

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"strconv"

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

// OpenWriter opens an image that Create has made.
func OpenWriter(ctx context.Context, path string, format diskprobe.Format) (Writer, error) {
	if format != diskprobe.Raw && format != diskprobe.VMDK {
		return openNBD(ctx, "--cache=writeback", "--format", driverOf(format), path)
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
