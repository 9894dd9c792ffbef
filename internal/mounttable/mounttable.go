// Package mounttable reads the kernel's table of mounts (proc_pid_mountinfo(5)).
package mounttable

import (
	"fmt"
	"io/fs"
	"strings"

	"github.com/moby/sys/mountinfo"
)

// File is the path of the table, below the root directory.
const File = "proc/self/mountinfo"

// Mount is a line of the table.
type Mount struct {
	Device  string // the number of the file system's device, as in "8:1"
	Root    string // the directory of the file system that is mounted
	Point   string
	Type    string
	Source  string
	Options []string // those of the mount, and those of its file system
}

// Table has mounts in their order. A later one hides an earlier one at the same mount point.
type Table []Mount

// Read returns the mounts that this process sees. The table is empty if there is an error.
func Read(root fs.FS) (table Table, err error) {
	file, err := root.Open(File)
	if err != nil {
		return nil, err
	}
	defer file.Close()

	lines, err := mountinfo.GetMountsFromReader(file, nil)
	for _, line := range lines {
		table = append(table, Mount{
			Device:  fmt.Sprintf("%d:%d", line.Major, line.Minor),
			Root:    line.Root,
			Point:   line.Mountpoint,
			Type:    line.FSType,
			Source:  line.Source,
			Options: strings.Split(line.Options+","+line.VFSOptions, ","),
		})
	}

	return table, err
}

// Of returns the mount that contains a path without symbolic links, or the zero value.
func (t Table) Of(path string) (found Mount) {
	for _, mount := range t {
		dir := strings.TrimSuffix(mount.Point, "/") + "/"
		if strings.HasPrefix(path+"/", dir) && len(mount.Point) >= len(found.Point) {
			found = mount
		}
	}

	return found
}
