package mounttable

import (
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// FileSystemOf returns the device number of the file system that has a path, or "" if the path does not exist. On btrfs
// that is the number of the mount, because each subvolume has an st_dev of its own.
func FileSystemOf(path string) string {
	var st unix.Stat_t
	var fs unix.Statfs_t
	if unix.Stat(path, &st) != nil {
		return ""
	}

	if unix.Statfs(path, &fs) == nil && uint32(fs.Type) == unix.BTRFS_SUPER_MAGIC {
		table, _ := Read(os.DirFS("/")) // Without the table, st_dev has to do.
		path, _ = filepath.Abs(path)
		path, _ = filepath.EvalSymlinks(path)

		if mount := table.Of(path); mount.Type == "btrfs" {
			return mount.Device
		}
	}

	return fmt.Sprintf("%d:%d", unix.Major(st.Dev), unix.Minor(st.Dev))
}

// IsSameFileSystem tells whether two paths exist, and share their file system.
func IsSameFileSystem(a, b string) bool {
	first := FileSystemOf(a)

	return first != "" && first == FileSystemOf(b)
}
