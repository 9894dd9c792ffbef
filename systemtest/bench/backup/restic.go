package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"
)

// restic is restic with a repository, and the image file that it backs up.
type restic struct {
	dir   string
	image *os.File
	peak  int64 // the most memory that it has used, in bytes
}

func startRestic(ctx context.Context, dir string) (r *restic, err error) {
	r = &restic{dir: dir}
	if err := os.Mkdir(dir, 0o700); err != nil {
		return nil, err
	}
	if _, err := r.run(ctx, "init"); err != nil {
		return nil, err
	}
	r.image, err = os.Create(filepath.Join(dir, "disk.img"))
	return r, err
}

func (r *restic) run(ctx context.Context, args ...string) (time.Duration, error) {
	cmd := exec.CommandContext(ctx, "restic", args...)
	cmd.Dir, cmd.Env = r.dir, []string{"RESTIC_REPOSITORY=repository", "RESTIC_PASSWORD=bench", "HOME=" + r.dir}
	began := time.Now()
	if out, err := cmd.CombinedOutput(); err != nil {
		return 0, fmt.Errorf("restic %s (Debian package restic): %w: %s", args[0], err, out)
	}
	r.peak = max(r.peak, int64(cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss)<<10)
	return time.Since(began), nil
}

// backUp makes restic read the image even if its time is the same, since the time of a disk says nothing.
func (r *restic) backUp(ctx context.Context) (time.Duration, error) {
	return r.run(ctx, "backup", "--force", "disk.img")
}

// restore returns the time until the restored image is durable, as ours is.
func (r *restic) restore(ctx context.Context) (time.Duration, error) {
	began := time.Now()
	if _, err := r.run(ctx, "restore", "latest", "--target", "restored"); err != nil {
		return 0, err
	}
	f, err := os.Open(filepath.Join(r.dir, "restored", "disk.img"))
	if err != nil {
		return 0, err
	}
	err = errors.Join(f.Sync(), f.Close())
	return time.Since(began), err
}
