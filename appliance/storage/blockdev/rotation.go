package blockdev

import (
	"os"
	"path/filepath"
	"strings"
)

// Rotates tells whether a path lies on a rotating disk. One such disk in a stack of devices is enough, because writes
// wait for it. known is false if the kernel names no disk, as for ZFS or for files in memory. Virtual disks often claim
// to rotate, whatever lies below them. root is "/", except in tests.
func Rotates(root, path string) (rotates, known bool) {
	d := Under(root, path)
	if d.dir == "" {
		d = mountedAt(root, path)
	}
	for _, l := range d.Layers() {
		if len(l.lower()) > 0 { // the flag of a stacked device is not reliable
			continue
		}
		flag := l.say("queue/rotational")
		rotates, known = rotates || flag == "1", known || flag != ""
	}
	return rotates, known
}

// mountedAt returns the device from which the file system of a path was mounted. That is the way to a disk of btrfs,
// whose files have the number of no device.
func mountedAt(root, path string) Device {
	mounts, _ := os.ReadFile(filepath.Join(root, "proc/self/mounts"))
	var source, at string
	for line := range strings.Lines(string(mounts)) {
		f := strings.Fields(line)
		if len(f) < 2 {
			continue
		}
		dir := strings.TrimSuffix(strings.ReplaceAll(f[1], `\040`, " "), "/") + "/"
		if strings.HasPrefix(path+"/", dir) && len(dir) >= len(at) {
			source, at = f[0], dir
		}
	}
	if !strings.HasPrefix(source, "/dev/") {
		return Device{}
	}
	return Under(root, source)
}
