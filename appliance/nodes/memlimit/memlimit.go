// Package memlimit finds out how much memory a process may use, given the machine and its control groups.
package memlimit

import (
	"io/fs"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/internal/mounttable"
)

// Percent returns a percentage of the memory that this process may use, in bytes. It returns 0 if the size of the
// memory is not known.
func Percent(percent int) int64 { return Usable("self") / 100 * int64(percent) }

// Usable returns how many bytes of memory a process may use: those of the machine, or what its control groups
// allow. The parameter process is its directory in /proc: a pid, or "self". The result is 0 if that is not known.
func Usable(process string) int64 {
	var info unix.Sysinfo_t
	if unix.Sysinfo(&info) != nil {
		return 0
	}
	return limitByCgroups(os.DirFS("/"), process, int64(info.Totalram)*int64(info.Unit))
}

// limitByCgroups returns the lowest memory limit of a process's control group and of the groups above it (cgroups(7)).
// The result is at most the parameter all, which is the machine's memory in bytes.
func limitByCgroups(root fs.FS, process string, all int64) int64 {
	read := func(elem ...string) string {
		b, _ := fs.ReadFile(root, path.Join(elem...)[1:]) // a file that is absent sets no limit
		return string(b)
	}
	mounts, _ := mounttable.Read(root) // Without it, no limit is known.
	for line := range strings.Lines(read("/proc", process, "cgroup")) {
		f := strings.SplitN(strings.TrimSuffix(line, "\n"), ":", 3) // hierarchy, controllers, group
		if len(f) != 3 || f[1] != "" && !slices.Contains(strings.Split(f[1], ","), "memory") {
			continue
		}
		for _, dir := range cgroupDirs(mounts, f[2], f[1] == "") {
			// Above memory.high the kernel does not kill a process, but nearly stops it.
			for _, file := range []string{"memory.max", "memory.high", "memory.limit_in_bytes"} {
				all = lowerLimit(all, read(dir, file))
			}
			// cgroup v1 also reports the limits of ancestor groups that are not visible inside a container.
			_, rest, _ := strings.Cut(read(dir, "memory.stat"), "hierarchical_memory_limit ")
			limit, _, _ := strings.Cut(rest, "\n")
			all = lowerLimit(all, limit)
		}
	}
	return all
}

// cgroupDirs returns the directories of a control group and of the groups above it, as far as they are mounted. A
// container may have only a part of the hierarchy.
func cgroupDirs(mounts mounttable.Table, group string, isVersion2 bool) (dirs []string) {
	for _, mount := range mounts {
		if isVersion2 && mount.Type != "cgroup2" ||
			!isVersion2 && (mount.Type != "cgroup" || !slices.Contains(mount.Options, "memory")) {
			continue
		}
		below, isInside := strings.CutPrefix(group+"/", strings.TrimSuffix(mount.Root, "/")+"/")
		if !isInside || strings.HasPrefix(below, "../") {
			continue
		}
		for below = path.Clean(below); below != "." && below != "/"; below = path.Dir(below) {
			dirs = append(dirs, path.Join(mount.Point, below))
		}
		dirs = append(dirs, mount.Point)
	}
	return dirs
}

// lowerLimit returns the smaller of the parameter all and the memory limit of a control group, in bytes. The limit may
// also be a non-numeric text, which means unlimited.
func lowerLimit(all int64, limit string) int64 {
	if n, err := strconv.ParseInt(strings.TrimSpace(limit), 10, 64); err == nil && n > 0 && n < all {
		return n
	}
	return all
}
