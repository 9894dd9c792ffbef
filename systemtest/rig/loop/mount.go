package loop

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// MountExt4 returns a directory with a small file system of its own, which is unmounted when the test ends.
func MountExt4(t *testing.T) string {
	t.Helper()

	return MountExt4OfSize(t, 32<<20)
}

// MountExt4OfSize is like MountExt4, for a disk of so many bytes.
func MountExt4OfSize(t *testing.T, size int64) string {
	t.Helper()

	return Mount(t, "ext4", size)
}

// Mount is like MountExt4OfSize for any kind of file system. It skips the test if the machine lacks that kind.
func Mount(t *testing.T, fileSystem string, size int64) string {
	t.Helper()

	known, _ := os.ReadFile("/proc/filesystems")
	if _, err := exec.LookPath("mkfs." + fileSystem); err != nil || !bytes.Contains(known, []byte(fileSystem)) {
		t.Skipf("this machine cannot make and mount %s", fileSystem)
	}

	dir := t.TempDir()
	disk := New(t, filepath.Join(dir, "disk"), filepath.Join(dir, "disk.image"), size)
	mountPoint := filepath.Join(dir, "mounted")
	if err := os.Mkdir(mountPoint, 0o755); err != nil {
		t.Fatal(err)
	}

	run := func(command ...string) {
		out, err := exec.Command(command[0], command[1:]...).CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v, want success: %s", command[0], err, out)
		}
	}

	run("mkfs."+fileSystem, "-q", disk.Path)
	run("mount", disk.Path, mountPoint)
	t.Cleanup(func() { run("umount", "--lazy", mountPoint) })

	return mountPoint
}
