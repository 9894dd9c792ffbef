package vfs

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A copy-on-write file system needs new space even to overwrite old bytes. If such a file system is full, a node can
// record no epoch (the number of a new leader) and no write-intent bit, so it cannot even delete a replica to free
// space. Btrfs can disable copy-on-write for a file (NOCOW), but only while the file is empty.

const (
	ZFSMagic = 0x2fc12fc1 // ZFS_SUPER_MAGIC of OpenZFS' sys/fs/zfs.h
	noCopy   = 0x00800000 // FS_NOCOW_FL of linux/fs.h
	compress = 0x00000004 // FS_COMPR_FL: btrfs does not allow both flags
)

// copyOnWriteFSName returns the name of a file system that always copies on write, by the f_type that statfs(2)
// reports. It returns "" for all others.
func copyOnWriteFSName(kind int64) string {
	switch kind {
	case ZFSMagic:
		return "ZFS"
	case unix.BCACHEFS_SUPER_MAGIC:
		return "bcachefs"
	case unix.NILFS_SUPER_MAGIC:
		return "NILFS2"
	}
	return ""
}

// fsType returns the f_type of the file system of a path, as statfs(2) reports it, or 0 if it is not known.
func (d OSDisk) fsType(path string) int64 {
	if d.FSType != nil {
		return d.FSType(path)
	}
	var st unix.Statfs_t
	if unix.Statfs(path, &st) != nil {
		return 0
	}
	return int64(uint32(st.Type))
}

const needsSpace = "needs new space for what is written over old data, and a full pool could not go into service again"

// CheckOverwritesInPlace returns an ErrCopyOnWrite if the file system copies on write and cannot be told otherwise.
func (d OSDisk) CheckOverwritesInPlace(path string) error {
	kind := d.fsType(path)
	if name := copyOnWriteFSName(kind); name != "" {
		return fmt.Errorf("%w: %s %s: use XFS, ext4, or a whole block device", ErrCopyOnWrite, name, needsSpace)
	}
	if kind != unix.BTRFS_SUPER_MAGIC {
		return nil
	}
	if _, err := os.Stat(filepath.Join(btrfsDir(path), "allocation/mixed")); err == nil {
		return fmt.Errorf("%w: btrfs with mixed block groups %s: make it without --mixed, "+
			"or use XFS, ext4, or a whole block device", ErrCopyOnWrite, needsSpace)
	}
	return nil
}

// DisableCopyOnWrite implements Disk. On btrfs it sets the NOCOW flag. A file that has content cannot get the flag, so
// it is replaced by a copy, if mayReplace allows that.
func (d OSDisk) DisableCopyOnWrite(path string, mayReplace bool) error {
	if err := d.CheckOverwritesInPlace(path); err != nil || d.fsType(path) != unix.BTRFS_SUPER_MAGIC {
		return err
	}
	f, err := os.Open(path)
	if err != nil {
		return nil // whoever uses the file next reports the error: it need not concern the whole pool
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil
	}
	if ok, err := setNoCOW(f); ok || err != nil && info.IsDir() {
		return err
	}
	if !mayReplace {
		return fmt.Errorf("%w: btrfs copies what is written over old data in %s: "+
			"while the pool is full, no write to it succeeds; a replica that is rebuilt has no such fault",
			ErrCopyOnWrite,
			path)
	}
	if err := d.rewrite(f, path, info.Size()); err != nil {
		return fmt.Errorf("%w, and there may be no space to end that: %w", ErrCopyOnWrite, err)
	}
	// Make the new name durable. Otherwise a crash could bring the old file back, without the writes that go to the
	// copy from now on.
	return d.SyncDir(filepath.Dir(path))
}

// setNoCOW asks btrfs to overwrite an empty file in place, or all files that are made in a directory from now on. It
// returns true if the NOCOW flag is set afterwards.
func setNoCOW(f *os.File) (bool, error) {
	flags, err := unix.IoctlGetInt(int(f.Fd()), unix.FS_IOC_GETFLAGS)
	if err != nil || flags&noCopy != 0 {
		return err == nil, err
	}
	if err = unix.IoctlSetPointerInt(int(f.Fd()), unix.FS_IOC_SETFLAGS, flags&^compress|noCopy); err == nil {
		// For a file that has content, the call succeeds but changes nothing. So look again.
		flags, err = unix.IoctlGetInt(int(f.Fd()), unix.FS_IOC_GETFLAGS)
	}
	if err != nil {
		err = fmt.Errorf("%w: btrfs does not let %s be overwritten in place (%w)", ErrCopyOnWrite,
			filepath.Base(f.Name()),
			err)
	}
	return err == nil && flags&noCopy != 0, err
}

// rewrite replaces a file on btrfs by a durable copy that has the NOCOW flag, so that later writes go in place. After
// an error the file is as it was.
func (d OSDisk) rewrite(from *os.File, path string, size int64) error {
	tmp := path + ".new"
	if err := d.RemoveAll(tmp); err != nil {
		return err
	}
	err := d.Create(tmp, size, true)
	var to *os.File
	if err == nil {
		to, err = os.OpenFile(tmp, os.O_WRONLY, 0)
	}
	if err == nil {
		since := d.on.Failures()
		// The wrapper structs force io.Copy to read and write the bytes. With plain files it would let the kernel copy,
		// which on btrfs makes a reflink. The shared extents would need copy-on-write at the next write after all.
		_, err = io.Copy(struct{ io.Writer }{to}, struct{ io.Reader }{from})
		err = errors.Join(err, d.on.Flush(since, to.Sync), to.Close())
	}
	if err == nil {
		err = d.Rename(tmp, path)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("rewriting %s, to be overwritten in place: %w", path, err), d.RemoveAll(tmp))
	}
	return nil
}

// MakePoolDirectory makes a directory that only its owner can use. On btrfs it is a subvolume, which the snapshots of
// the system leave out. They would make each overwrite need space.
func MakePoolDirectory(path string) error {
	const createSubvolume = 0x5000940e // BTRFS_IOC_SUBVOL_CREATE of linux/btrfs.h

	_, err := os.Lstat(path)
	if err == nil || (OSDisk{}).fsType(filepath.Dir(path)) != unix.BTRFS_SUPER_MAGIC {
		return os.Mkdir(path, 0o700)
	}

	parent, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	defer parent.Close()

	var args struct { // btrfs_ioctl_vol_args
		_    int64
		name [4088]byte
	}
	copy(args.name[:], filepath.Base(path))

	_, _, errno := unix.Syscall(unix.SYS_IOCTL, parent.Fd(), createSubvolume, uintptr(unsafe.Pointer(&args)))
	if errno != 0 {
		return &os.PathError{Op: "make subvolume", Path: path, Err: errno}
	}

	return os.Chmod(path, 0o700)
}

// IsInMemory tells whether a directory or a regular file is gone when the machine restarts.
func (d OSDisk) IsInMemory(path string) bool {
	kind := d.fsType(path)

	return kind == unix.TMPFS_MAGIC || kind == unix.RAMFS_MAGIC
}

// LocationWarning implements Disk: it warns of a pool in memory, or in a container's overlay.
func (d OSDisk) LocationWarning(path string) string {
	switch {
	case d.IsInMemory(path):
		return "its files are in memory: they are gone when the machine restarts"
	case d.fsType(path) == unix.OVERLAYFS_SUPER_MAGIC:
		return "it is in a container's own layer: it is gone with the container"
	}
	return ""
}
