package replica

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/internal/exclusive"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/mounttable"
	"github.com/pmsapp/pmsapp/internal/ownfile"
	"github.com/pmsapp/pmsapp/replication/poolfs"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// PathInfo says what is at a path that is a pool, or that could become one.
type PathInfo struct {
	// Device says that it is a block device, or a regular file that is used like one.
	Device bool `json:"Device"`
	// Cluster and Pool are the ids of the pool that is there. They are zero if the path has no pool yet.
	Cluster ids.Cluster `json:"Cluster"`
	Pool    ids.Pool    `json:"Pool"`
	// Size is how many bytes there are for replicas, and Free how many of these are free. Free is -1 if only the node
	// that uses a device knows it.
	Size int64 `json:"Size"`
	Free int64 `json:"Free"`
	// Warning describes a risk of this location, such as that it is on the root file system; "" if there is none.
	Warning string `json:"Warning"`
	// IsInMemory says that the path is gone when the machine restarts.
	IsInMemory bool `json:"IsInMemory,omitempty"`
	// IsOnRoot says that the directory is on the root file system, and that Warning has nothing else to say. IsBounded
	// says that it is a pool with a size or a reserve.
	IsOnRoot  bool `json:"IsOnRoot,omitempty"`
	IsBounded bool `json:"IsBounded,omitempty"`
	// IsUnencrypted says that the pool is not encrypted, although the node encrypts new ones. Only package pools sets
	// it.
	IsUnencrypted bool `json:"IsPlain,omitempty"`
}

// Inspect looks at a path, and changes nothing there. If a node would refuse the path as a pool, Inspect returns the
// reason: ErrNotEmpty, ErrCorrupt, ErrCopyOnWrite or ErrInUse. ErrInUse means that a device is mounted, belongs to
// something else such as a RAID, or is open in a node. If there is nothing at the path, it returns os.ErrNotExist.
func Inspect(path string) (PathInfo, error) { return inspect(path, inspectClaimed) }

// InspectUnclaimed describes a path as Inspect does, but does not open a block device exclusively, and bypasses its
// page cache. So it cannot tell whether the device is in use, but it does not disturb a program that uses or opens the
// device.
func InspectUnclaimed(path string) (PathInfo, error) { return InspectWithProgress(path, nil) }

// InspectWithProgress is like InspectUnclaimed, and reports its progress.
func InspectWithProgress(path string, progress Progress) (PathInfo, error) {
	return inspect(path, func(path string, info os.FileInfo) (PathInfo, error) {
		return inspectUnclaimed(path, info, progress)
	})
}

// inspect describes a path. It examines a directory itself, and passes anything else to the callback device.
func inspect(path string, device func(path string, info os.FileInfo) (PathInfo, error)) (PathInfo, error) {
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return PathInfo{}, err
	case info.IsDir():
		return inspectDir(path)
	}

	f, err := device(path, info)
	f.IsInMemory = IsInMemory(path)

	return f, err
}

// IsInMemory tells whether a pool at a path would be gone when the machine restarts.
func IsInMemory(path string) bool {
	info, err := os.Stat(path)

	// /dev is in memory, but its disks are not.
	return err == nil && info.Mode()&os.ModeDevice == 0 && vfs.OSDisk{}.IsInMemory(path)
}

func inspectClaimed(path string, _ os.FileInfo) (PathInfo, error) {
	c, err := exclusive.Open(path, os.O_RDONLY)
	if errors.Is(err, exclusive.ErrHeld) {
		err = ErrInUse
	}
	if err != nil {
		return PathInfo{Device: true, Free: -1}, err
	}
	defer c.Close()
	return inspectDevice(path, c.File, false, nil)
}

func inspectUnclaimed(path string, info os.FileInfo, progress Progress) (PathInfo, error) {
	flags := os.O_RDONLY
	if info.Mode()&os.ModeDevice != 0 {
		flags |= unix.O_DIRECT
	}
	f, err := os.OpenFile(path, flags, 0)
	if err != nil {
		return PathInfo{Device: true, Free: -1}, err
	}
	defer f.Close()
	return inspectDevice(path, f, flags&unix.O_DIRECT != 0, progress)
}

// InspectNewDirectory is like Inspect for an empty directory that would be made in a parent directory.
func InspectNewDirectory(parent string) (f PathInfo, err error) {
	var d vfs.OSDisk
	if f.Size, f.Free, err = d.Usage(parent); err != nil {
		return f, err
	}

	f.Warning, f.IsInMemory = d.LocationWarning(parent), d.IsInMemory(parent)
	f.IsOnRoot = f.Warning == "" && mounttable.IsSameFileSystem(parent, "/")
	if f.IsOnRoot {
		f.Warning = "it is on the root file system: mount a disk of its own, unless it is to share that of the system"
	}

	return f, d.CheckOverwritesInPlace(parent)
}

// MakeDirectory makes the directory for a new pool. The error is os.ErrExist if there is something at the path.
func MakeDirectory(path string) error { return vfs.MakePoolDirectory(path) }

func inspectDir(path string) (f PathInfo, err error) {
	var d vfs.OSDisk
	f, copies := InspectNewDirectory(path)
	if copies != nil && !errors.Is(copies, ErrCopyOnWrite) {
		return f, copies
	}

	bounds, _ := readBounds(path) // Without the file there are none.
	f.IsBounded = bounds.IsSet()
	if f.IsOnRoot && f.IsBounded {
		f.Warning = ""
	}

	super, err := chooseSuper(false, func(name string) ([]byte, error) {
		b, err := ownfile.ReadFile(filepath.Join(path, name))
		return b[:min(len(b), blockSize)], err
	})
	if !errors.Is(err, os.ErrNotExist) {
		if err == nil && copies != nil {
			f.Warning = copies.Error()
		}
		f.Cluster, f.Pool = super.cluster, super.pool
		return f, err
	}

	names, err := d.List(path)
	if err != nil {
		return f, err
	}
	for _, name := range names {
		if ours, err := isLeftover(d, path, name); err != nil || !ours {
			return f, cmp.Or(err, fmt.Errorf("%w: it has %q", ErrNotEmpty, name))
		}
	}
	return f, copies
}

// errInspected is returned by a poolfs Accept callback that has read all it needs. It aborts poolfs.Open before
// anything is written.
var errInspected = errors.New("seen")

func inspectDevice(path string, file *os.File, isDirect bool, progress Progress) (f PathInfo, err error) {
	f.Device, f.Free = true, -1
	if f.Size, err = file.Seek(0, io.SeekEnd); err != nil {
		return f, err
	}
	dev := vfs.NewReadOnlyDevice(file, isDirect, f.Size)
	_, err = poolfs.Open(dev, poolfs.Options{KeepSlop: true, Progress: progress, Accept: func(fs *poolfs.FS) error {
		_, f.Free = fs.Usage()
		super, err := readPoolSuper(&vfs.BlockDisk{FS: fs, Root: path}, path)
		if errors.Is(err, os.ErrNotExist) {
			return errInspected // the device is formatted, and has no pool yet
		}
		f.Cluster, f.Pool = super.cluster, super.pool
		return cmp.Or(err, errInspected)
	}})
	switch {
	case errors.Is(err, errInspected):
		return f, nil
	case errors.Is(err, poolfs.ErrBlank):
		f.Free = f.Size
		return f, nil
	case errors.Is(err, poolfs.ErrOccupied):
		return f, vfs.OccupiedError(path, err)
	}
	return f, err
}
