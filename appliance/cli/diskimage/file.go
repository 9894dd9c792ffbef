package diskimage

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/internal/diskprobe"
	"github.com/pmsapp/pmsapp/internal/exclusive"
)

// headSize is how much of a file's beginning is kept for the checks of its format, in bytes.
const headSize = 4096

// file is one of the files of an image, open for reading.
type file struct {
	*exclusive.Claim
	path       string      // absolute, without symbolic links
	info       fs.FileInfo // as it was when the file was opened
	size       int64
	isDevice   bool
	head, tail []byte // its first headSize bytes, and its last sector
}

func (f *file) String() string { return strconv.Quote(f.path) }

// probe returns the file as package diskprobe reads it.
func (f *file) probe() diskprobe.File {
	return diskprobe.File{Name: filepath.Base(f.path), Size: f.size, Content: f}
}

// openFile opens a regular file or a block device, unless somebody is writing to it. The path is resolved.
func openFile(path string, writers writers) (*file, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, badImage("%v", err)
	}

	f := &file{path: path, info: info, isDevice: info.Mode().Type() == fs.ModeDevice}
	if !f.isDevice && !info.Mode().IsRegular() {
		return nil, badImage("%s is neither a file nor a block device", f)
	}

	f.Claim, err = exclusive.Open(path, os.O_RDONLY) // It refuses a mounted device, and keeps it from being mounted.
	if errors.Is(err, exclusive.ErrHeld) {
		return nil, badImage("%s is in use: unmount it, or shut its guest down", f)
	}
	if err != nil {
		return nil, badImage("%v", err)
	}

	if err := cmp.Or(f.checkUnused(writers), f.readEnds()); err != nil {
		f.Close()
		return nil, err
	}

	return f, nil
}

// readEnds determines the size of the file, and reads its head and its tail.
func (f *file) readEnds() (err error) {
	if f.size, err = f.Seek(0, io.SeekEnd); err != nil {
		return badImage("%v", err)
	}

	if f.head, err = f.bytesAt(0, min(f.size, headSize)); err != nil {
		return err
	}

	f.tail, err = f.bytesAt(max(f.size-diskprobe.SectorSize, 0), min(f.size, diskprobe.SectorSize))

	return err
}

// bytesAt reads a part of the file's metadata. The caller bounds its length.
func (f *file) bytesAt(off, length int64) ([]byte, error) {
	if off < 0 || off > f.size-length {
		return nil, f.errCutOff()
	}

	b := make([]byte, length)
	if _, err := f.ReadAt(b, off); err != nil {
		return nil, badImage("%v", err)
	}

	return b, nil
}

func (f *file) errCutOff() error {
	return badImage("%s is cut off after %d bytes: copy it again", f, f.size)
}

// QEMU locks one byte of an image for each permission that it holds, and another for each that it denies to others.
const (
	qemuHoldsWrite  = 101
	qemuDeniesWrite = 201
)

// checkUnused returns an error if a guest or another program seems to write to the file. It also keeps guests of QEMU
// from starting while the file is open. Where the file system has no locks, only the other signs count.
func (f *file) checkUnused(writers writers) error {
	deny := unix.Flock_t{Type: unix.F_RDLCK, Start: qemuDeniesWrite, Len: 1}
	_ = unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &deny)

	for _, probe := range []unix.Flock_t{{Type: unix.F_WRLCK, Start: qemuHoldsWrite, Len: 1}, {Type: unix.F_RDLCK}} {
		err := unix.FcntlFlock(f.Fd(), unix.F_OFD_GETLK, &probe)
		if err == nil && probe.Type != unix.F_UNLCK {
			return badImage("%s is in use, because it is locked for writing: shut its guest down", f)
		}
	}

	if _, err := os.Lstat(f.path + ".lck"); err == nil {
		return badImage("%s is in use by VMware: shut its guest down; after a crash, remove %q", f, f.path+".lck")
	}

	if process := writers[f.path]; process != "" {
		return badImage("%s is in use by process %s: shut its guest down, or wait until the file is complete",
			f, process)
	}

	return nil
}

// writers has, for each file that a process of this machine has open for writing, the id of such a process.
type writers map[string]string

// findWriters looks at the processes that this user may see.
func findWriters() writers {
	found := writers{}

	descriptors, _ := filepath.Glob("/proc/[0-9]*/fd/*") // Only a wrong pattern is an error.
	for _, descriptor := range descriptors {
		// The permissions of the link are the mode in which the file is open.
		link, err := os.Lstat(descriptor)
		if err != nil || link.Mode()&0o200 == 0 {
			continue
		}

		if path, err := os.Readlink(descriptor); err == nil {
			found[path] = strings.Split(descriptor, "/")[2]
		}
	}

	return found
}

// checkUnchanged returns an error if the file was written or replaced since it was opened.
func (f *file) checkUnchanged(writers writers) error {
	now, err := os.Stat(f.path)
	isSameFile := err == nil && os.SameFile(now, f.info)
	if !isSameFile || now.Size() != f.info.Size() || !now.ModTime().Equal(f.info.ModTime()) {
		return badImage("%s has changed while it was read: shut its guest down, and repeat the command", f)
	}

	return f.checkUnused(writers)
}

func isRegular(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}
