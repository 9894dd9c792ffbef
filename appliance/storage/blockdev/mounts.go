package blockdev

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/pmsapp/pmsapp/internal/mounttable"
)

// Fstab lists the file systems that the boot mounts (fstab(5)).
const Fstab = "/etc/fstab"

// Mounts returns what is mounted. A table that cannot be read is empty.
func Mounts(root string) mounttable.Table {
	table, _ := mounttable.Read(os.DirFS(filepath.Join(root, "/")))

	return table
}

// ReadFstab returns the lines of Fstab. A file that cannot be read has no lines.
func ReadFstab(root string) (all mounttable.Table) {
	text, _ := os.ReadFile(filepath.Join(root, Fstab))
	unescape := strings.NewReplacer(`\040`, " ").Replace

	for line := range strings.Lines(string(text)) {
		fields := strings.Fields(line)
		if len(fields) < 3 || strings.HasPrefix(fields[0], "#") {
			continue
		}

		mount := mounttable.Mount{Source: unescape(fields[0]), Point: filepath.Clean(unescape(fields[1])),
			Type: fields[2]}
		if len(fields) > 3 {
			mount.Options = strings.Split(fields[3], ",")
		}
		all = append(all, mount)
	}

	return all
}

// MountsBelow returns the file systems through which a write to a path goes: its own, unless it is a device, and those
// of the files behind loop devices.
func MountsBelow(root, path string) (all mounttable.Table) {
	table := Mounts(root)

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
