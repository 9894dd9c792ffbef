// Package uml makes Debian guests with user-mode Linux. They have the kernel's clients for iSCSI and NFS, whatever the
// kernel of the test machine has. It needs root.
package uml

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/systemtest/rig/debian"
)

// boot is the guests' init. Everything else comes from the directory that the guest shares with the test.
const boot = `#!/bin/sh
mount -t proc proc /proc
mount -t sysfs sys /sys
mount -t hostfs none /host
exec /host/init
`

// Image has the files that a guest is started from.
type Image struct{ Kernel, Root string }

// FindImage returns an image from the user's cache directory. If there is none, it makes one, which takes one to three
// minutes. packages is a list of Debian's packages with commas, and includes kmod and user-mode-linux.
func FindImage(t *testing.T, packages string) Image {
	t.Helper()
	cache, err := os.UserCacheDir()
	if err != nil {
		t.Fatal(err)
	}
	cache = filepath.Join(cache, "pmsapp", "guest")
	key := sha256.Sum256([]byte(packages + debian.Suite() + boot + xstateSource))
	dir := filepath.Join(cache, fmt.Sprintf("%x", key[:8]))
	img := Image{Kernel: filepath.Join(dir, "linux.uml"), Root: filepath.Join(dir, "root.img")}
	if err := os.MkdirAll(cache, 0o755); err != nil {
		t.Fatal(err)
	}
	lock, err := os.OpenFile(filepath.Join(cache, "lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		t.Fatal(err)
	}
	if now := time.Now(); os.Chtimes(dir, now, now) == nil {
		return img
	}
	removeOld(t, cache)
	for _, tool := range []string{"mmdebstrap", "mke2fs", "gcc", "patchelf"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skip(tool, "is not installed (Debian packages mmdebstrap, e2fsprogs, gcc, libc6-dev and patchelf)")
		}
	}
	began := time.Now()
	work, err := os.MkdirTemp(cache, "making-")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(work)
	if err := makeImage(t.Context(), work, dir, packages); err != nil {
		t.Fatal("making the guests' image: ", err)
	}
	if err := os.Rename(filepath.Join(work, "out"), dir); err != nil {
		t.Fatal(err)
	}
	t.Logf("the guests' image was made in %v", time.Since(began).Round(time.Second))
	return img
}

// imageRetention is how long an unused image is kept.
const imageRetention = 7 * 24 * time.Hour

// removeOld removes images, and the remains of failed attempts to make one, that were not used for a long time.
func removeOld(t *testing.T, cache string) {
	t.Helper()
	all, err := os.ReadDir(cache)
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range all {
		if info, err := d.Info(); err == nil && d.IsDir() && time.Since(info.ModTime()) > imageRetention {
			if err := os.RemoveAll(filepath.Join(cache, d.Name())); err != nil {
				t.Log(err)
			}
		}
	}
}

// makeImage makes the root file system, and takes the kernel out of it. Both will be moved to the directory final.
func makeImage(ctx context.Context, work, final, packages string) error {
	root, out := filepath.Join(work, "root"), filepath.Join(work, "out")
	if err := os.Mkdir(out, 0o755); err != nil {
		return err
	}
	if err := compileXstate(ctx, work, out); err != nil {
		return err
	}

	if err := command(ctx, "mmdebstrap", "--mode=root", "--variant=minbase", "--include="+packages,
		`--aptopt=Acquire::Languages "none"`,
		"--dpkgopt=force-unsafe-io", "--dpkgopt=path-exclude=/usr/share/man/*",
		"--dpkgopt=path-exclude=/usr/share/doc/*",
		"--dpkgopt=path-exclude=/usr/share/locale/*", debian.Suite(), root); err != nil {
		return err
	}
	modules, err := filepath.Glob(filepath.Join(root, "usr/lib/uml/modules/*"))
	if err != nil || len(modules) != 1 {
		return errors.Join(err, fmt.Errorf("%d versions of the kernel's modules", len(modules)))
	}
	release := filepath.Base(modules[0])
	if err := os.MkdirAll(filepath.Join(root, "lib/modules"), 0o755); err != nil {
		return err
	}
	if err := os.Symlink("/usr/lib/uml/modules/"+release, filepath.Join(root, "lib/modules", release)); err != nil {
		return err
	}
	if err := command(ctx, "chroot", root, "depmod", "-a", release); err != nil {
		return err
	}
	if err := os.Mkdir(filepath.Join(root, "host"), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(root, "sbin/guest-boot"), []byte(boot), 0o755); err != nil {
		return err
	}
	if err := copyKernel(ctx, root, out, final); err != nil {
		return err
	}
	return command(ctx, "mke2fs", "-q", "-t", "ext4", "-O", "^has_journal", "-d", root, filepath.Join(out, "root.img"),
		"2G")
}

// copyKernel copies the kernel to the directory out. It is a program of this machine, whose C library may be too old
// for it, so it gets that of the guest.
func copyKernel(ctx context.Context, root, out, final string) error {
	const loader = "ld-linux-x86-64.so.2"

	libraries := filepath.Join(root, "usr/lib/x86_64-linux-gnu")
	if err := command(ctx, "cp", filepath.Join(root, "usr/bin/linux.uml"), filepath.Join(libraries, loader),
		filepath.Join(libraries, "libc.so.6"), out); err != nil {
		return err
	}

	return command(ctx, "patchelf", "--set-interpreter", filepath.Join(final, loader), "--set-rpath", "$ORIGIN",
		filepath.Join(out, "linux.uml"))
}

// command runs a program and waits for its end.
func command(ctx context.Context, name string, args ...string) error {
	out, err := exec.CommandContext(ctx, name, args...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s %s: %w: %s", name, strings.Join(args, " "), err, out[max(0, len(out)-2000):])
	}
	return nil
}
