package blockdev

import (
	"os"
	"path/filepath"
	"strings"
)

// These files have the form of fstab(5).
const (
	MountTable = "/proc/self/mounts"
	Fstab      = "/etc/fstab"
)

// Mount is a line of such a file.
type Mount struct {
	Source, Point, Type string
	Options             []string
}

// Mounts has the lines of such a file, in their order.
type Mounts []Mount

// ReadMounts reads MountTable or Fstab. A file that cannot be read has no lines.
func ReadMounts(root, file string) (all Mounts) {
	text, _ := os.ReadFile(filepath.Join(root, file))
	unescape := strings.NewReplacer(`\040`, " ").Replace

	for line := range strings.Lines(string(text)) {
		fields := strings.Fields(line)
		if len(fields) < 3 || strings.HasPrefix(fields[0], "#") {
			continue
		}

		mount := Mount{Source: unescape(fields[0]), Point: filepath.Clean(unescape(fields[1])), Type: fields[2]}
		if len(fields) > 3 {
			mount.Options = strings.Split(fields[3], ",")
		}
		all = append(all, mount)
	}

	return all
}

// Of returns the mount that has a path without symbolic links, or the zero value.
func (all Mounts) Of(path string) (found Mount) {
	for _, mount := range all {
		dir := strings.TrimSuffix(mount.Point, "/") + "/"
		if strings.HasPrefix(path+"/", dir) && len(mount.Point) >= len(found.Point) {
			found = mount
		}
	}

	return found
}

// MountsBelow returns the file systems through which a write to a path goes: its own, unless it is a device, and those
// of the files behind loop devices.
func MountsBelow(root, path string) (all Mounts) {
	table := ReadMounts(root, MountTable)

	for _, file := range filesBelow(root, path) {
		if mount := table.Of(resolveLinks(root, file)); mount.Point != "" {
			all = append(all, mount)
		}
	}

	return all
}

// filesBelow returns the path, unless it is that of a device, and the files behind the loop devices below it.
func filesBelow(root, path string) (files []string) {
	if !strings.HasPrefix(resolveLinks(root, path), "/dev/") {
		files = append(files, path)
	}

	for _, device := range Under(root, path).Layers() {
		if file := device.BackingFile(); file != "" {
			files = append(files, file)
		}
	}

	return files
}
