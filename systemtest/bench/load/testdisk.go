package load

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"

	"github.com/pmsapp/pmsapp/systemtest/rig/powerdisk"
)

// NewTestDisk makes a disk with ext4 in dir that can be slowed down, or record its requests. It needs root.
func NewTestDisk(ctx context.Context, dir string, size int64) (*powerdisk.Disk, error) {
	if err := powerdisk.Usable(); err != nil {
		return nil, err
	}
	server := filepath.Join(dir, "serve")
	if out, err := exec.CommandContext(ctx, "go", "build", "-o", server,
		"github.com/pmsapp/pmsapp/systemtest/rig/powerdisk/serve").CombinedOutput(); err != nil {
		return nil, fmt.Errorf("building the disk's server: %w: %s", err, out)
	}
	disk, err := powerdisk.New(powerdisk.Config{Server: server, Dir: dir, Size: size})
	if err != nil {
		return nil, err
	}
	if err := disk.Format(); err != nil {
		return nil, errors.Join(err, disk.Close())
	}
	return disk, nil
}
