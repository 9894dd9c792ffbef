package testsite

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/systemtest/rig/child"
	"github.com/pmsapp/pmsapp/systemtest/rig/loop"
	"github.com/pmsapp/pmsapp/systemtest/rig/powerdisk"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
)

// Pools returns an Options.Pool that gives these paths to the first nodes.
func Pools(paths ...string) func(node int) string {
	return func(node int) string {
		if node >= len(paths) {
			return ""
		}

		return paths[node]
	}
}

// SparseFiles returns an Options.Pool that gives the first nodes regular files as their disks, with these sizes in
// bytes. It needs no root.
func SparseFiles(t testing.TB, sizes ...int64) func(node int) string {
	t.Helper()

	var paths []string

	dir := t.TempDir()
	for i, size := range sizes {
		path := filepath.Join(dir, fmt.Sprint("disk", i+1))
		Must(t, os.WriteFile(path, nil, 0o600))
		Must(t, os.Truncate(path, size))

		paths = append(paths, path)
	}

	return Pools(paths...)
}

// LoopDevice returns a blank block device of a size in bytes. Without root it skips the test.
func LoopDevice(t testing.TB, size int64) *loop.Device {
	t.Helper()

	dir := t.TempDir()

	return loop.New(t, filepath.Join(dir, "disk"), filepath.Join(dir, "image"), size)
}

// Tmpfs returns an empty file system in memory, of a size in bytes. Without root it skips the test.
func Tmpfs(t testing.TB, size int64) (dir string) {
	t.Helper()

	if os.Getuid() != 0 {
		t.Skip("only root can mount a file system")
	}

	dir = t.TempDir()
	Must(t, unix.Mount("none", dir, "tmpfs", 0, fmt.Sprintf("size=%d,mode=700", size)))
	t.Cleanup(func() { Must(t, unix.Unmount(dir, unix.MNT_DETACH)) })

	return dir
}

// SimulatedDisks are disks that can be slow, fail and lose their power. They are in the /run of lan.Make, so that the
// machine's own disk plays no part.
type SimulatedDisks struct {
	All []*powerdisk.Disk // in the order in which they were added
	t   testing.TB
}

// NewSimulatedDisks returns an empty set. Call it before the site starts, so that the disks outlast the nodes.
func NewSimulatedDisks(t testing.TB) *SimulatedDisks {
	disks := &SimulatedDisks{t: t}

	t.Cleanup(func() {
		for _, disk := range disks.All {
			if err := disk.Close(); err != nil {
				t.Error(err)
			}
		}
	})

	return disks
}

// Add adds a blank disk of a size in bytes.
func (d *SimulatedDisks) Add(size int64) *powerdisk.Disk {
	d.t.Helper()

	disk, err := powerdisk.New(powerdisk.Config{Server: program.BuildDisks(d.t), Size: size,
		Dir: fmt.Sprint("/run/disk", len(d.All)), Ended: child.Fails(d.t)})
	Must(d.t, err)
	d.All = append(d.All, disk)

	return disk
}

// Pool returns an Options.Pool that adds a disk of a size for each storage node.
func (d *SimulatedDisks) Pool(size int64) func(node int) string {
	return func(int) string { return d.Add(size).Device() }
}
