package setup

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/setup/check"
	"github.com/pmsapp/pmsapp/internal/mounttable"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// rootOnBtrfs returns the root of a machine on a new btrfs, and the path of the directory that may be proposed there.
func rootOnBtrfs(t *testing.T, options string) (root, path string) {
	const script = `truncate -s 6G "$1" && mkfs.btrfs -q $3 "$1" && mount -o loop "$1" "$2"`

	image, root := filepath.Join(t.TempDir(), "image"), t.TempDir()
	if out, err := exec.Command("sh", "-c", script, "sh", image, root, options).CombinedOutput(); err != nil {
		t.Skipf("this user cannot make and mount btrfs here: %v: %s", err, out)
	}
	t.Cleanup(func() { _ = exec.Command("umount", "--lazy", root).Run() })

	if err := os.Mkdir(filepath.Join(root, "srv"), 0o755); err != nil {
		t.Fatal(err)
	}

	return root, filepath.Join(root, config.PoolOnSystemDisk)
}

// Btrfs with mixed block groups copies on write like ZFS, and needs no other kernel module.
func TestDirectoryThatCannotBeAPoolIsRefusedBeforeItExists(t *testing.T) {
	root, path := rootOnBtrfs(t, "--mixed")

	if got := proposeDirectory(Machine{}, root); got != nil {
		t.Errorf("expected no offer, got %+v", got)
	}

	found, _ := checkPoolPath(config.Default(), path, nil, false)
	if len(found) == 0 || found[0].Severity != check.Error || !strings.Contains(found[0].Text, "mixed") {
		t.Errorf("expected an error that names the cause, got %+v", found)
	}
}

func TestDirectoryOnBtrfsIsASubvolumeOfTheSameFileSystem(t *testing.T) {
	root, path := rootOnBtrfs(t, "")

	if got := proposeDirectory(Machine{}, root); got == nil {
		t.Error("expected an offer, got none")
	}
	if err := replica.MakeDirectory(path); err != nil {
		t.Fatal(err)
	}

	if out, err := exec.Command("btrfs", "subvolume", "show", path).CombinedOutput(); err != nil {
		t.Errorf("expected a subvolume, got %v: %s", err, out)
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o700 {
		t.Errorf("expected that only its owner can use it, got %v and %v", info, err)
	}
	if !mounttable.IsSameFileSystem(path, root) || mounttable.IsSameFileSystem(path, t.TempDir()) {
		t.Error("expected it to share the file system of its parent, and no other")
	}
	if err := replica.MakeDirectory(path); !errors.Is(err, os.ErrExist) {
		t.Errorf("expected os.ErrExist for a second attempt, got %v", err)
	}
}
